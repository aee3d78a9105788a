import { expect, test } from 'vitest';
import { MAX_VALUES, treeSize } from '../../../../src/machinery/codec/limits.ts';
import { MAX_VALUE } from '../../../../src/protocol/storage/value-limit.ts';
import { testApp } from '../../../support/app.ts';

const ACCOUNTS = '/api/v1/namespaces/default/serviceaccounts';
const MAPS = '/api/v1/namespaces/default/configmaps';
const MERGE = { 'content-type': 'application/merge-patch+json' };
const finalizers = ['example.com/a', 'example.com/b', 'example.com/c'];
const metadata = { name: 'a', finalizers };

test('an object at the limit on values is deleted, by update and by patch, and cannot keep growing', async () => {
  const app = await testApp();
  const withItems = (count: number) => ({ metadata, imagePullSecrets: Array(count).fill({}) });
  const created = await app.call('POST', ACCOUNTS, withItems(MAX_VALUES - 14));
  expect([created.status, treeSize(created.body).values]).toEqual([201, MAX_VALUES]);
  const path = `${ACCOUNTS}/a`;
  const { status, body } = await app.call('DELETE', path);
  expect(status).toBe(200);
  body.metadata.finalizers.pop();
  expect((await app.call('PUT', path, body)).status).toBe(200);
  const grow = [{ op: 'add', path: '/secrets', value: Array(999).fill({}) }];
  expect((await app.call('PATCH', path, grow, { 'content-type': 'application/json-patch+json' })).status).toBe(413);
  for (const left of [finalizers.slice(0, 1), null])
    expect((await app.call('PATCH', path, { metadata: { finalizers: left } }, MERGE)).status).toBe(200);
  expect((await app.call('GET', path)).status).toBe(404);
});

test('an object at the limit on stored bytes is deleted', async () => {
  const app = await testApp();
  const create = (name: string, length: number) =>
    app.call('POST', MAPS, { metadata: { name, finalizers }, data: { a: '<'.repeat(length) } });
  // Each character is stored as six bytes.
  const length = Math.floor((MAX_VALUE - JSON.stringify((await create('b', 0)).body).length) / 6);
  expect([(await create('a', length + 8)).status, (await create('a', length)).status]).toEqual([413, 201]);
  expect((await app.call('DELETE', `${MAPS}/a`)).status).toBe(200);
  for (const left of [finalizers.slice(0, 2), null])
    expect((await app.call('PATCH', `${MAPS}/a`, { metadata: { finalizers: left } }, MERGE)).status).toBe(200);
  expect((await app.call('GET', `${MAPS}/a`)).status).toBe(404);
});
