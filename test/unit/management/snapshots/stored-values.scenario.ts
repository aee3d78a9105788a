import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { inspectBatch } from '../../../../durable-objects/replica/driver/writes/proposals.ts';
import { decodeProtobuf } from '../../../../src/machinery/codec/protobuf/protobuf.ts';
import { checkObject } from '../../../../src/management/snapshots/checks.ts';
import { encodeEntry, encodeProposal, FORMAT, KIND, proposalId } from '../../../../src/protocol/storage/commands.ts';
import { PLAIN_META } from '../../../../src/protocol/storage/keyspace.ts';
import { MAX_VALUE } from '../../../../src/protocol/storage/value-limit.ts';
import { memoryDeployment } from '../../../support/memory-deployment.ts';
import { CORE, fileOf, TestCluster } from '../../../support/snapshots.ts';
import { unreadable } from './readable.ts';

const FILE = readFileSync(`${import.meta.dirname}/testdata/f110e01-odd-values.jsonl`);
const [HEADER, ...LINES] = FILE.toString().split('\n').slice(0, -2) as [string, ...string[]];
const lineOf = (resource: string): string => LINES.find((line) => line.startsWith(`{"resource":"${resource}"`))!;
const CRDS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';

const deployment = await memoryDeployment();
const create = (): Promise<TestCluster> => TestCluster.create(deployment);

it('restores a file that release f110e01 saved and refused', async () => {
  const cluster = await create();
  await cluster.restore(FILE);
  expect(
    String(await cluster.save())
      .split('\n')
      .slice(1, -2),
  ).toEqual(LINES);
  const collections = ['events', 'pods'].map((resource) => `${CORE}/${resource}`);
  const groups = ['coordination.k8s.io/v1/leases', 'storage.k8s.io/v1/csistoragecapacities', 'example.com/v1/kelvins'];
  const paths = [
    ...collections,
    ...[...groups, 'rbac.authorization.k8s.io/v1/clusterroles'].map((path) => `/apis/${path}`),
  ];
  expect(await unreadable(cluster, paths)).toEqual([]);
  expect((await cluster.api(`${CORE}/pods?labelSelector=long`)).items).toHaveLength(1);
});

it.each([
  ['9999-12-31T23:59:59-05:00', '10000-01-01T04:59:59Z'],
  ['0000-01-01T00:00:00+14:00', '-0001-12-31T10:00:00Z'],
])('writes %s as Go does', async (lastTimestamp, stored) => {
  const cluster = await create();
  const event = { metadata: { name: 'a' }, involvedObject: { namespace: 'default' }, lastTimestamp };
  expect((await cluster.api(`${CORE}/events`, event)).lastTimestamp).toBe(stored);
  await cluster.restore(await cluster.save());
  const headers = { accept: 'application/vnd.kubernetes.protobuf' };
  const response = await cluster.tenant.api(new Request(`https://test${CORE}/events/a`, { headers }));
  expect(decodeProtobuf(await response.bytes()).object.lastTimestamp).toBe(stored);
});

it.each([
  ['events', '"+010000-01-01T04:59:59Z"', '"+999999-01-01T04:59:59Z"', 'lastTimestamp'],
  ['events', '"+010000-01-01T04:59:59Z"', '"2026-01-01T4:59:59,5Z"', 'lastTimestamp'],
  ['csistoragecapacities', /"\d+e\d+"/, '" 1"', 'maximumVolumeSize'],
  ['csistoragecapacities', /"\d+e\d+"/, '"much"', 'maximumVolumeSize'],
  ['pods', '"containers":[', '"containers":[null,', 'spec.containers.0'],
  ['pods', '"no key"', 'null', 'metadata.labels.'],
  ['deployments', '"replicas":1', '"replicas":1e300', 'spec.replicas'],
  ['kelvins', '"uid"', '"finalizers":"a","uid"', 'finalizers'],
])('refuses %s with a value that readers could not handle', async (resource, from, to, field) => {
  const checking = checkObject(Buffer.from(lineOf(resource).replace(from, to)), 3);
  await expect(checking).rejects.toThrow(`object 3 of the snapshot is invalid (${resource} "`);
  await expect(checking).rejects.toThrow(`into field "${field}"`);
});

it('restores a schema that is deeper than a request may be only for a user who may escalate', async () => {
  const cluster = await create();
  const schema = `${'{"type":"object","properties":{"a":'.repeat(260)}{"type":"object"}${'}}'.repeat(260)}`;
  const file = fileOf([HEADER, lineOf('customresourcedefinitions').replace('{"type":"object"}', schema)]);
  await expect(cluster.upload(file)).rejects.toThrow(
    'exceeded the depth of 500: restoring it requires the verb "escalate"',
  );
  cluster.escalates = true;
  await cluster.restore(file);
  expect(await unreadable(cluster, [CRDS])).toEqual([]);
});

