import { expect, it, vi } from 'vitest';
import type { Version } from '../../../../durable-objects/keyspace/storage.ts';
import { HEADROOM_BYTES, StorageQuota } from '../../../../durable-objects/replica/object/quota.ts';
import { Cipher } from '../../../../src/apiserver/tenants/encryption/cipher.ts';
import { newEncryption } from '../../../../src/apiserver/tenants/encryption/settings.ts';
import { encodeProposal } from '../../../../src/protocol/storage/commands.ts';
import { type Operation, PLAIN_META, SETTINGS_KEY } from '../../../../src/protocol/storage/keyspace.ts';
import { encodeBody, stampRecord } from '../../../../src/protocol/storage/records.ts';

const SECRET = '/registry/secrets/default/a';
const QUOTA = 2 ** 30;
const KEY = '/registry/pods/default/a';
const put = (key: string, metadata: object) =>
  ({ type: 'put', key, meta: PLAIN_META, value: new TextEncoder().encode(JSON.stringify({ metadata })) }) as const;
const record = stampRecord(encodeBody(KEY, PLAIN_META, put(KEY, { name: 'a' }).value), 1, 1);
const state = { get: (key: string) => (key === KEY ? ({ record } as Version) : undefined) };
const create = put(`${KEY}b`, {});
const remove = { type: 'delete', key: KEY } as const;

vi.spyOn(console, 'error').mockImplementation(() => {});

function outcome(quota: StorageQuota, operations: Operation[], stored = state): string {
  try {
    quota.check(stored, encodeProposal(new Uint8Array(12), { conditions: [], operations }, undefined), QUOTA);
    return 'ok';
  } catch (error) {
    return (error as Error).message;
  }
}

it.each<[string, Operation[], string, string]>([
  ['a create', [create], 'noSpace', 'noSpace'],
  ['a create beside a delete', [remove, create], 'noSpace', 'noSpace'],
  ['an update that grows', [put(KEY, { name: 'ab' })], 'noSpace', 'noSpace'],
  ['a label named as the deletion mark', [put(KEY, { labels: { deletionTimestamp: 'x' } })], 'noSpace', 'noSpace'],
  ['large growth during deletion', [put(KEY, { deletionTimestamp: 'x'.repeat(5_000) })], 'noSpace', 'noSpace'],
  ['an update of the same size', [put(KEY, { name: 'b' })], 'ok', 'noSpace'],
  ['a deletion mark', [put(KEY, { name: 'a', deletionTimestamp: 'x' })], 'ok', 'noSpace'],
  ['a delete', [remove, { type: 'done', id: 1 }], 'ok', 'ok'],
  ['new settings', [put(SETTINGS_KEY, {})], 'ok', 'ok'],
])('%s below the quota, at it and past the headroom', (_, operations, at, past) => {
  const sizes = [QUOTA - 1, QUOTA, QUOTA + HEADROOM_BYTES + 1];
  expect(sizes.map((size) => outcome(new StorageQuota(() => size), operations))).toEqual(['ok', at, past]);
});

it('reads the size rarely while far below the quota, and every time near it', () => {
  const size = vi.fn(() => 0);
  const quota = new StorageQuota(size);
  for (let i = 0; i < 128; i++) outcome(quota, [create]);
  expect(size).toHaveBeenCalledTimes(2);
  size.mockReturnValue(QUOTA);
  expect(outcome(quota, [create])).toBe('noSpace');
  size.mockReturnValue(QUOTA - 1);
  expect(outcome(quota, [create])).toBe('ok');
});

it('lets a full cluster encrypt a Secret and mark it as deleted, but not grow it', async () => {
  const cipher = await Cipher.of(newEncryption().keys);
  const encrypted = async (metadata: object) => ({
    ...put(SECRET, {}),
    value: await cipher.encrypt(SECRET, put(SECRET, metadata).value),
  });
  const after = async ({ value }: { value: Uint8Array }, metadata: object) => {
    const get = () => ({ record: stampRecord(encodeBody(SECRET, PLAIN_META, value), 1, 1) }) as Version;
    return outcome(new StorageQuota(() => QUOTA), [await encrypted(metadata)], { get });
  };
  expect(await after(put(SECRET, {}), {})).toBe('ok');
  expect(await after(await encrypted({}), { deletionTimestamp: 'x' })).toBe('ok');
  expect(await after(await encrypted({}), { labels: { deletionTimestamp: 'x' } })).toBe('noSpace');
});

it('keeps a reserve for nodes and for the pods of each namespace', () => {
  const size = vi.fn(() => QUOTA);
  const quota = new StorageQuota(size);
  const pod = (name: string) => ({
    ...put(`/registry/pods/${name}`, { name: 'x'.repeat(1_000_000) }),
    meta: { ...PLAIN_META, terms: ['owner:1'] },
  });
  const outcomes = Array.from({ length: 18 }, (_, i) => outcome(quota, [pod(`a/${i}`)]));
  expect(outcomes.indexOf('noSpace')).toBe(16);
  const lease = put('/registry/leases/kube-node-lease/n', {});
  for (const write of [pod('b/0'), pod('a/0'), lease]) expect(outcome(quota, [write])).toBe('ok');
  outcome(quota, [{ type: 'delete', key: pod('a/0').key }]);
  expect(outcome(quota, [pod('a/16')])).toBe('ok');
  size.mockReturnValue(QUOTA + (97 << 20));
  expect([outcome(quota, [pod('b/1')]), outcome(new StorageQuota(size), [pod('b/1')])]).toEqual(['ok', 'noSpace']);
});

it('keeps a fifth of the quota from events, unless they have their own shard', () => {
  const event = put('/registry/events/default/a', {});
  const at = (share: number, operation: Operation, hasOnlyEvents = false) =>
    outcome(new StorageQuota(() => share * QUOTA, hasOnlyEvents), [operation]);
  expect([at(0.79, event), at(0.81, event), at(0.99, create)]).toEqual(['ok', 'noSpace', 'ok']);
  expect(at(0.9, { type: 'delete', key: event.key })).toBe('ok');
  expect([at(0.99, event, true), at(1, event, true)]).toEqual(['ok', 'noSpace']);
});
