import { randomBytes } from 'node:crypto';
import { constants, gunzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { StoredGzip } from '../../../../src/apiserver/request/gzip-source.ts';

test.each([[[]], [[0, 0]], [[0, 1, 0, 65_534, 65_535, 65_536, 0, 131_070, 200_000]]])(
  'writes of %j bytes can each be decoded at once, and form one member',
  (sizes) => {
    const gzip = new StoredGzip();
    const [parts, wire]: [Buffer[], Uint8Array[]] = [[], []];
    for (const size of sizes) {
      parts.push(randomBytes(size));
      wire.push(gzip.encode(parts.at(-1)!));
      expect(wire.at(-1)!.length).toBeGreaterThan(size);
      const decoded = gunzipSync(Buffer.concat(wire), { finishFlush: constants.Z_SYNC_FLUSH });
      expect(decoded.equals(Buffer.concat(parts))).toBe(true);
    }
    expect(gunzipSync(Buffer.concat([...wire, gzip.end()])).equals(Buffer.concat(parts))).toBe(true);
  },
);