it('restores an object whose selectable fields take more than the object', async () => {
  const cluster = await create();
  const involvedObject = { namespace: 'default', name: 'x'.repeat(2_500_000) };
  // Only an earlier release could create an object of this size, but the API may still write it.
  const object = {
    kind: 'Event',
    apiVersion: 'v1',
    metadata: { name: 'a', namespace: 'default', uid: 'a' },
    involvedObject,
  };
  const namespace = { kind: 'Namespace', apiVersion: 'v1', metadata: { name: 'default', uid: 'n' } };
  const entries = [
    { resource: 'namespaces', object: namespace },
    { resource: 'events', object },
  ];
  await cluster.restore(fileOf([HEADER, ...entries.map((entry) => JSON.stringify(entry))]));
  await cluster.api(`${CORE}/events/a`, { ...object, message: 'changed' }, 'PUT');
  const before = await cluster.records();
  await cluster.restore(await cluster.save());
  expect((await cluster.records())['/registry/events/default/a'] === before['/registry/events/default/a']).toBe(true);
});

it('restores and encrypts a Secret of the largest size', async () => {
  const cluster = await create();
  const secret = (type: string): string =>
    JSON.stringify({ kind: 'Secret', apiVersion: 'v1', metadata: { name: 'a', namespace: 'default', uid: 'a' }, type });
  const object = secret('x'.repeat(MAX_VALUE - secret('').length));
  await cluster.restore(fileOf([HEADER, `{"resource":"secrets","object":${object}}`]));
  expect(String(await cluster.save()).includes(object)).toBe(true);
});

it('refuses a name or an owner that no SQLite row would hold, in a file and in a proposal', async () => {
  const line = (metadata: object): Buffer => {
    const object = { apiVersion: 'v1', kind: 'Node', metadata: { name: 'a', uid: 'a', ...metadata } };
    return Buffer.from(JSON.stringify({ resource: 'nodes', object }));
  };
  await checkObject(line({ name: 'x'.repeat(400_000) }), 1);
  for (const metadata of [{ name: 'x'.repeat(700_000) }, { ownerReferences: [{ uid: 'x'.repeat(2_300_000) }] }])
    await expect(checkObject(line(metadata), 1)).rejects.toThrow('too large');
  const inspect = (key: string): unknown => {
    const put = { type: 'put', key, value: new Uint8Array(2_000_000), meta: PLAIN_META } as const;
    const proposal = encodeProposal(proposalId(0, new Uint8Array(8)), { conditions: [], operations: [put] }, undefined);
    return inspectBatch(encodeEntry(KIND.batch, 0, proposal, FORMAT.level), FORMAT).keys;
  };
  expect(inspect('x'.repeat(1_000))).toEqual([]);
  expect(() => inspect('x'.repeat(400_000))).toThrow('tooLarge');
});

it('opens the files of a cluster that was restored at the highest revision, or has an odd name', async () => {
  const cluster = await create();
  const header = JSON.stringify({ ...JSON.parse(HEADER), revision: 2 ** 50, cluster: 'my cluster' });
  await cluster.restore(fileOf([header, ...LINES]));
  const file = await cluster.save();
  expect(JSON.parse(String(file).split('\n')[0]!).revision).toBeGreaterThan(2 ** 50);
  await cluster.restore(file);
});

it('keeps custom resources out of the keys of built-in ones', async () => {
  const cluster = await create();
  const renamed = (line: string): string =>
    line
      .replaceAll('example.com', 'apiregistration.k8s.io')
      .replaceAll('kelvins', 'apiservices')
      .replace(/(?<=k8s\.io\/|"name":")v1(?=","metadata":\{"name":"a"|","served")/, 'v9');
  const [definition, object] = ['customresourcedefinitions', 'kelvins'].map((resource) => renamed(lineOf(resource)));
  await expect(cluster.api(CRDS, JSON.parse(definition!).object)).rejects.toThrow('is a built-in resource');
  expect((await cluster.upload(fileOf([HEADER, definition!, object!]))).message).toContain('left out');
  await cluster.reconcile();
  expect(await cluster.records('/registry/apiregistration.k8s.io/')).toEqual({});
  await expect(cluster.api('/apis/apiregistration.k8s.io/v9/apiservices')).rejects.toThrow('404');
});
