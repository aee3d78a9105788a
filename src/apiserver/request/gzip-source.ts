import { constants, crc32, deflateRawSync } from 'node:zlib';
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
    return deflateRawSync(chunk, { level: 1, finishFlush: constants.Z_SYNC_FLUSH });
  }

  close(): void {
    this.#source.close();
  }

  #trailer(): Uint8Array {
    this.#next = 'end';
    return Uint8Array.of(...EMPTY_FINAL_BLOCK, ...littleEndian(this.#checksum), ...littleEndian(this.bytes));
  }
}

const littleEndian = (value: number): number[] => [0, 8, 16, 24].map((shift) => (value >>> shift) & 0xff);
