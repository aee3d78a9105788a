import { expect, test } from 'vitest';
import { readerError } from '../../../../src/machinery/codec/yaml/errors.ts';

test.each([
  [[0x61], undefined],
  [[0xff], 'invalid leading UTF-8 octet'],
  [[0x01, 0xff], 'control characters are not allowed'],
])('readerError of %j is %s', (bytes, fault) => {
  expect(readerError(Uint8Array.from(bytes), Buffer.from(bytes).toString())).toBe(fault);
});
