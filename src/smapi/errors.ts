import type { ErrorKind, NumberOf } from '../error-table/index.ts';
import { messageOf } from '../text/error-message.ts';
import { listFrames } from './backtrace.ts';
import type { InterfaceError } from './interface.ts';
import type { JsonObject } from './json.ts';

/** The code of failures that have no better code in XenAPI. */
const genericCode = 'SR_BACKEND_FAILURE';

/**
 * A failure for the caller. `code` and `params` go to the XenAPI client unchanged. `message` is one sentence
 * that tells people how to fix the problem.
 *
 * XenAPI clients show `params[1]` to people if they have no text of their own for a code.
 */
export class SmapiError extends Error {
  override readonly name: string = 'SmapiError';
  readonly code: string;
  readonly params: readonly string[];

  constructor(code: string, params: readonly string[], message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
    this.params = params;
  }
}

/**
 * An error that the interface defines. Its only argument is also defined there: an SR, a volume's key or a
 * host. The sentence for people is in the backtrace and the log.
 */
export class NamedError extends SmapiError {
  override readonly name: InterfaceError;

  constructor(name: InterfaceError & ErrorKind, argument: string, message: string) {
    super(genericCode, [name, argument], message);
    this.name = name;
  }
}

/** A failure that only this product knows: `SR_BACKEND_FAILURE` with its kind and the sentence. */
export class PluginError extends SmapiError {
  override readonly name: ErrorKind;

  constructor(kind: ErrorKind, message: string, options?: ErrorOptions) {
    super(genericCode, [kind, message], message, options);
    this.name = kind;
  }
}

/**
 * A failure with a numbered code, `SR_BACKEND_FAILURE_<number>`. Clients have texts for these codes, which sm
 * defines: 140 (unknown host name), 141 (cannot connect), 68 (login or CHAP refused), 107 (no LUNs) and
 * others.
 */
export class NumberedError<Kind extends ErrorKind = ErrorKind> extends SmapiError {
  override readonly name: ErrorKind;

  constructor(number: NumberOf<Kind>, kind: Kind, message: string, options?: ErrorOptions) {
    super(`${genericCode}_${number}`, [kind, message], message, options);
    this.name = kind;
  }
}

/** Whether a thrown value is of one of some kinds. */
export function isKind<Kind extends ErrorKind>(
  error: unknown,
  ...kinds: readonly Kind[]
): error is Error & { readonly name: Kind } {
  return error instanceof Error && kinds.some((kind) => kind === error.name);
}

/** An error that another process has sent. A later version may have more kinds. */
export function receivedError({
  name,
  message,
}: {
  readonly name: string;
  readonly message: string;
}): PluginError {
  return new PluginError(name as ErrorKind, message);
}

/** An error in the format of the wire. */
export interface WireError extends JsonObject {
  readonly code: string;
  readonly params: readonly string[];
  readonly backtrace: {
    readonly error: string;
    readonly files: readonly string[];
    readonly lines: readonly bigint[];
  };
}

/** Converts any thrown value into an error of the wire. */
export function toWireError(error: unknown): WireError {
  const message = messageOf(error);
  const name = error instanceof Error ? error.name : 'Error';
  const frames = listFrames(error);
  const { code, params } =
    error instanceof SmapiError ? error : { code: genericCode, params: [name, message] };
  return {
    code,
    params,
    backtrace: {
      error: `${name}: ${message}`,
      files: frames.map(({ file }) => file),
      lines: frames.map(({ line }) => BigInt(line)),
    },
  };
}
