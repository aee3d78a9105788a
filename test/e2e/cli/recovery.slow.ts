/** Causes each disaster of docs/operations.md#recovery on a local server, and runs the commands of its runbook. */

import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { CLUSTERS_PATH } from '../../../src/apiserver/tenants/cluster-resource.ts';
import { Client } from '../../../src/cli/shared/client.ts';
import { retry } from '../../../src/cli/shared/retry.ts';
import { readRecord } from '../../../src/local/data/data-folder.ts';
import { objectFile, REPLICA_NAMESPACE_KEY } from '../../../src/local/data/object-files.ts';
import { connectionOf } from '../../../src/local/kubeconfig/webhook.ts';
import { WorkerClient } from '../../../src/local/process/worker-client.ts';
import { projectFile } from '../../../src/local/project.ts';
import { runningEndpoint } from '../../../src/local/transport/open.ts';
import { replicaName } from '../../../src/protocol/groups/address.ts';
import { tenantUidOf } from '../../../src/protocol/groups/placement.ts';
import type { RunFile } from '../../support/local-cluster.ts';
import { freePort } from '../../support/ports.ts';
import { gunwale, launch, outputOf, type Running } from './run.ts';

interface Metadata {
  metadata: { uid: string; resourceVersion: string };
}

const MAPS = '/api/v1/namespaces/default/configmaps';
const DISKS = ['replica-1', 'replica-2', 'replica-3'];

