import { afterEach, expect, test, vi } from 'vitest';
import { putJson } from '../../../../src/protocol/storage/json-record.ts';
import { useTinyPages } from '../../../support/tiny-pages.ts';
import { CLUSTERS } from '../lifecycle/support.ts';
import { Subject } from './support.ts';

afterEach(() => {
  vi.restoreAllMocks();
});

const LATER = ['b', 'c', 'd', 'e', 'f', 'g'];

/** The snapshot has lease `a`. The cluster has only later ones. */
async function withSnapshot(): Promise<[Subject, Buffer]> {
  const a = await Subject.start({});
  await a.add('leases', 'a');
  const file = await a.save();
  await a.call('DELETE', '/apis/coordination.k8s.io/v1/namespaces/default/leases/a');
  for (const name of LATER) await a.add('leases', name);
  return [a, file];
}

/** Stops in the middle of the copy, with a spec that has resumed the cluster. */
async function beginShards(a: Subject): Promise<void> {
  const main = a.storage.shards.get(a.uid)!;
  const { list } = main;
  useTinyPages(main);
  await a.patch({ suspended: true, shards: ['leases'] });
  await a.patch({ suspended: false });
  for (let run = 0; run < 3; run++) await a.slice();
  main.list = list;
  expect(await a.reconciled()).toContain('applying the shards');
}

test.each([
  ['restore', undefined],
  ['rotate', { phase: 'begin' }],
])('a request to %s is refused during a change of shards, and names it', async (subresource, body) => {
  const [a] = await withSnapshot();
  await beginShards(a);
  const refused = await a.m.call('POST', `${CLUSTERS}/a/${subresource}`, body);
  expect([refused.status, refused.body.details.causes[0].reason]).toEqual([409, 'OperationInProgress']);
  expect(refused.body.message).toContain('change of shards');
  expect([await a.converge(), await a.names('leases')]).toEqual(['', LATER]);
  expect((await a.m.call('POST', `${CLUSTERS}/a/${subresource}`, body)).status).toBe(200);
});

test('an upload that ends during a change of shards waits, and then leaves exactly its objects', async () => {
  const [a, file] = await withSnapshot();
  const path = await a.beginUpload();
  await beginShards(a);
  await a.upload(file, path);
  const message = 'the restore waits for the change of shards that is in progress';
  expect((await a.m.call('GET', path)).body).toMatchObject({ phase: 'Verified', message });
  expect([await a.converge(), await a.names('leases')]).toEqual(['', ['a']]);
  expect((await a.m.call('GET', path)).body.phase).toBe('Done');
});

test.each([
  ['change of shards', { suspended: true, shards: ['leases'] }],
  ['rotation of the data key', { encryption: { keyVersion: 2 } }],
])('a %s waits for a restore, says so, and follows it', async (name, spec) => {
  const [a, file] = await withSnapshot();
  await a.upload(file);
  await a.slice();
  await a.patch(spec);
  await a.patch({ suspended: false });
  await a.slice();
  expect(await a.reconciled()).toContain(`the ${name} waits for the restore that is in progress`);
  expect([await a.converge(), await a.names('leases')]).toEqual(['', ['a']]);
  const { status } = await a.m.get('a');
  expect([status.shards?.length, status.encryption.keyVersion]).toEqual([
    'shards' in spec ? 1 : undefined,
    'encryption' in spec ? 2 : 1,
  ]);
});

test('a change of version waits for a change of shards, and holds back no other setting', async () => {
  const [a] = await withSnapshot();
  await beginShards(a);
  await a.patch({ version: '1.37', limits: { watches: 7 } });
  await a.slice();
  expect(await a.reconciled()).toContain('the change of version waits for the change of shards that is in progress');
  expect((await (await a.m.deployment.find('a'))!.settings())?.limits).toEqual({ watches: 7 });
  expect([await a.converge(), (await a.m.get('a')).status.version]).toEqual(['', '1.37']);
});

test('a suspension and a deletion wait for no operation', async () => {
  const [a, file] = await withSnapshot();
  await a.upload(file);
  await a.slice();
  await a.patch({ suspended: true });
  await a.slice();
  expect(await a.m.condition('a', 'Suspended')).toMatchObject({ status: 'True' });
  await a.m.change('DELETE', `${CLUSTERS}/a`);
  expect(a.storage.shards.has(a.uid)).toBe(false);
});

test('a copy of release 0.3.0 starts again, because a restore may have outdated its position', async () => {
  const [a] = await withSnapshot();
  await beginShards(a);
  const copied = await a.storage.shards.get(`${a.uid}/leases`)!.list({
    prefix: '/registry/leases/default/',
    limit: 0,
    consistency: { type: 'linearizable' },
  });
  const key = copied.records[0]!.key;
  const position = putJson('/gunwale/resharding', { attempt: 'earlier', after: '/registry/leases/default/f' });
  await a.storage.shards.get(a.uid)!.propose({
    conditions: [],
    operations: [position, { type: 'delete', key }, { type: 'delete', key: '/gunwale/operation' }],
  });
  expect([await a.converge(), await a.names('leases')]).toEqual(['', LATER.slice(1)]);
});

test('an operation that a settled cluster has been taken back into is finished once a request meets it', async () => {
  const a = await Subject.start({});
  const progress = putJson('/gunwale/encryption', { phase: 'compact', version: 1, hadPlaintext: false });
  await a.storage.shards.get(a.uid)!.propose({ conditions: [], operations: [progress] });
  await expect(a.beginUpload()).rejects.toThrow('rotation of the data key');
  expect(await a.converge()).toBe('');
  await expect(a.beginUpload()).resolves.toContain('id=');
});

test('the record of a rebuild that crashed after its release does not hold up a later restore', async () => {
  const [a, file] = await withSnapshot();
  const record = putJson('/gunwale/rebuild', { id: 'earlier', phase: 'Writing', lines: 1 });
  await a.storage.shards.get(a.uid)!.propose({ conditions: [], operations: [record] });
  await a.upload(file);
  await a.slice();
  expect([await a.converge(), await a.names('leases')]).toEqual(['', ['a']]);
});

test('a restore that meets another is told to wait', async () => {
  const subject = await Subject.start({});
  await subject.upload(await subject.save());
  const { status, body } = await subject.m.call('POST', `${CLUSTERS}/a/restore`);
  expect([status, body.details.causes[0].reason]).toEqual([409, 'OperationInProgress']);
});

test('of two restores that start at once, the one that loses is told to wait', async () => {
  const subject = await Subject.start({});
  const responses = await Promise.all([1, 2].map(() => subject.m.call('POST', `${CLUSTERS}/a/restore`)));
  expect(responses.map(({ body }) => body.phase ?? body.details.causes[0].reason).sort()).toEqual([
    'OperationInProgress',
    'Uploading',
  ]);
});
