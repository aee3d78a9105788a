/** A node that joined a release, and that release's link to a private Ingress on it. The agent is never updated. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { mockServer, register, startAgent, type TestAgent, throughAgent } from '../support/agents.ts';
import { backend, type Client, createIngress, INGRESSES, startPod, Visitor } from '../support/ingress.ts';
import { type StartedCluster, startLocalCluster } from '../support/local-cluster.ts';
import { RELEASE_0_3_0, RELEASE_0_4_0, releaseFolder } from '../support/release.ts';
import { ClusterApi, clientOf, command, crash } from './support.ts';

const poll = <T>(read: () => Promise<T>) => expect.poll(read, { timeout: 90_000, interval: 250 });

describe.each([
  ['0.3.0', RELEASE_0_3_0],
  ['0.4.0', RELEASE_0_4_0],
])('release %s', (_, commit) => {
  const release = releaseFolder(commit);
  const resources = new AsyncDisposableStack();
  let server: StartedCluster;
  let folder: string;
  let port: string;
  let agent: TestAgent;
  let visitor: Visitor;
  let link: string;

  const fileOf = (name: string): string => join(folder, name);
  const team = (): Client => clientOf(new ClusterApi(fileOf('team.kubeconfig')));

  beforeAll(async () => {
    server = await startLocalCluster([], undefined, release);
    [folder, port] = [server.folder, String(server.run().port)];
    const released = (line: string): Promise<string> => command(server, line.split(' '), release);
    visitor = new Visitor(readFileSync(fileOf('data/pki/ca.crt'), 'utf8'));
    await released('cluster create team --ingress=private --shard=leases');
    writeFileSync(fileOf('team.kubeconfig'), await released('cluster kubeconfig team'));
    const joining = (await released('node token team --node=one')).trim().split(' ').slice(1);
    agent = await startAgent(resources, joining, undefined, release);
    const ca = readFileSync(join(agent.dir, 'ca.crt'));
    const kubelet = await mockServer(resources, { ca }, (_, response) => response.end('a line'));
    await register(team(), agent, 'one', kubelet.port);
    await startPod(resources, team(), { name: 'web', node: 'one' });
    await createIngress(team(), 'web', { defaultBackend: backend('web') });
    link = /https:\S+/.exec(await released('cluster link team web'))![0];
    await released('snapshot save team team.snapshot');
    await released('backup save all.backup');
  }, 300_000);

  afterAll(async () => {
    await resources.disposeAsync();
    await server?.stop();
    if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
  });

  async function expectServed(): Promise<void> {
    const [url = '', token] = link.split('?');
    await poll(() => visitor.page(url, { headers: { cookie: `__Host-${token}` } })).toMatch(/^200 \{"pod":"web"/);
    expect(await visitor.page(url)).toMatch(/^403 This application is private/);
    const api = new ClusterApi(fileOf('team.kubeconfig'));
    await poll(async () => (await api.get('/api/v1/namespaces/default/pods/one/log')).text).toBe('a line');
    expect((await throughAgent(agent, '/api/v1/nodes/one', { token: agent.token() })).status).toBe(200);
  }

  test('they work in the data folder, after SIGKILL', async () => {
    await crash(server);
    server = await startLocalCluster(['--port', port], folder);
    await expectServed();
  });

  test("they work after the release's snapshot has brought back the Node and the Ingress", async () => {
    for (const path of ['/api/v1/nodes/one', `${INGRESSES}/web`]) await team().json(path, { method: 'DELETE' });
    await command(server, ['snapshot', 'restore', 'team', 'team.snapshot']);
    await expectServed();
  });

  test('they work after a rollback', async () => {
    await server.stop();
    server = await startLocalCluster(['--port', port], folder, release);
    await expectServed();
  });

  test("they work in a deployment that is rebuilt from the release's backup", async () => {
    await server.stop();
    const rebuilt = fileOf('rebuilt');
    mkdirSync(rebuilt);
    await command({ folder: rebuilt }, [
      'backup',
      'prepare',
      fileOf('all.backup'),
      `--key-file=${fileOf('data/root.key')}`,
    ]);
    server = await startLocalCluster(['--port', port], rebuilt);
    await command(server, ['backup', 'restore', fileOf('all.backup')]);
    await expectServed();
  });
});
