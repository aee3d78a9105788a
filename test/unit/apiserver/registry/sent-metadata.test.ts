/** Metadata that the server owns, in what a client sends. */
import { beforeEach, expect, test } from 'vitest';
import { type TestApp, testApp } from '../../../support/app.ts';

const NS = '/api/v1/namespaces/default';
const MAPS = `${NS}/configmaps`;
const TOO_BIG = String(2n ** 64n);

let call: TestApp['call'];
beforeEach(async () => {
  ({ call } = await testApp());
});

const named = (resourceVersion: string) => ({ metadata: { name: 'a', resourceVersion } });

test.each(['x', '0', '00', '-1', '+1', '1.5', ' 1', TOO_BIG])('a create ignores the version "%s"', async (version) => {
  const dry = await call('POST', `${MAPS}?dryRun=All`, named(version));
  expect([dry.status, dry.body.metadata.resourceVersion]).toEqual([201, version]);
  const { status, body } = await call('POST', MAPS, named(version));
  expect([status, body.metadata.resourceVersion]).toEqual([201, expect.stringMatching(/^[1-9]\d?$/)]);
});

test.each(['1', '007', String(2n ** 64n - 1n)])('a create rejects the version "%s"', async (version) => {
  const { status, body } = await call('POST', MAPS, named(version));
  expect([status, body.message]).toEqual([500, 'resourceVersion should not be set on objects to be created']);
});

test('an update compares versions as numbers', async () => {
  const { resourceVersion } = (await call('POST', MAPS, named(''))).body.metadata;
  const put = async (version: string) =>
    (await call('PUT', `${MAPS}/a`, { ...named(version), data: { version } })).status;
  expect([await put(`0${resourceVersion}`), await put(`0${resourceVersion}`), await put('00')]).toEqual([
    200, 409, 200,
  ]);
});

test.each([
  ['x', 'invalid syntax'],
  [TOO_BIG, 'value out of range'],
])('an update rejects the version "%s", also one that would create', async (version, why) => {
  await call('POST', MAPS, named(''));
  for (const path of [`${MAPS}/a`, `${NS}/endpoints/a`]) {
    const { status, body } = await call('PUT', path, named(version));
    expect([status, body.message]).toEqual([500, `strconv.ParseUint: parsing "${version}": ${why}`]);
  }
});

test.each([
  ['PUT', 'application/json'],
  ['PATCH', 'application/merge-patch+json'],
  ['PATCH', 'application/apply-patch+yaml'],
])("a pod's status neither sets nor changes the deletion timestamp: %s %s", async (method, type) => {
  await call('POST', `${NS}/serviceaccounts`, { metadata: { name: 'default' } });
  const spec = { nodeName: 'n', containers: [{ name: 'c', image: 'i' }] };
  await call('POST', `${NS}/pods`, { metadata: { name: 'p' }, spec });
  const metadata = { name: 'p', deletionTimestamp: '2020-01-01T00:00:00Z' };
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata, status: { message: 'm' } };
  const write = () => call(method, `${NS}/pods/p/status?fieldManager=m`, pod, { 'content-type': type });
  const { status, body } = await write();
  expect([status, body.metadata.deletionTimestamp, body.status.message]).toEqual([200, undefined, 'm']);
  const { deletionTimestamp } = (await call('DELETE', `${NS}/pods/p`)).body.metadata;
  expect((await write()).body.metadata.deletionTimestamp).toBe(deletionTimestamp);
});

test('a status that resets metadata ignores labels and the deletion timestamp, and rejects another identity', async () => {
  const path = '/apis/storage.k8s.io/v1/volumeattachments';
  const spec = { attacher: 'a', nodeName: 'n', source: { persistentVolumeName: 'p' } };
  const created = await call('POST', path, { metadata: { name: 'a' }, spec });
  const patch = (metadata: object) =>
    call('PATCH', `${path}/a/status`, { metadata }, { 'content-type': 'application/merge-patch+json' });
  expect((await patch({ labels: { a: 'b' }, deletionTimestamp: '2020-01-01T00:00:00Z' })).body).toEqual(created.body);
  for (const metadata of [{ uid: 'u' }, { deletionGracePeriodSeconds: 3 }])
    expect((await patch(metadata)).status).toBe(422);
});
