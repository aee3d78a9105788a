import { beforeEach, expect, it, vi } from 'vitest';
import type { Version } from '../../../../../durable-objects/keyspace/storage.ts';
import { zeroStaleSecrets } from '../../../../../durable-objects/replica/driver/writes/stale-secrets.ts';
import { Cipher } from '../../../../../src/apiserver/tenants/encryption/cipher.ts';
import { DataKeys } from '../../../../../src/apiserver/tenants/encryption/data-keys.ts';
import { encryptingKeyspace } from '../../../../../src/apiserver/tenants/encryption/keyspace.ts';
import { newEncryption, withNewKey } from '../../../../../src/apiserver/tenants/encryption/settings.ts';
import { decodeCommand, encodeEntry, encodeProposal, KIND } from '../../../../../src/protocol/storage/commands.ts';
import { ENCRYPTION_OVERHEAD } from '../../../../../src/protocol/storage/encrypted-value.ts';
import { type Condition, type Keyspace, SETTINGS_KEY } from '../../../../../src/protocol/storage/keyspace.ts';
import { memoryKeyspace } from '../../../../support/memory-keyspace.ts';
import { keyIdsIn, LATEST, put, SECRETS, secretsIn, textOf } from './support.ts';

const KEY = `${SECRETS}default/a`;
const first = newEncryption();
let raw: Keyspace;

const isolate = (): Keyspace => encryptingKeyspace(raw, new DataKeys(async (record) => JSON.parse(textOf(record))));
const setKeys = (keys = first): Promise<unknown> => raw.propose(put(SETTINGS_KEY, JSON.stringify(keys)));

beforeEach(() => {
  raw = memoryKeyspace();
});

it('stores ciphertext and returns plaintext on every path', async () => {
  await setKeys();
  await isolate().propose(put(KEY, 'hunter2'));
  const [stored] = await secretsIn(raw);
  expect(textOf(stored)).not.toContain('hunter2');
  expect(stored!.value).toHaveLength(7 + ENCRYPTION_OVERHEAD);
  const plain = { value: new TextEncoder().encode('hunter2'), modRevision: stored!.modRevision };
  expect((await isolate().get(['/other', KEY], LATEST)).records).toMatchObject([undefined, plain]);
  expect(await secretsIn(isolate(), '/registry/')).toMatchObject([plain]);
  const conditions: Condition[] = [{ type: 'absent', key: KEY }];
  expect(await isolate().propose({ ...put(KEY, 'x'), conditions })).toMatchObject({
    failed: { type: 'absent' },
    current: plain,
  });
  expect(await isolate().propose({ conditions, operations: [] })).toMatchObject({ current: plain });
  const deleted = await isolate().propose({ conditions: [], operations: [{ type: 'delete', key: KEY }] });
  expect(deleted).toMatchObject({ previous: [plain] });
});

it('decrypts a list of changes', async () => {
  await setKeys();
  const since = { revision: (await raw.get([], LATEST)).revision, records: 0 };
  await isolate().propose(put(KEY, 'hunter2'));
  const { records, removed } = await isolate().list({ prefix: SECRETS, limit: 0, consistency: LATEST, since });
  expect([records.map(textOf), removed]).toEqual([['hunter2'], []]);
});

it('makes a stale writer and an open watch follow each new key', async () => {
  const writer = isolate();
  const start = { type: 'now', consistency: LATEST } as const;
  const watch = await isolate().watch({ prefix: SECRETS, start }, new AbortController().signal);
  for (const [id, keys] of [undefined, first, withNewKey(first, 2)].entries()) {
    if (keys) await setKeys(keys);
    await writer.propose(put(KEY, `value ${id}`));
    expect(await keyIdsIn(raw)).toEqual([id]);
    const events = (await watch.next())!;
    expect(events.flatMap((event) => ('record' in event ? textOf(event.record) : []))).toEqual([`value ${id}`]);
  }
  watch.close();
});

it('decrypts a response that was overtaken by the removal of its key', async () => {
  await setKeys();
  const keyspace = isolate();
  await keyspace.propose(put(KEY, 'old'));
  const late = await raw.get([KEY], LATEST);
  await setKeys(withNewKey(undefined, 2));
  await keyspace.propose(put(KEY, 'new'));
  vi.spyOn(raw, 'get').mockResolvedValueOnce(late);
  expect(textOf((await keyspace.get([KEY], LATEST)).records[0])).toBe('old');
});

it('passes other resources through, and reads the keys once', async () => {
  await setKeys();
  const [get, propose, keyspace] = [vi.spyOn(raw, 'get'), vi.spyOn(raw, 'propose'), isolate()];
  const batch = put('/registry/secrets.example.com/things/a', 'plain');
  await keyspace.propose(batch);
  expect(propose.mock.calls[0]![0]).toBe(batch);
  expect(get).not.toHaveBeenCalled();
  for (const text of ['a', 'b']) await keyspace.propose(put(KEY, text));
  await secretsIn(keyspace);
  expect([get.mock.calls.length, propose.mock.calls.length]).toEqual([1, 3]);
});

it('rejects a value that was moved, altered or written by another tenant', async () => {
  const cipher = await Cipher.of(first.keys);
  const value = await cipher.encrypt(KEY, new Uint8Array(3));
  expect(await cipher.encrypt(KEY, new Uint8Array(3))).not.toEqual(value);
  await expect(cipher.decrypt(`${KEY}b`, value)).rejects.toThrow('fails authentication');
  await expect((await Cipher.of(newEncryption().keys)).decrypt(KEY, value)).rejects.toThrow('fails authentication');
  for (const [at, byte] of value.entries())
    await expect(cipher.decrypt(KEY, value.with(at, byte ^ 1))).rejects.toThrow(`cannot decrypt ${KEY}`);
});

it.each([
  [0, 0, true],
  [0, 5, false],
  [4, 5, false],
  [5, 5, true],
  [6, 5, true],
])('a proposal under settings revision %i at a leader with %i keeps its value: %s', (revision, applied, kept) => {
  const conditions: Condition[] = [{ type: revision ? 'revision' : 'absent', key: SETTINGS_KEY, revision }];
  const payload = encodeProposal(new Uint8Array(12), { ...put(KEY, 'hunter2'), conditions }, undefined);
  const entry = encodeEntry(KIND.batch, 0, payload);
  zeroStaleSecrets({ get: () => (applied ? ({ revision: applied } as Version) : undefined) }, decodeCommand(entry));
  expect(Buffer.from(entry).includes('hunter2')).toBe(kept);
  expect(decodeCommand(entry)).toMatchObject({ operations: [{ key: KEY }] });
});
