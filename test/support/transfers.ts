import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { Writable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';

export const CHUNK: Buffer = randomBytes(50_000);
export const FILE: Buffer = Buffer.concat(Array.from({ length: 400 }, () => CHUNK));
/** More than the kernel's buffers on the way hold. */
export const MAX_IN_FLIGHT = 40e6;

export const digest = (bytes: Buffer): string => createHash('sha1').update(bytes).digest('hex');

/** Writes until nothing has drained for a while. Returns the bytes written. */
export async function fill(output: Writable, write: () => boolean): Promise<number> {
  for (let written = CHUNK.length; ; written += CHUNK.length) {
    if (written > 2 * MAX_IN_FLIGHT) return written;
    if (!write() && (await Promise.race([once(output, 'drain'), sleep(300)])) === undefined) return written;
  }
}
