/** The limits of a disk, as people type and read them. */
import { type DiskLimits, isLimit, type LimitKind, limitRanges } from '../../datapath/running/index.ts';
import { formatSize } from '../../src/size.ts';
import type { JsonObject } from '../../src/smapi/json.ts';

/** `M` and `MiB` are powers of 1024, as for qemu-img and xe. `MB` is a power of 1000. */
const forms: Readonly<Record<LimitKind, RegExp>> = {
  requests: /^(\d+)(?:\/s)?$/,
  bytes: /^(\d+(?:\.\d+)?)\s*(?:([kmgt])(ib|i|b)?|b)?(?:\/s)?$/,
};

/** Reads a limit. Returns null for none, and the rest of a sentence if the text is no limit. */
export function parseLimit(kind: LimitKind, typed: string): number | null | string {
  const text = typed.normalize('NFKC').trim().toLowerCase();
  const [, number, prefix, unit] = forms[kind].exec(text) ?? [];
  const power = prefix === undefined ? 0 : 'kmgt'.indexOf(prefix) + 1;
  const value = Math.round(Number(number) * (unit === 'b' ? 1000 : 1024) ** power);
  if (text === 'none' || Number(number) === 0) return null;
  if (isLimit(kind, value)) return value;
  const { least, most } = limitRanges[kind];
  return kind === 'requests'
    ? `must be a whole number from ${least} to ${most}, or none`
    : `must be a size from ${formatSize(BigInt(least))} to ${formatSize(BigInt(most))}, such as 50MiB, or none`;
}

/** Empty if there is no limit. */
export function describeLimits({ requests, bytes }: DiskLimits): string {
  return [
    ...(requests === undefined ? [] : [`${requests} requests/s`]),
    ...(bytes === undefined ? [] : [`${formatSize(BigInt(bytes))}/s`]),
  ].join(', ');
}

export function limitsToJson({ requests, bytes }: DiskLimits): JsonObject {
  return { requests: requests ?? null, bytes: bytes ?? null };
}
