import { expect, test } from 'vitest';
import { readerFault } from '../../../../src/machinery/codec/yaml/errors.ts';

test.each([
  [[0x61], undefined],
  [[0xff], 'invalid leading UTF-8 octet'],
  [[0x01, 0xff], 'control characters are not allowed'],
])('readerFault of %j is %s', (bytes, fault) => {
  expect(readerFault(Uint8Array.from(bytes), Buffer.from(bytes).toString())).toBe(fault);
});
