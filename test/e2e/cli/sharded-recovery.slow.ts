/** Backups with two shards and an isolate per cluster, rebuilt in a deployment that already serves, as after a deploy. */

import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { Overview } from '../../../src/apiserver/tenants/overview.ts';
import { Client } from '../../../src/cli/shared/client.ts';
import { readRecord } from '../../../src/local/data/data-folder.ts';
import { objectFile, REPLICA_NAMESPACE_KEY } from '../../../src/local/data/object-files.ts';
import { connectionOf } from '../../../src/local/kubeconfig/webhook.ts';
import { replicaName } from '../../../src/protocol/groups/address.ts';
import { freePort } from '../../support/ports.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { gunwale, outputOf, type Running } from './run.ts';

const MAPS = '/api/v1/namespaces/default/configmaps';
const LEASES = '/apis/coordination.k8s.io/v1/namespaces/default/leases';

test('a rebuild, and the loss of the second shard', async () => {
  const folder = temporaryFolder();
  const port = await freePort();
  const run = (line: string): Promise<string> => outputOf(gunwale(line.split(' '), folder));
  const start = async (flags: string): Promise<Running> => {
    const server = gunwale(`start --isolate-clusters --simulated-nodes 1 --port ${port} ${flags}`.split(' '), folder);
    onTestFinished(async () => void (await server.stop()));
    await server.printed('Ready after');
    return server;
  };
  const issue = async (name: string): Promise<Client> => {
    writeFileSync(join(folder, name), await run(`cluster kubeconfig ${name}`));
    return new Client(connectionOf('kubeconfig', join(folder, name)));
  };
  const first = await start('--shards 2');
  await run('cluster create dev --shard events');
  expect(await run('doctor --cluster dev --timeout 1m')).toMatch(/^ok +replica locations.*checked too: events$/m);
  await run('cluster update dev --replicas 1');
  const [main, dev] = await Promise.all([issue('default'), issue('dev')]);
  for (const client of [main, dev])
    for (const path of [MAPS, LEASES]) await client.json('POST', path, { metadata: { name: 'saved' } });
  await run('backup save all.backup');
  await first.stop();

  await run('backup prepare all.backup --key-file .gunwale/root.key --data new');
  const recordFile = join(folder, 'new/cluster.json');
  writeFileSync(recordFile, JSON.stringify({ ...JSON.parse(readFileSync(recordFile, 'utf8')), created: [] }));
  const second = await start('--data new');
  expect(await run('cluster list --data new')).not.toContain('dev');
  await run('backup restore all.backup --data new');
  for (const client of [main, dev]) for (const path of [MAPS, LEASES]) await client.json('GET', `${path}/saved`);
  await run('cluster update dev --replicas 3 --data new');
  await main.json('POST', MAPS, { metadata: { name: 'later' } });
  await second.stop();

  const { uid } = readRecord(recordFile).tenant;
  for (const id of [1, 2, 3])
    for (const suffix of ['', '-wal', '-shm']) {
      const file = objectFile(join(folder, 'new/api'), REPLICA_NAMESPACE_KEY, replicaName(uid, 'volatile', id));
      rmSync(file + suffix, { force: suffix !== '' });
    }
  await start('--data new');
  await expect(run('backup restore all.backup --cluster default --data new')).rejects.toThrow('only its events');
  await run('snapshot save default main.snapshot --from-replica 1 --data new');
  await run('backup restore main.snapshot --cluster default --data new');
  await main.json('GET', `${MAPS}/later`);
  await main.json('POST', LEASES, { metadata: { name: 'saved' } });
});

test.each(['--shard events,leases', '--shards 2'])(
  'the shards of a folder made with %s can change',
  async (flag) => {
    const folder = temporaryFolder();
    const run = (line: string): Promise<string> => outputOf(gunwale(line.split(' '), folder));
    const serve = async (flags: string, work: (client: Client) => Promise<unknown>): Promise<void> => {
      const server = gunwale(`start --port 0 ${flags}`.trim().split(' '), folder);
      onTestFinished(async () => void (await server.stop()));
      await server.printed('Ready after');
      await work(new Client(connectionOf('kubeconfig', join(folder, '.gunwale/kubeconfig'))));
      await server.stop();
    };
    const shardsOf = async (client: Client) =>
      (await client.json<Overview>('GET', '/gunwale/overview')).groups.map(({ shard }) => shard);
    await serve(flag, async (client) => {
      expect(await shardsOf(client)).toContain(flag === '--shards 2' ? 'volatile' : 'leases');
      await client.json('POST', LEASES, { metadata: { name: 'kept' } });
      for (const line of ['suspend default', 'update default --shard events', 'resume default'])
        await run(`cluster ${line}`);
    });
    await serve('', async (client) => {
      expect(await shardsOf(client)).toEqual(['main', 'events']);
      expect(await client.json('GET', LEASES)).toMatchObject({ items: [{ metadata: { name: 'kept' } }] });
    });
  },
  120_000,
);