const recovery = readFileSync(projectFile('docs/operations.md'), 'utf8')
  .split(/^## /m)
  .find((section) => section.startsWith('Recovery\n'))!;

/** The command lines of each subsection that has some, by heading. */
const runbooks = new Map(
  recovery
    .split(/^#+ /m)
    .map((section) => {
      const blocks = section.split('```').filter((block) => block.startsWith('sh\n'));
      return [section.split('\n')[0]!, blocks.flatMap((block) => block.trim().split('\n').slice(1))] as const;
    })
    .filter(([, lines]) => lines.length > 0),
);
const unused = new Set(runbooks.keys());

const folder = mkdtempSync(join(tmpdir(), 'gunwale-'));
const path = (...parts: string[]): string => join(folder, ...parts);
const servers: Running[] = [];
let data = '.gunwale';
let port: number;
const uids: Record<string, string> = { system: 'system' };

const shell = (line: string): Promise<string> =>
  outputOf(launch(['sh', '-c', line], folder, { PATH: [path('bin'), process.env.PATH].join(delimiter) }));

async function start(args: string[]): Promise<void> {
  const server = gunwale([...args, '--port', String(args.includes('--port') ? 0 : port)], folder);
  servers.push(server);
  await server.printed('Ready after');
}

/** A reader answers the question of `recover`, and puts another cluster's name in place of `dev`. */
async function follow(heading: string, cluster = 'dev', afterStart?: () => Promise<void>): Promise<void> {
  unused.delete(heading);
  for (const line of runbooks.get(heading)!) {
    if (line.startsWith('gunwale start')) await start(line.split(' ').slice(1)).then(afterStart);
    else await shell(line.replaceAll('dev', cluster).replace(' recover ', ' recover --yes '));
  }
}

const client = (kubeconfig: string): Client => new Client(connectionOf('kubeconfig', path(kubeconfig)));

/** With the kubeconfigs from before all disasters. */
const api = (cluster: string): Client => client(`old-${cluster}.kubeconfig`);

const put = (cluster: string, name: string): Promise<Metadata> =>
  api(cluster).json('POST', MAPS, { metadata: { name } });

const get = (cluster: string, name: string): Promise<Metadata> => api(cluster).json('GET', `${MAPS}/${name}`);

const filesOf = (cluster: string, id: number): string[] =>
  DISKS.map((disk) =>
    objectFile(path(data, disk), REPLICA_NAMESPACE_KEY, replicaName(uids[cluster]!, 'main', id)),
  ).filter(existsSync);

const removeDatabase = (file: string): void => {
  for (const suffix of ['', '-wal', '-shm']) rmSync(file + suffix, { force: true });
};

/** The replicas' processes crash, and start again on what is left. The API process keeps its caches. */
async function damage(disks: string[], change: () => void): Promise<void> {
  const run = (): RunFile => JSON.parse(readFileSync(path(data, 'run.json'), 'utf8'));
  const before = run().processes;
  for (const disk of disks) process.kill(before[disk]!, 'SIGSTOP');
  change();
  for (const disk of disks) process.kill(before[disk]!, 'SIGKILL');
  await retry(30_000, async () => {
    for (const disk of disks) {
      expect(run().processes[disk] ?? before[disk]).not.toBe(before[disk]);
      expect(await new WorkerClient(runningEndpoint(run().sockets, disk), 'cf').responds()).toBe(true);
    }
  });
}

beforeAll(async () => {
  mkdirSync(path('bin'));
  symlinkSync(projectFile('src/cli/gunwale.mjs'), path('bin/gunwale'));
  port = await freePort();
  await start(['start', '--processes', '3']);
  await shell('gunwale cluster create dev && gunwale cluster kubeconfig dev > old-dev.kubeconfig');
  copyFileSync(path(data, 'kubeconfig'), path('old-default.kubeconfig'));
  copyFileSync(path(data, 'operator.kubeconfig'), path('old-system.kubeconfig'));
  copyFileSync(path(data, 'root.key'), path('root.key'));
  uids.default = readRecord(path(data, 'cluster.json')).tenant.uid;
  uids.dev = tenantUidOf((await api('system').json<Metadata>('GET', `${CLUSTERS_PATH}/dev`)).metadata.uid);
  for (const cluster of Object.keys(uids)) await put(cluster, 'first');
});

afterAll(async () => {
  await Promise.all(servers.map((server) => server.stop()));
  rmSync(folder, { recursive: true, force: true });
});

test('a backup', async () => {
  await follow('Back up a deployment');
  expect(statSync(path('gunwale.backup')).mode & 0o777).toBe(0o600);
});

test('a corrupt replica', async () => {
  const [file] = filesOf('dev', 2);
  await damage(['replica-2'], () => {
    removeDatabase(file!);
    writeFileSync(file!, 'garbage'.repeat(1000));
  });
  await follow('One replica is lost');
  const { members } = await api('system')
    .at(api('dev').target.server)
    .json<{ members: { voters: number[] } }>('GET', '/gunwale/shards/main/replicas');
  expect([members.voters.length, members.voters.includes(2)]).toEqual([3, false]);
  await get('dev', 'first');
});

test('a lost quorum in every cluster', async () => {
  const last = await Promise.all(Object.keys(uids).map((cluster) => put(cluster, 'second')));
  const disks = DISKS.slice(1);
  await damage(disks, () => {
    for (const disk of disks) rmSync(path(data, disk, REPLICA_NAMESPACE_KEY), { recursive: true });
  });
  // `system` last, to show that the others do not need it.
  for (const cluster of ['dev', 'default']) await follow('A quorum is lost', cluster);
  await expect(shell('gunwale backup save other.backup')).rejects.toThrow(
    /Saved 2 clusters.*\n.*\nCluster system could/,
  );
  await follow('A quorum is lost', 'system');
  for (const [index, cluster] of Object.keys(uids).entries()) {
    await get(cluster, 'first');
    const { resourceVersion } = (await put(cluster, 'third')).metadata;
    expect(Number(resourceVersion)).toBeGreaterThan(Number(last[index]!.metadata.resourceVersion) + 1_000_000);
  }
});

test('the loss of all replicas of a cluster', async () => {
  const ids = Array.from({ length: 12 }, (_, index) => index + 1);
  const members = await api('system')
    .at(api('dev').target.server)
    .json<{ members: { voters: number[] } }>('GET', '/gunwale/shards/main/replicas');
  // The tombstones of `dev` survive, and lead to the empty replicas.
  const lost = [...members.members.voters.map((id) => filesOf('dev', id)), ...ids.map((id) => filesOf('default', id))];
  await damage(DISKS, () => lost.flat().forEach(removeDatabase));
  await expect(get('dev', 'first')).rejects.toThrow('no replica has its data');
  await expect(shell('gunwale backup save gunwale.backup')).rejects.toThrow(
    /gunwale.backup.incomplete[\s\S]*Cluster dev could not/,
  );
  await damage(DISKS, () => ids.flatMap((id) => filesOf('system', id)).forEach(removeDatabase));
  for (const cluster of ['system', 'default', 'dev']) {
    await follow('All replicas of a cluster are lost', cluster);
    await get(cluster, 'first');
    await expect(get(cluster, 'third')).rejects.toThrow('404');
    await put(cluster, 'fourth');
  }
});

test('objects that were deleted by mistake', async () => {
  await api('dev').json('DELETE', `${MAPS}/first`);
  await follow('Objects were deleted by mistake');
  await get('dev', 'first');
  expect(readFileSync(path('dev.snapshot'), 'utf8')).toContain('"name":"first"');
});

test('a lost deployment', async () => {
  const account = await api('default').json<{ status: { token: string } }>(
    'POST',
    '/api/v1/namespaces/default/serviceaccounts/default/token',
    { spec: {} },
  );
  await shell('gunwale cluster suspend rescue');
  await follow('Back up a deployment');
  const last = await put('dev', 'fifth');
  await servers.pop()!.stop();
  rmSync(path(data), { recursive: true });
  await follow('The deployment is lost', 'dev', () =>
    expect(get('default', 'first')).rejects.toThrow('no replica has its data'),
  );
  data = 'rebuilt';
  for (const cluster of Object.keys(uids)) {
    const { resourceVersion } = (await get(cluster, 'first')).metadata;
    expect(Number(resourceVersion)).toBeGreaterThan(Number(last.metadata.resourceVersion));
  }
  await api('default')
    .withCredentials({ authorization: `Bearer ${account.status.token}` })
    .json('GET', '/api');
  await retry(30_000, async () =>
    expect(await shell('gunwale cluster list --data rebuilt')).toMatch(
      /^default +True +Ready.*\ndev +True +Ready.*\nrescue +True +Suspended.*\nsystem +True +Ready/m,
    ),
  );
});

test('a lost root key', async () => {
  symlinkSync(path(data), path('.gunwale'));
  for (const file of [path('root.key'), path(data, 'root.key')]) rmSync(file);
  await follow('The root key is lost');
  for (const kubeconfig of ['dev.kubeconfig', 'fresh/kubeconfig']) {
    const { uid } = (await client(kubeconfig).json<Metadata>('GET', `${MAPS}/first`)).metadata;
    expect(uid).toBe((await get(kubeconfig.startsWith('dev') ? 'dev' : 'default', 'first')).metadata.uid);
  }
});

test('every runbook was followed', () => {
  expect([...unused]).toEqual([]);
});
