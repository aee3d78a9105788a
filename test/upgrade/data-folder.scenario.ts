import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { Api, type Tree, until } from '../e2e/api.ts';
import { kubectlIn } from '../e2e/cli/checkout.ts';
import { gunwale, outputOf } from '../e2e/cli/run.ts';
import { gizmosOf } from '../e2e/fixtures.ts';
import { findDataFolders } from '../support/data-folders.ts';
import { type StartedCluster, startLocalCluster } from '../support/local-cluster.ts';
import { FIRST_RELEASE, releaseFolder } from '../support/release.ts';
import { temporaryFolder } from '../support/temporary.ts';
import { COLLECTIONS, CORE, crash, create, dump, populate } from './support.ts';

describe.each(['1', '2'])('a data folder of the first release with %s shard(s), after SIGKILL', (shards) => {
  let cluster: StartedCluster;
  let api: Api;
  let kubeconfig: string;
  let token: string;
  let before: Record<string, Tree>;
  let recognized: string[];
  /** Writes acknowledged just before the crash, when the Raft log may hold the only copy. */
  const lastWrites = new Map<string, Tree[]>(COLLECTIONS.map((path) => [path, []]));

  function client(text: string): Api {
    const file = join(cluster.folder, 'saved.kubeconfig');
    writeFileSync(file, text, { mode: 0o600 });
    return new Api(file);
  }

  beforeAll(async () => {
    // Without control loops nothing changes an object between the two dumps.
    const flags = ['--control-loops', 'none'];
    cluster = await startLocalCluster([...flags, '--shards', shards], undefined, releaseFolder());
    const { port } = cluster.run();
    kubeconfig = readFileSync(cluster.run().kubeconfig, 'utf8');
    const old = client(kubeconfig);
    token = await populate(old);
    before = await dump(old);
    for (let i = 10; i < 40; i++) {
      const metadata = { name: `last-${i}`, labels: { last: 'yes' } };
      for (const [path, written] of lastWrites) written.push(await create(old, path, { metadata }));
    }
    await crash(cluster);
    recognized = findDataFolders(cluster.folder);
    cluster = await startLocalCluster([...flags, '--port', String(port)], cluster.folder);
    api = client(kubeconfig);
  });

  afterAll(async () => {
    await cluster?.stop();
    cluster?.remove();
  });

  test('has every object unchanged, read with the old kubeconfig', async () => {
    const after = Object.entries(await dump(api)).filter(([, object]) => !object.metadata.labels?.last);
    expect(after.length).toBeGreaterThan(150);
    expect(Object.fromEntries(after)).toEqual(before);
  });

  test.each(COLLECTIONS)('has the last writes to %s, and resumes a watch from before the crash', async (path) => {
    const written = lastWrites.get(path)!;
    for (const object of written) expect((await api.get(`${path}/${object.metadata.name}`)).json).toEqual(object);
    const watch = await api.watch(`${path}?resourceVersion=${written[0].metadata.resourceVersion}`);
    const added = await create(api, path, { metadata: { name: 'new', labels: { last: 'yes' } } });
    const events = await watch.count(written.length);
    watch.cut();
    expect(events.map(({ object }) => object)).toEqual([...written.slice(1), added]);
    expect(Number(added.metadata.resourceVersion)).toBeGreaterThan(Number(written.at(-1).metadata.resourceVersion));
  });

  test('accepts an old service account token with its old permissions', async () => {
    const withoutCertificate = client(stringify({ ...parse(kubeconfig), users: [{ user: {} }] }));
    const headers = { Authorization: `Bearer ${token}` };
    expect((await withoutCertificate.get(`${CORE}/configmaps`, { headers })).code).toBe(200);
    expect((await withoutCertificate.get(`${CORE}/secrets`, { headers })).code).toBe(403);
  });

  test('keeps allocated Service addresses', async () => {
    const spec = { clusterIP: '10.0.0.77', ports: [{ port: 80 }] };
    const { json } = await api.post(`${CORE}/services`, { metadata: { name: 'second' }, spec });
    expect(json.message).toContain('already allocated');
  });

  test('becomes cluster default, can be cloned, and still opens in the release', async () => {
    const { folder } = cluster;
    const cli = (...args: string[]): Promise<string> => outputOf(gunwale(['cluster', ...args, '--data=data'], folder));
    await cli('create', 'copy', '--from=default');
    expect(await cli('get', 'default')).toContain(` ${parse(kubeconfig).clusters[0].cluster.server}\n`);
    writeFileSync(join(folder, 'copy'), await cli('kubeconfig', 'copy'));
    expect(await kubectlIn(folder, 'copy', 'get', '-n=kept', 'secret/reader', 'lease/last-39', '-o=json')).toContain(
      'AP8A/w==',
    );
    const secret = await create(api, `/clusters/default${CORE}/secrets`, { metadata: { name: 'later' } });
    await cluster.stop();
    cluster = await startLocalCluster([], folder, releaseFolder());
    expect((await new Api(cluster.run().kubeconfig).get(`${CORE}/secrets/later`)).json).toEqual(secret);
  });

  test('is recognized by the static checks', () => {
    expect(recognized).toEqual([join(cluster.folder, 'data')]);
  });

  test('lets the control loops delete an old namespace', async () => {
    await cluster.stop();
    cluster = await startLocalCluster([], cluster.folder);
    api = new Api(cluster.run().kubeconfig);
    await api.delete(CORE);
    await until(async () => (await api.get(CORE)).code === 404, 'the namespace to be deleted');
    for (const path of [...COLLECTIONS, gizmosOf('kept')]) expect((await api.get(path)).json.items).toEqual([]);
  });
});

test('a clone without the release commit gets an error that says what to do', () => {
  const cwd = temporaryFolder();
  execFileSync('git', ['init', '--quiet'], { cwd });
  expect(() => releaseFolder(FIRST_RELEASE, cwd)).toThrow('git fetch --unshallow');
});
