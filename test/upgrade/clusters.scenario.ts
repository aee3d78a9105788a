import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type Api, type Tree, until } from '../e2e/api.ts';
import { readLiveFiles } from '../support/live-files.ts';
import { type StartedCluster, startLocalCluster } from '../support/local-cluster.ts';
import { RELEASE_0_1_0, releaseFolder } from '../support/release.ts';
import {
  ClusterApi,
  COLLECTIONS,
  CORE,
  command,
  crash,
  create,
  dump,
  listClusters,
  populate,
  replaceReplica,
  restorable,
  scheduledSnapshots,
  votersOf,
} from './support.ts';

/** Without control loops nothing changes an object between two dumps. */
const QUIET = ['--control-loops', 'none'];
const SECRET = 'cGxhaW50ZXh0LW9mLWEtc2VjcmV0';
const POPULATED = ['default', 'shop'];
const REPLACED = [
  ['system', 'main'],
  ['default', 'main'],
  ['default', 'volatile'],
  ['shop', 'main'],
] as const;

let server: StartedCluster;
const before: Record<string, Record<string, Tree>> = {};
const tokens: Record<string, string> = {};
/** Acknowledged just before the crash, when the Raft log may hold the only copy. */
const lastWrites: { name: string; path: string; objects: Tree[] }[] = POPULATED.flatMap((name) =>
  COLLECTIONS.map((path) => ({ name, path, objects: [] })),
);
let clusters: Tree[];

const fileOf = (name: string): string => join(server.folder, `${name}.kubeconfig`);
const apiOf = (name: string): Api => new ClusterApi(fileOf(name));

/** The operator's token, which the replica routes of every cluster accept. */
function operatorOf(name: string): Api {
  const file = fileOf(`operator-${name}`);
  writeFileSync(file, readFileSync(fileOf('system'), 'utf8').replace('/clusters/system', `/clusters/${name}`));
  return new ClusterApi(file);
}

const withoutLastWrites = (objects: Record<string, Tree>): Record<string, Tree> =>
  Object.fromEntries(Object.entries(objects).filter(([, object]) => !object.metadata.labels?.last));

async function restart(root?: string): Promise<void> {
  const { port } = server.run();
  await crash(server);
  server = await startLocalCluster([...QUIET, '--port', String(port)], server.folder, root);
}

beforeAll(async () => {
  const release = releaseFolder(RELEASE_0_1_0);
  server = await startLocalCluster([...QUIET, '--shards', '2'], undefined, release);
  const released = (...args: string[]): Promise<string> => command(server, args, release);
  await released('cluster', 'create', 'shop', ...QUIET);
  writeFileSync(fileOf('shop'), await released('cluster', 'kubeconfig', 'shop'));
  writeFileSync(fileOf('default'), readFileSync(server.run().kubeconfig));
  writeFileSync(fileOf('system'), readFileSync(join(server.folder, 'data/operator.kubeconfig')));
  for (const name of POPULATED) {
    tokens[name] = await populate(apiOf(name));
    await create(apiOf(name), `${CORE}/secrets`, { metadata: { name: 'hidden' }, data: { secret: SECRET } });
  }
  await released('cluster', 'encrypt', 'shop', '--rotate-key');
  for (const name of POPULATED) before[name] = await dump(apiOf(name));

  writeFileSync(join(server.folder, 'passphrase'), 'correct horse battery staple');
  await released('snapshot', 'save', 'default', 'plain.snapshot');
  await released('snapshot', 'save', 'shop', 'encrypted.snapshot', '--key-file=passphrase');
  await released('cluster', 'update', 'shop', '--snapshot-interval=1s');
  await until(async () => (await scheduledSnapshots(apiOf('system'), 'shop')).length > 0, 'a scheduled snapshot');
  await released('cluster', 'update', 'shop', '--snapshot-interval=24h');
  clusters = await listClusters(apiOf('system'));

  const replaceFirst = async ([name, shard]: readonly [string, string]): Promise<void> => {
    const api = name === 'default' ? apiOf(name) : operatorOf(name);
    for (const id of [1, 2, 3]) await replaceReplica(api, shard, id);
  };
  await Promise.all(REPLACED.filter(([name]) => name !== 'system').map(replaceFirst));
  await replaceFirst(['system', 'main']);
  for (const { name, path, objects } of lastWrites) {
    const api = apiOf(name);
    for (let i = 0; i < 10; i++)
      objects.push(await create(api, path, { metadata: { name: `last-${i}`, labels: { last: 'yes' } } }));
  }
  await restart();
});

afterAll(async () => {
  await server?.stop();
  server?.remove();
});

