/** WebSocket frames (RFC 6455) as a stream: a message is passed on in pieces, so its size costs no memory. */
import { createHash, randomBytes } from 'node:crypto';
import { EMPTY, type Framing, frameReader, type Measure, type Piece } from './frames.ts';
import { MAX_REPLY_BACKLOG, type Outlet, type Sink } from './relay.ts';

const OPCODE = { text: 1, binary: 2, close: 8, ping: 9, pong: 10 } as const;
const FINAL = 0x80;
const MASKED = 0x80;
const MAX_SHORT_LENGTH = 125;
const NORMAL_CLOSURE = Buffer.of(0x03, 0xe8);

export type Role = 'client' | 'server';

/** A client's side of the handshake. */
export const handshakeHeaders = (): Record<string, string> => ({
  connection: 'Upgrade',
  upgrade: 'websocket',
  'sec-websocket-version': '13',
  'sec-websocket-key': randomBytes(16).toString('base64'),
});

export const acceptKeyFor = (key: string): string =>
  createHash('sha1').update(`${key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`).digest('base64');

const opcodeOf = (header: Buffer): number => header[0]! & 0x0f;
const isControl = (header: Buffer): boolean => opcodeOf(header) >= OPCODE.close;
const maskLength = (header: Buffer): number => (header[1]! & MASKED ? 4 : 0);

/** All of a control frame counts as its header. */
const measure: Measure = (bytes) => {
  if (bytes.length < 2) return undefined;
  const [short, mask] = [bytes[1]! & 0x7f, maskLength(bytes)];
  if (isControl(bytes)) {
    if (short > MAX_SHORT_LENGTH) throw new RangeError('oversized WebSocket control frame');
    return { header: 2 + mask + short, payload: 0 };
  }
  if (short <= MAX_SHORT_LENGTH) return { header: 2 + mask, payload: short };
  if (short === 126) return bytes.length < 4 ? undefined : { header: 4 + mask, payload: bytes.readUInt16BE(2) };
  return bytes.length < 10 ? undefined : { header: 10 + mask, payload: Number(bytes.readBigUInt64BE(2)) };
};

/** Masks or unmasks in place. `offset`: of the bytes in their frame's payload. */
function applyMask(bytes: Buffer, mask: Buffer, offset: number): Buffer {
  if (mask.length === 0) return bytes;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const word = Buffer.concat([mask, mask]).readInt32LE(offset % 4);
  let i = 0;
  for (; i + 4 <= bytes.length; i += 4) view.setInt32(i, view.getInt32(i, true) ^ word, true);
  for (; i < bytes.length; i++) bytes[i]! ^= mask[(offset + i) % 4]!;
  return bytes;
}

function frame(role: Role, opcode: number, ...parts: Buffer[]): Buffer {
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  const extra = length <= MAX_SHORT_LENGTH ? 0 : length <= 0xffff ? 2 : 8;
  const mask = role === 'client' ? randomBytes(4) : EMPTY;
  const header = Buffer.alloc(2 + extra);
  header[0] = FINAL | opcode;
  header[1] = (role === 'client' ? MASKED : 0) | (extra === 0 ? length : extra === 2 ? 126 : 127);
  if (extra === 2) header.writeUInt16BE(length, 2);
  if (extra === 8) header.writeBigUInt64BE(BigInt(length), 2);
  const whole = Buffer.concat([header, mask, ...parts]);
  applyMask(whole.subarray(whole.length - length), mask, 0);
  return whole;
}

function pongFor(role: Role, ping: Buffer): Buffer {
  const start = 2 + maskLength(ping);
  return frame(role, OPCODE.pong, applyMask(Buffer.from(ping.subarray(start)), ping.subarray(2, start), 0));
}

export const WEBSOCKET: Framing = {
  measure,
  pongFor: (header) => (opcodeOf(header) === OPCODE.ping ? pongFor('server', header) : undefined),
  opensWith: () => true,
};

export interface WebSocketListener {
  /** A piece of a message. `offset`: of the piece in the message. */
  data?(bytes: Buffer, offset: number, isLast: boolean): void;
  ping?(): void;
  /** The other end has closed. */
  closed(): void;
}

/** One end of an open WebSocket. As a Sink it takes the bytes that arrive. */
export class WebSocketEnd implements Sink {
  readonly write = frameReader(measure, (piece) => this.#receive(piece));
  readonly #role: Role;
  readonly #output: Outlet;
  readonly #listener: WebSocketListener;
  #messageOffset = 0;
  #closeSent = false;
  #hasEnded = false;

  constructor(role: Role, output: Outlet, listener: WebSocketListener) {
    this.#role = role;
    this.#output = output;
    this.#listener = listener;
  }

  /** Sends one binary message. */
  send(...parts: Buffer[]): void {
    this.#send(frame(this.#role, OPCODE.binary, ...parts));
  }

  sendText(text: string): void {
    this.#send(frame(this.#role, OPCODE.text, Buffer.from(text)));
  }

  /** The connection stays open until the other end replies, which shows that it has read everything. */
  close(): void {
    this.#send(frame(this.#role, OPCODE.close, NORMAL_CLOSURE));
    this.#closeSent = true;
  }

  end(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.close();
    this.#output.end();
    this.#listener.closed();
  }

  #send(bytes: Buffer): void {
    if (!this.#closeSent) this.#output.write(bytes);
  }

  #receive({ header, payload, offset, isLast }: Piece): void {
    if (this.#hasEnded) return;
    if (opcodeOf(header) === OPCODE.close) this.end();
    else if (opcodeOf(header) === OPCODE.ping) {
      if (this.#output.backlog() < MAX_REPLY_BACKLOG) this.#send(pongFor(this.#role, header));
      this.#listener.ping?.();
    } else if (!isControl(header)) {
      const endsMessage = isLast && (header[0]! & FINAL) !== 0;
      const at = this.#messageOffset;
      this.#messageOffset = endsMessage ? 0 : at + payload.length;
      const mask = header.subarray(header.length - maskLength(header));
      this.#listener.data?.(applyMask(payload, mask, offset), at, endsMessage);
    }
  }
}
