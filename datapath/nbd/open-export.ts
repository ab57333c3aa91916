/**
 * The NBD handshake, which must precede a connection of the kernel's client (doc/proto.md of NBD, "Fixed
 * newstyle").
 */

import { closeSync, readSync, writeSync } from 'node:fs';
import { posix } from '../../src/posix/index.ts';
import { uninterrupted } from '../../src/posix/uninterrupted.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { messageOf } from '../../src/text/error-message.ts';

/** Milliseconds for each message of the server. */
const messageTimeout = 10_000;

const greeting = Buffer.from('NBDMAGICIHAVEOPT');
const optionMagic = Buffer.from('IHAVEOPT');
const replyMagic = 0x3e889045565a9n;
/** NBD_FLAG_C_FIXED_NEWSTYLE and NBD_FLAG_C_NO_ZEROES. */
const [fixedNewstyle, noZeroes] = [0x1, 0x2];
const optionExportName = 1;
const optionGo = 7;
const replyAck = 1;
const replyInfo = 3;
/** NBD_REP_ERR_UNSUP. */
const replyUnsupported = 0x8000_0001;
/** NBD_REP_ERR_UNKNOWN. */
const replyUnknown = 0x8000_0006;
const infoExport = 0;

/** A connection after its handshake, ready for requests. Disposing of it closes the connection. */
export interface OpenExport extends Disposable {
  readonly fd: number;
  /** Bytes. */
  readonly size: number;
  /** The transmission flags, which say what the server supports. */
  readonly flags: number;
}

/**
 * Connects to an NBD server, and opens one of its exports.
 *
 * @throws PluginError `NbdFailed`.
 */
export function openExport(socket: string, name: string): OpenExport {
  const fd = posix().connectUnix(socket, messageTimeout);
  if (fd < 0) throw failed(socket, `errno ${-fd}`);
  try {
    const described = performHandshake(fd, name);
    // The kernel would treat an idle connection as ended.
    const error = posix().setSocketTimeout(fd, 0);
    if (error !== 0) throw new Error(`errno ${error}`);
    return { fd, ...described, [Symbol.dispose]: () => closeSync(fd) };
  } catch (error) {
    closeSync(fd);
    throw failed(socket, messageOf(error));
  }
}

type Description = Pick<OpenExport, 'size' | 'flags'>;

function performHandshake(fd: number, name: string): Description {
  const hello = read(fd, greeting.length + 2);
  if (!hello.subarray(0, greeting.length).equals(greeting)) throw new Error('it speaks another protocol');
  const agreed = hello.readUInt16BE(greeting.length) & (fixedNewstyle | noZeroes);
  const flags = Buffer.alloc(4);
  flags.writeUInt32BE(agreed);
  uninterrupted(() => writeSync(fd, Buffer.concat([flags, goTo(name)])));
  for (let described: Description | undefined; ;) {
    const head = read(fd, 20);
    if (head.readBigUInt64BE() !== replyMagic) throw new Error('it speaks another protocol');
    const type = head.readUInt32BE(12);
    const data = read(fd, head.readUInt32BE(16));
    if (type === replyInfo && data.readUInt16BE() === infoExport) described = describe(data.subarray(2));
    if (type === replyAck && described !== undefined) return described;
    if (type === replyUnsupported) return openByName(fd, name, (agreed & noZeroes) === 0);
    if (type === replyUnknown) throw new Error(`it has no export ${name}`);
    if (type !== replyInfo) throw new Error(`it answered ${type.toString(16)}`);
  }
}

/** For servers without NBD_OPT_GO, such as older tapdisks. */
function openByName(fd: number, name: string, sendsZeroes: boolean): Description {
  uninterrupted(() => writeSync(fd, option(optionExportName, Buffer.from(name))));
  return describe(read(fd, sendsZeroes ? 134 : 10));
}

function describe(data: Buffer): Description {
  return { size: Number(data.readBigUInt64BE()), flags: data.readUInt16BE(8) };
}

function goTo(name: string): Buffer {
  const bytes = Buffer.from(name);
  const data = Buffer.alloc(6 + bytes.length);
  data.writeUInt32BE(bytes.length);
  bytes.copy(data, 4);
  return option(optionGo, data);
}

function option(type: number, data: Buffer): Buffer {
  const head = Buffer.alloc(8);
  head.writeUInt32BE(type);
  head.writeUInt32BE(data.length, 4);
  return Buffer.concat([optionMagic, head, data]);
}

function read(fd: number, length: number): Buffer {
  const data = Buffer.alloc(length);
  for (let at = 0; at < length;) {
    const count = uninterrupted(() => readSync(fd, data, at, length - at, null));
    if (count === 0) throw new Error('it has closed the connection');
    at += count;
  }
  return data;
}

function failed(socket: string, why: string): PluginError {
  return new PluginError('NbdFailed', `The NBD server at ${socket} accepts no connection: ${why}.`);
}
