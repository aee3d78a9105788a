import { expect, test } from 'vitest';
import { rawJSON } from '../../../../src/machinery/api/object.ts';
import { Cluster } from '../../controllers/support.ts';
import { DEFINITIONS, definition, Probe } from './probe.ts';

test('a definition with large numbers survives an update by the control loops and a second apply', async () => {
  const cluster = await Cluster.make();
  const probe = new Probe((path, init) => cluster.connection.api(new Request(`https://test${path}`, init)));
  const large = rawJSON('9007199254740993');
  const given = definition('large', { v: { type: 'integer', minimum: large, default: large, enum: [large] } });
  const path = `${DEFINITIONS}/things.large.test`;
  expect((await probe.call('apply', path, given)).code).toBe(201);
  const read = await cluster.api.get(path);
  const { metadata } = await cluster.api.update(path, { ...read, metadata: { ...read.metadata, labels: { a: 'b' } } });
  expect(metadata.generation).toBe(1);
  for (const form of ['apply', 'merge'] as const) {
    const { body, bytes } = await probe.call(form, path, given);
    expect(body.metadata.resourceVersion).toBe(metadata.resourceVersion);
    expect(String(bytes)).toContain('"default":9007199254740993');
  }
});
