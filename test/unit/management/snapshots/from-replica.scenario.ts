import { expect, it } from 'vitest';
import type { Tenant } from '../../../../src/apiserver/tenants/tenant.ts';
import { Client } from '../../../../src/cli/shared/client.ts';
import { describeOrigin, fromReplica } from '../../../../src/cli/snapshot/from-replica.ts';
import { ReplicaReader } from '../../../../src/keyspace/admin/replica-reader.ts';
import { builtins } from '../../../../src/machinery/api/resource.ts';
import { encodeEntry } from '../../../../src/management/snapshots/entries.ts';
import { initialReadState, ORIGINS_HEADER, verifiedLines } from '../../../../src/management/snapshots/format.ts';
import type { ShardOrigin } from '../../../../src/protocol/storage/replica-view.ts';
import { run, sleep } from '../../durable-objects/replica/support/objects.ts';
import { RepairedShard, useFakeWorld } from '../../durable-objects/replica/support/repaired-shard.ts';
import { ReplicatedDeployment } from './replicated-deployment.ts';

useFakeWorld();

async function put(tenant: Tenant, resource: string, name: string, fields: object = {}): Promise<void> {
  const row = builtins.get('v1')!.get(resource)!;
  const metadata = { name, namespace: 'default', uid: name };
  const { key, value, meta } = encodeEntry(row, { apiVersion: 'v1', kind: row.kind, metadata, ...fields });
  await run(tenant.keyspace().propose({ conditions: [], operations: [{ type: 'put', key, value, meta }] }));
}

async function read(response: Response): Promise<{ text: string; names: string[]; said: string }> {
  if (!response.ok) throw new Error(await response.text());
  const lines = await run(Array.fromAsync(verifiedLines(response.body!, initialReadState())));
  const origins = JSON.parse(response.headers.get(ORIGINS_HEADER)!) as ShardOrigin[];
  const names = lines.slice(1, -1).map((line) => JSON.parse(String(line)).object.metadata.name);
  return { text: lines.join(), names, said: origins.map(describeOrigin).join('\n') };
}

const from = (id: number, name = 'dev'): string => `/clusters/${name}/gunwale/replicas/${id}/snapshot`;
const LARGE = { data: { a: 'x'.repeat(600_000) } };

it('saves the tail of the log, with its keys and directory entry, when neither the cluster nor system has a quorum', async () => {
  const deployment = new ReplicatedDeployment();
  const tenant = await deployment.create('dev');
  await put(tenant, 'secrets', 'secret', { data: { password: 'c2FtcGxl' } });
  await put(tenant, 'configmaps', 'last');
  const writtenAt = Date.now();
  deployment.crash((id, shard) => id === (shard === 'system/main' ? 3 : 2));
  const survivor = deployment.shards.get(`${tenant.ref.uid}/main`)!.get(2)!;
  const stored = () => ['live', 'versions', 'log'].map((table) => survivor.column(`SELECT count(*) FROM ${table}`)[0]);
  const before = stored();
  expect(survivor.column('SELECT key FROM live').join()).not.toContain('last');

  const { text, names, said } = await read(await deployment.get(from(2)));
  expect(names).toEqual(['last', 'secret']);
  expect(text).toContain('c2FtcGxl');
  expect(said).toContain('later ones may be missing');
  expect(writtenAt - Date.parse(/up to (\S+)/.exec(said)![1]!)).toBeLessThan(1_000);
  expect(stored()).toEqual(before);
  expect((await read(await deployment.get(from(3, 'system')))).names).toEqual([]);
});

it('shows one revision of a live group, for longer than history is kept', async () => {
  const deployment = new ReplicatedDeployment();
  const tenant = await deployment.create('dev', { compactionIntervalSeconds: 5 });
  for (const name of 'abcde') await put(tenant, 'configmaps', name, LARGE);
  const response = await deployment.get(from(3));
  for (let second = 0; second < 25; second++) {
    await put(tenant, 'configmaps', second % 2 === 0 ? 'e' : 'f', { data: { a: 'changed' } });
    await run(sleep(1_000));
  }
  const { text, names, said } = await read(response);
  expect(names).toEqual([...'abcde']);
  expect(text.includes('changed')).toBe(false);
  expect(said).toContain('every acknowledged write');
});