describe('a data folder in which release 0.1.0 replaced all first replicas, after SIGKILL', () => {
  test.each(POPULATED)('has every object of %s unchanged, read with the old kubeconfig', async (name) => {
    expect(Object.keys(before[name]!).length).toBeGreaterThan(150);
    expect(withoutLastWrites(await dump(apiOf(name)))).toEqual(before[name]);
  });

  test('has its Cluster objects, read with the old operator token', async () => {
    expect(clusters.map(({ name }) => name)).toEqual(['default', 'shop', 'system']);
    expect(await listClusters(apiOf('system'))).toEqual(clusters);
  });

  test.each(REPLACED)('serves %s/%s from the replacements', async (name, shard) => {
    const voters = await votersOf(name === 'default' ? apiOf(name) : operatorOf(name), shard);
    expect(voters).toEqual([4, 5, 6]);
  });

  test.each(lastWrites)(
    'has the last writes to $path of $name, and resumes a watch',
    async ({ name, path, objects }) => {
      const api = apiOf(name);
      const watch = await api.watch(`${path}?resourceVersion=${objects[0].metadata.resourceVersion}`);
      const added = await create(api, path, { metadata: { name: 'new', labels: { last: 'yes' } } });
      const events = await watch.count(objects.length);
      watch.cut();
      expect(events.map(({ object }) => object)).toEqual([...objects.slice(1), added]);
    },
  );

  test('accepts an old service account token with its old permissions', async () => {
    const headers = { Authorization: `Bearer ${tokens.shop}` };
    expect((await apiOf('shop').get(`${CORE}/configmaps`, { headers })).code).toBe(200);
    expect((await apiOf('shop').get(`${CORE}/secrets`, { headers })).code).toBe(403);
  });

  test('keeps Secrets encrypted', () => {
    const files = readLiveFiles(join(server.folder, 'data/api')).map(({ bytes }) => bytes);
    expect(files.some((bytes) => bytes.includes('/registry/secrets/kept/hidden'))).toBe(true);
    expect(files.some((bytes) => bytes.includes(SECRET) || bytes.includes(atob(SECRET)))).toBe(false);
  });

  test('opens in the release again', async () => {
    const path = `${CORE}/secrets`;
    const object = { metadata: { name: 'later', labels: { last: 'yes' } }, data: { secret: SECRET } };
    const written = await Promise.all(POPULATED.map((name) => create(apiOf(name), path, object)));
    // The release asks only the first replicas, and left those of `system` and `default` without a forwarding address.
    // Repeating a replacement writes it. So does a search, but the check at start-up may find the group first.
    for (const [name, shard] of REPLACED)
      await replaceReplica(name === 'default' ? apiOf(name) : operatorOf(name), shard, 3);
    await restart(releaseFolder(RELEASE_0_1_0));
    try {
      for (const [i, name] of POPULATED.entries())
        expect((await apiOf(name).get(`${path}/later`)).json).toEqual(written[i]);
      expect(await listClusters(apiOf('system'))).toEqual(clusters);
    } finally {
      await restart();
    }
  });
});

test('the upgraded Cluster resource has spec.kubeconfigSecret', async () => {
  await command(server, ['cluster', 'update', 'default', '--kubeconfig-secret=default']);
  const { data } = (await apiOf('system').get('/api/v1/namespaces/default/secrets/default-kubeconfig')).json;
  writeFileSync(fileOf('gitops'), atob(data.value));
  expect((await apiOf('gitops').get(`${CORE}/secrets/hidden`)).json.data).toEqual({ secret: SECRET });
});

describe('snapshots of release 0.1.0', () => {
  async function expectRestored(name: string, source: string): Promise<void> {
    expect(restorable(await dump(apiOf(name)))).toEqual(restorable(before[source]!));
  }

  test('a plain file replaces the objects of both shards', async () => {
    await command(server, ['snapshot', 'restore', 'default', 'plain.snapshot']);
    await expectRestored('default', 'default');
  });

  test('an encrypted file makes a new cluster', async () => {
    const flags = ['--from-snapshot=encrypted.snapshot', '--key-file=passphrase', ...QUIET];
    await command(server, ['cluster', 'create', 'copy', ...flags]);
    writeFileSync(fileOf('copy'), await command(server, ['cluster', 'kubeconfig', 'copy']));
    await expectRestored('copy', 'shop');
  });

  test('a scheduled one restores', async () => {
    const [oldest] = await scheduledSnapshots(apiOf('system'), 'shop');
    await command(server, ['snapshot', 'restore', 'shop', '--scheduled', oldest.name]);
    await expectRestored('shop', 'shop');
  });
});
