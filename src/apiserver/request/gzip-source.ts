import { constants, crc32, deflateRawSync } from 'node:zlib';
import { concatBytes } from '../../util/bytes.ts';
import type { BodySource } from './streamed-response.ts';

/** RFC 1952: deflate, no flags, no time, fastest level, unknown system. */
const HEADER = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 4, 0xff];
const EMPTY_FINAL_BLOCK = [3, 0];

/**
 * Compresses a body into one gzip member, each chunk on its own. A CompressionStream has no choice of level, and would keep
 * its window and buffers for as long as a client stalls.
 */
export class GzipSource implements BodySource {
  readonly #source: BodySource;
  #next: 'header' | 'data' | 'end' = 'header';
  #checksum = 0;

  constructor(source: BodySource) {
    this.#source = source;
  }

  get bytes(): number {
    return this.#source.bytes;
  }

  async read(): Promise<Uint8Array | undefined> {
    if (this.#next === 'end') return undefined;
    if (this.#next === 'header') {
      this.#next = 'data';
      return Uint8Array.from(HEADER);
    }
    const chunk = await this.#source.read();
    if (chunk === undefined) return this.#trailer();
    this.#checksum = crc32(chunk, this.#checksum);
    return deflate(chunk);
  }

  close(): void {
    this.#source.close();
  }

  #trailer(): Uint8Array {
    this.#next = 'end';
    return trailer(this.#checksum, this.bytes);
  }
}

const MAX_STORED_BYTES = 0xffff;
const BLOCK_HEADER_BYTES = 5;

/**
 * Frames an open-ended body as one gzip member, without compressing it. OkHttp reads no second member, and a compressor
 * would take memory for each open response.
 */
export class StoredGzip {
  #hasBegun = false;
  #checksum = 0;
  #length = 0;

  /** Never empty. It ends with an empty block, at which Go's reader returns the data. */
  encode(bytes: Uint8Array): Uint8Array {
    const blocks = Math.ceil(bytes.length / MAX_STORED_BYTES) + 1;
    const header = this.#hasBegun ? [] : HEADER;
    const framed = new Uint8Array(header.length + blocks * BLOCK_HEADER_BYTES + bytes.length);
    framed.set(header);
    for (let block = 0, at = header.length; block < blocks; block++) {
      const data = bytes.subarray(block * MAX_STORED_BYTES, (block + 1) * MAX_STORED_BYTES);
      // RFC 1951: type 0, then the length and its complement.
      framed.set(littleEndian(data.length | (~data.length << 16)), at + 1);
      framed.set(data, at + BLOCK_HEADER_BYTES);
      at += BLOCK_HEADER_BYTES + data.length;
    }
    this.#hasBegun = true;
    this.#length += bytes.length;
    if (bytes.length > 0) this.#checksum = crc32(bytes, this.#checksum);
    return framed;
  }

  end(): Uint8Array {
    return Uint8Array.of(...(this.#hasBegun ? [] : HEADER), ...trailer(this.#checksum, this.#length));
  }
}

const members = new WeakMap<Uint8Array, Uint8Array>();

/**
 * Part of an open-ended body as a gzip member of its own, cached for the other responses that send the same bytes. The
 * flush before the final block lets Go's reader return the data without waiting for the next member.
 */
export function gzipMember(bytes: Uint8Array): Uint8Array {
  let member = members.get(bytes);
  if (member === undefined) {
    member = concatBytes([Uint8Array.from(HEADER), deflate(bytes), trailer(crc32(bytes), bytes.length)]);
    members.set(bytes, member);
  }
  return member;
}

const deflate = (bytes: Uint8Array): Uint8Array =>
  deflateRawSync(bytes, { level: 1, finishFlush: constants.Z_SYNC_FLUSH });

const trailer = (checksum: number, length: number): Uint8Array =>
  Uint8Array.of(...EMPTY_FINAL_BLOCK, ...littleEndian(checksum), ...littleEndian(length));

const littleEndian = (value: number): number[] => [0, 8, 16, 24].map((shift) => (value >>> shift) & 0xff);