it('refuses a wrong id without calling a new object, an unfinished restore, and any other token', async () => {
  const deployment = new ReplicatedDeployment();
  const tenant = await deployment.create('dev');
  await run(tenant.updateSettings((stored) => ({ ...stored, state: 'restoring' })));
  deployment.crash((id) => id === 1);
  const refusal = async (path: string, token?: string): Promise<string> => {
    const response = await deployment.get(path, token);
    return `${response.status} ${(await response.json<{ message: string }>()).message}`;
  };
  expect(await refusal(from(2))).toBe('400 replica 2 of cluster dev has no data; replicas with data: 1');
  expect(await refusal(from(900))).toBe('400 replica 900 of cluster dev is not a member; replicas with data: 1');
  expect(await refusal(from(1))).toContain('while it is restoring');
  expect(await refusal(from(1), 'other')).toMatch(/^401/);
  expect(await refusal(from(1, 'other'))).toMatch(/^404/);
  const objects = deployment.shards.get(`${tenant.ref.uid}/main`)!;
  expect(objects.has(900)).toBe(false);
  expect(objects.get(2)!.column('SELECT name FROM sqlite_master')).toEqual([]);
  expect(() => fromReplica(new Client({ server: 'https://test' }), 'dev', '')).toThrow('not a replica id');
});

it('takes a second shard from its own survivor, and says so if it has none', async () => {
  const shards = [{ name: 'volatile', resources: ['events', 'leases'], replicas: [1, 2, 3] }];
  const GUNWALE_CONFIG = JSON.stringify({ tenant: { uid: 'two', name: 'default', replicas: [1, 2, 3], shards } });
  const deployment = new ReplicatedDeployment({ GUNWALE_CONFIG });
  const tenant = deployment.isolate.open(deployment.isolate.defaultRuntime.ref);
  await put(tenant, 'configmaps', 'map');
  await put(tenant, 'events', 'event');
  deployment.crash((id, shard) => id === (shard === 'two/main' ? 1 : 2));
  const both = await read(await deployment.get('/gunwale/replicas/1/snapshot'));
  expect(both.names).toEqual(['map', 'event']);
  expect(both.said).toContain('Replica 2 of shard volatile');
  deployment.crash((id, shard) => id === 1 && shard === 'two/main');
  const main = await read(await deployment.get('/gunwale/replicas/1/snapshot'));
  expect(main.names).toEqual(['map']);
  expect(main.said).toContain('no replica of shard volatile has data');
});

it('continues a view after the replica has restarted, and after the quorum has returned', async () => {
  const shard = await RepairedShard.create();
  for (let i = 0; i < 3; i++) await run(shard.write());
  shard.restart();
  shard.setUnreachable(true, 1, 3);
  const reader = await run(ReplicaReader.open(shard.route(), 2));
  const keys = async (): Promise<string[]> => {
    const { records } = await run(reader.list({ prefix: '/registry/a/', limit: 0, consistency: { type: 'any' } }));
    return records.map(({ key }) => key);
  };
  const written = [...shard.written];
  expect([reader.view.unconfirmed === undefined, await keys()]).toEqual([false, written]);
  shard.restart();
  expect(await keys()).toEqual(written);
  shard.setUnreachable(false, 1, 3);
  await run(sleep(3_000));
  await run(shard.write());
  await run(sleep(5_000));
  expect(await keys()).toEqual(written);
});

it('keeps a confirmed view whole when the replica restarts with a stored state that lags it', async () => {
  const shard = await RepairedShard.create();
  for (let i = 0; i < 3; i++) await run(shard.write());
  const reader = await run(ReplicaReader.open(shard.route(), 2));
  expect(reader.view.unconfirmed).toBeUndefined();
  const written = [...shard.written];
  await run(shard.write());
  shard.restart();
  shard.setUnreachable(true, 1, 3);
  const { records } = await run(reader.list({ prefix: '/registry/a/', limit: 0, consistency: { type: 'any' } }));
  expect(records.map(({ key }) => key)).toEqual(written);
});
