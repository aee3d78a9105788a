/** The life of a cluster under `npm start`, with the real CLI and kubectl. The tests build on each other. */
import { randomBytes } from 'node:crypto';
import { globSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { Client } from '../../src/cli/shared/client.ts';
import { findTarget } from '../../src/cli/shared/target.ts';
import { type StartedCluster, startLocalCluster } from '../support/local-cluster.ts';
import { kubectlIn } from './cli/checkout.ts';
import { gunwale, launch, outputOf } from './cli/run.ts';

const OPERATOR = 'data/operator.kubeconfig';
const SECRET = randomBytes(24).toString('hex');
let server: StartedCluster;

const cli = (line: string, kubeconfig = OPERATOR): Promise<string> =>
  outputOf(gunwale(line.split(' '), server.folder, { GUNWALE_KUBECONFIG: kubeconfig }));
const kubectl = (kubeconfig: string, line: string): Promise<string> =>
  kubectlIn(server.folder, kubeconfig, ...line.split(' '));
const save = (name: string, content: string | Buffer): void => writeFileSync(join(server.folder, name), content);
const databases = (): string[] =>
  globSync('data/**/*.sqlite{,-wal}', { cwd: server.folder }).map((file) => join(server.folder, file));

beforeAll(async () => {
  server = await startLocalCluster(['--processes', '3', '--shards', '2']);
});

afterAll(async () => {
  await server.stop();
  server.remove();
});

test('a new cluster has its own settings and objects, and is listed', async () => {
  expect(await cli('cluster create a --ttl 2h --service-cluster-ip-range 10.9.0.0/24')).toContain('/clusters/a');
  save('a', await cli('cluster kubeconfig a'));
  await kubectl('a', `create secret generic only-in-a --from-literal=key=${SECRET}`);
  expect(await kubectl('a', 'get service kubernetes')).toContain('10.9.0.1');
  expect(await kubectl('data/kubeconfig', 'get secrets -o name')).toBe('');
  expect(await cli('cluster list')).toMatch(/^a +True +Ready +\w+ +in 1\d\dm .*\ndefault /m);
  await expect(cli('cluster create a')).rejects.toThrow('already exists');
  const unread = gunwale(['cluster', 'list', '--data=data'], server.folder);
  unread.child.stdout!.destroy();
  expect((await unread.ended).code).toBe(0);
});

test('Secrets are encrypted on disk, in default too', async () => {
  await kubectl('data/kubeconfig', `create secret generic only-in-default --from-literal=key=${SECRET}`);
  // A hibernating object removes its WAL file, so a scan may need repeating.
  const found = (text: string): boolean => databases().some((file) => readFileSync(file).includes(text));
  await expect
    .poll(() => ['only-in-a', 'only-in-default', SECRET, btoa(SECRET)].map(found), { timeout: 30_000 })
    .toEqual([true, true, false, false]);
});

test('NAME.localhost serves it with a valid certificate', async () => {
  const { connection } = findTarget({ kubeconfig: join(server.folder, 'a') });
  const client = new Client({ ...connection, server: server.run().url, serverName: 'a.localhost' });
  const { body } = await client.transfer('GET', '/api/v1/secrets?watch=true', { headers: { host: 'a.localhost' } });
  expect(String(await body.take(1).toArray())).toContain('only-in-a');
});

test('an update is in force when the command returns, and the doctor passes', async () => {
  save('tokens.csv', 'a-static-token,zoe,1\n');
  expect(await cli('cluster update a --token-auth-file tokens.csv --no-ttl')).toContain('updated');
  expect(await kubectl('a', 'auth whoami --token=a-static-token')).toContain('zoe');
  const details = await cli('cluster get a');
  expect(details).toMatch(/^Settings: +serviceClusterIPRange, staticTokens$/m);
  expect(details).not.toMatch(/Expires|a-static-token/);
  expect(await cli('doctor --cluster a --timeout 1m')).toMatch(/^ok +replica locations/m);
});

test('a clone and a cluster from a snapshot have the objects', async () => {
  await cli('snapshot save a a.snapshot');
  for (const [name, source] of Object.entries({ b: '--from a', c: '--from-snapshot a.snapshot' })) {
    await cli(`cluster create ${name} ${source}`);
    save(name, await cli(`cluster kubeconfig ${name}`));
    expect(await kubectl(name, 'get secret only-in-a -o jsonpath={.data.key}')).toBe(btoa(SECRET));
  }
});

test('a scheduled snapshot is a file in the data folder, and restores', async () => {
  await cli('cluster update b --snapshot-interval 1h');
  const [{ name, key }] = JSON.parse(await cli('snapshot list b -o json')).items;
  expect(statSync(join(server.folder, 'data/snapshots', key)).mode & 0o777).toBe(0o600);
  await kubectl('b', 'delete secret only-in-a');
  await cli(`snapshot restore b --scheduled ${name}`);
  expect(await kubectl('b', 'get secrets')).toContain('only-in-a');
});

test('an identity that may only create manages its own cluster and no other', async () => {
  await kubectl(OPERATOR, 'create clusterrole ci --verb=create --resource=clusters.tenancy.gunwale.dev');
  await kubectl(OPERATOR, 'create clusterrolebinding ci --clusterrole=ci --user=ci');
  save('ci', await cli('cluster kubeconfig system --user ci'));
  await cli('cluster create mine', 'ci');
  expect((await cli('cluster list', 'ci')).match(/^\S+/gm)).toEqual(['NAME', 'mine']);
  await expect(cli('cluster delete a', 'ci')).rejects.toThrow(/40[34]/);
  expect(await cli('cluster delete mine', 'ci')).toContain('is deleted');
});

test('the root key rotates without ending a watch, and the old operator token ends', async () => {
  save('old', readFileSync(join(server.folder, OPERATOR)));
  const watch = launch([process.env.KUBECTL ?? 'kubectl', '--kubeconfig=b', 'get', 'secrets', '-w'], server.folder);
  onTestFinished(async () => void (await watch.stop()));
  await watch.printed('only-in-a');
  await cli('root-key rotate --data data');
  await kubectl('b', 'create secret generic after-rotation');
  await watch.printed('after-rotation');
  await expect(cli('cluster list', 'old')).rejects.toThrow(/401|Unauthorized/);
  await cli('cluster create d --from b');
  const [{ name }] = JSON.parse(await cli('snapshot list b -o json')).items;
  await cli(`snapshot restore b --scheduled ${name}`);
});

test('clusters survive a restart', async () => {
  const { port } = server.run();
  await server.stop();
  await expect(cli('cluster list --data data')).rejects.toThrow('No cluster runs');
  server = await startLocalCluster(['--port', String(port)], server.folder);
  expect(await kubectl('b', 'get secrets')).toContain('only-in-a');
  save('d', await cli('cluster kubeconfig d'));
  expect(await kubectl('d', 'get secrets')).toContain('after-rotation');
});

test('deletion ends watches and returns the disk space', async () => {
  const diskBytes = (): number =>
    databases().reduce((sum, file) => sum + (statSync(file, { throwIfNoEntry: false })?.size ?? 0), 0);
  save('large', randomBytes(1e6));
  await kubectl('a', 'create configmap large --from-file=large');
  const watch = launch([process.env.KUBECTL ?? 'kubectl', '--kubeconfig=a', 'get', 'secrets', '-w'], server.folder);
  onTestFinished(async () => void (await watch.stop()));
  await watch.printed('only-in-a');
  const before = diskBytes();
  await cli('cluster delete a');
  await watch.ended;
  expect(before - diskBytes()).toBeGreaterThan(3e6);
  await expect(kubectl('a', 'get secrets')).rejects.toThrow('"a" not found');
  expect(await cli('cluster delete a --ignore-not-found')).toBe('');
});
