/** The part of SPDY/3.1 that a client of a kubelet needs. Kubernetes' implementation has no flow control. */
import { constants, deflateRawSync } from 'node:zlib';
import type { Framing, Measure } from './frames.ts';

export const SPDY_PROTOCOL = 'SPDY/3.1';
/** Lists the protocols that a client can speak over SPDY, and names the one that the server chose. */
export const STREAM_PROTOCOL_HEADER = 'x-stream-protocol-version';

const CONTROL = 0x80;
const VERSION = 3;
const TYPE = { synStream: 1, synReply: 2, rstStream: 3, ping: 6 } as const;
const FIN = 1;
const HEADER_BYTES = 8;
const ID_BYTES = 4;
/** All header blocks of a connection are one zlib stream. It need not use SPDY's dictionary. */
const ZLIB_HEADER = Buffer.of(0x78, 0x9c);

const isControl = (header: Buffer): boolean => (header[0]! & CONTROL) !== 0;
const typeOf = (header: Buffer): number | undefined => (isControl(header) ? header.readUInt16BE(2) : undefined);

/** The id with which a control frame starts counts as part of its header. */
const measure: Measure = (bytes) => {
  if (bytes.length < HEADER_BYTES) return undefined;
  const length = bytes.readUIntBE(5, 3);
  const id = isControl(bytes) ? Math.min(ID_BYTES, length) : 0;
  return { header: HEADER_BYTES + id, payload: length - id };
};

/** Clients' ids are odd. */
const isClientPing = (header: Buffer): boolean => typeOf(header) === TYPE.ping && header.at(-1)! % 2 === 1;

export const SPDY: Framing = {
  measure,
  pongFor: (header) => (isClientPing(header) ? header : undefined),
  opensWith: (byte) => byte === CONTROL,
};

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

function frame(start: Buffer, flags: number, body: Buffer): Buffer {
  return Buffer.concat([start, uint32(flags * 2 ** 24 + body.length), body]);
}

const control = (type: number, ...body: Buffer[]): Buffer =>
  frame(Buffer.of(CONTROL, VERSION, 0, type), 0, Buffer.concat(body));

export const dataFrame = (stream: number, bytes: Buffer, isLast = false): Buffer =>
  frame(uint32(stream), isLast ? FIN : 0, bytes);

export const CLIENT_PING: Buffer = control(TYPE.ping, uint32(1));

/** Opens a stream with one header. Stream 1 must be opened first. */
export function synStream(stream: number, name: string, value: string): Buffer {
  const block = Buffer.concat([
    uint32(1),
    ...[name, value].flatMap((text) => [uint32(text.length), Buffer.from(text)]),
  ]);
  const compressed = deflateRawSync(block, { finishFlush: constants.Z_SYNC_FLUSH });
  // No associated stream, priority or slot.
  return control(TYPE.synStream, uint32(stream), Buffer.alloc(6), ...(stream === 1 ? [ZLIB_HEADER] : []), compressed);
}

export type ServerFrame = { type: 'data' | 'reply' | 'reset'; stream: number; endsStream: boolean } | { type: 'ping' };

/** What the header of a server's frame says; undefined for a frame that needs no action. */
export function serverFrameOf(header: Buffer): ServerFrame | undefined {
  const type = typeOf(header);
  const endsStream = (header[4]! & FIN) !== 0;
  if (type === undefined) return { type: 'data', stream: header.readUInt32BE(0), endsStream };
  if (type === TYPE.synReply) return { type: 'reply', stream: header.readUInt32BE(HEADER_BYTES), endsStream };
  if (type === TYPE.rstStream) return { type: 'reset', stream: header.readUInt32BE(HEADER_BYTES), endsStream: true };
  return type === TYPE.ping && !isClientPing(header) ? { type: 'ping' } : undefined;
}
