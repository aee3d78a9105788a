/** etcd's limit on an object's size. The errors are those of kube-apiserver 1.36. */
import { beforeEach, expect, test } from 'vitest';
import { decodeStored, encodeStored } from '../../../../src/machinery/codec/stored.ts';
import { type TestApp, testApp } from '../../../support/app.ts';

const MAPS = '/api/v1/namespaces/default/configmaps';
const TEMPLATES = '/api/v1/namespaces/default/podtemplates';
const MERGE = { 'content-type': 'application/merge-patch+json' };
const TOO_LARGE = [500, 'etcdserver: request is too large'];

let app: TestApp;
beforeEach(async () => {
  app = await testApp();
});

const specOf = (bytes: number) => ({ spec: { containers: [{ name: 'c', image: 'i', args: ['x'.repeat(bytes)] }] } });
const templateOf = (bytes: number) => ({ metadata: { name: 'a', finalizers: ['a.test/a'] }, template: specOf(bytes) });

async function outcome(...request: Parameters<TestApp['call']>): Promise<unknown[]> {
  const { status, body } = await app.call(...request);
  return status < 300 ? [status] : [status, body.message];
}

test('a create or update beyond 1.5 MiB fails, but not its dry run', async () => {
  expect(await outcome('POST', TEMPLATES, templateOf(1_573_000))).toEqual(TOO_LARGE);
  expect(await outcome('POST', `${TEMPLATES}?dryRun=All`, templateOf(1_573_000))).toEqual([201]);
  expect(await outcome('POST', TEMPLATES, templateOf(2_100_000))).toEqual([
    500,
    expect.stringMatching(/^rpc error: code = ResourceExhausted desc = .* than max \(2100\d{3} vs\. 2097152\)$/),
  ]);
  expect(await outcome('POST', TEMPLATES, templateOf(1_572_000))).toEqual([201]);
  expect(await outcome('PUT', `${TEMPLATES}/a`, templateOf(1_573_000))).toEqual(TOO_LARGE);
});

test('the size is that in protobuf', async () => {
  const binaryData = { a: Buffer.alloc(1_000_000).toString('base64') };
  const metadata = { name: 'a', annotations: { a: 'x'.repeat(250_000) } };
  const { status, body } = await app.call('POST', MAPS, { metadata, binaryData });
  expect([status, body.metadata.managedFields.length]).toEqual([201, 1]);
});

test('a schema that all versions of a CRD share counts once', async () => {
  const create = (...letters: string[]): Promise<unknown[]> => {
    const versions = letters.map((letter, i) => {
      const schema = { openAPIV3Schema: { type: 'object', description: letter.repeat(800_000) } };
      return { name: `v${i + 1}`, served: true, storage: i === 0, schema };
    });
    const spec = { group: 'a.test', scope: 'Cluster', names: { plural: 'as', kind: 'A' }, versions };
    const path = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
    return outcome('POST', path, { metadata: { name: 'as.a.test' }, spec });
  };
  expect([await create('a', 'b'), await create('a', 'a')]).toEqual([TOO_LARGE, [201]]);
});

test('an object that fits only without managedFields loses them, and an apply to it fails', async () => {
  const data = Object.fromEntries(Array.from({ length: 3200 }, (_, i) => [String(i).padStart(250, 'k'), 'A']));
  const { status, body } = await app.call('POST', MAPS, { metadata: { name: 'a' }, data });
  expect([status, body.metadata.managedFields]).toEqual([201, undefined]);
  const applied = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'a' } };
  const headers = { 'content-type': 'application/apply-patch+yaml' };
  expect(await outcome('PATCH', `${MAPS}/a?fieldManager=m`, applied, headers)).toEqual(TOO_LARGE);
  expect(await outcome('PATCH', `${MAPS}/a`, { data: { b: 'B' } }, MERGE)).toEqual([200]);
});

test('a larger object that is already stored can be changed and deleted, and keeps its managedFields', async () => {
  await app.call('POST', TEMPLATES, templateOf(1));
  const key = '/registry/podtemplates/default/a';
  const record = (await app.keyspace.get([key], { type: 'linearizable' })).records[0]!;
  const { value, tag } = encodeStored({ ...decodeStored(record), template: specOf(1_800_000) });
  await app.keyspace.propose({
    conditions: [],
    operations: [{ type: 'put', key, value, meta: { ...record.meta, tag } }],
  });
  const { status, body } = await app.call('PATCH', `${TEMPLATES}/a`, { metadata: { labels: { a: 'b' } } }, MERGE);
  expect([status, body.metadata.managedFields.length]).toEqual([200, 1]);
  expect(await outcome('DELETE', `${TEMPLATES}/a`)).toEqual([200]);
  expect(await outcome('PATCH', `${TEMPLATES}/a`, { metadata: { finalizers: null } }, MERGE)).toEqual([200]);
  expect((await app.call('GET', `${TEMPLATES}/a`)).status).toBe(404);
});

test('an object at the limit can be marked for deletion', async () => {
  let bytes = 1_572_864 - 300;
  while ((await app.call('POST', TEMPLATES, templateOf(bytes))).status !== 201) bytes -= 20;
  const { status, body } = await app.call('DELETE', `${TEMPLATES}/a`);
  expect([bytes < 1_572_864 - 300, status, body.metadata.deletionGracePeriodSeconds]).toEqual([true, 200, 0]);
});
