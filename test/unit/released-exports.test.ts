// Functions that the release exports and that the server now calls differently, or not at all.
import { expect, test } from 'vitest';
import { renderHealth } from '../../src/apiserver/metrics/metrics.ts';
import { readerFault } from '../../src/machinery/codec/yaml-faults.ts';
import { ratchet } from '../../src/machinery/extensions/schema-validation.ts';

test('ratchet keeps the errors of changed fields', () => {
  const faults = ['spec.kept', 'spec.list[0]', 'spec.changed'].map((field) => ({ field, reason: '', message: '' }));
  const object = (changed: number) => ({ spec: { kept: 1, list: [1], changed } });
  expect(ratchet(faults, object(1), object(2))).toEqual([faults[2]]);
});

test('renderHealth gives a sample for each check', () => {
  const text = renderHealth(new Map([['readyz', new Map(Object.entries({ ping: undefined, etcd: 'down' }))]]));
  expect(text).toContain('kubernetes_healthcheck{name="ping",type="readyz"} 1\n');
  expect(text).toContain('kubernetes_healthcheck{name="etcd",type="readyz"} 0\n');
});

test.each([
  [[0x61], undefined],
  [[0xff], 'invalid leading UTF-8 octet'],
  [[0x01, 0xff], 'control characters are not allowed'],
])('readerFault of %j is %s', (bytes, fault) => {
  expect(readerFault(Uint8Array.from(bytes), Buffer.from(bytes).toString())).toBe(fault);
});
