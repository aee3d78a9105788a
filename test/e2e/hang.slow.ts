/** A server that, in a copy of the checkout, computes without end on two inputs. The copy's watchdog is quicker, too. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { Client } from '../../src/cli/shared/client.ts';
import { connectionOf } from '../../src/local/kubeconfig/webhook.ts';
import { editedCheckout } from '../faults/edits/index.ts';
import { buildCommand, gunwale } from '../support/agents.ts';
import { type StartedCluster, startLocalCluster } from '../support/local-cluster.ts';

const MAPS = '/api/v1/namespaces/default/configmaps';
const POLL = { timeout: 30_000, interval: 100 };

const root = editedCheckout('hang');
const deployment = { operatorKubeconfig: join(root, 'data/operator.kubeconfig') };
let server: StartedCluster;
let clients: Record<'a' | 'b', Client>;

async function created(name: string): Promise<Client> {
  await gunwale(deployment, 'cluster', 'create', name);
  writeFileSync(join(root, name), (await gunwale(deployment, 'cluster', 'kubeconfig', name)).stdout);
  return new Client(connectionOf('kubeconfig', join(root, name)));
}

beforeAll(async () => {
  buildCommand();
  server = await startLocalCluster([], root, root);
  clients = { a: await created('a'), b: await created('b') };
});
afterAll(async () => {
  await server?.stop();
  rmSync(root, { recursive: true, force: true });
});

const blamed = (): string[] =>
  [...server.output().matchAll(/It was running cluster "(\w+)"/g)].map(([, name]) => name!);
const answers = (client: Client): Promise<string> => client.text('GET', MAPS).catch(String);

async function restart(flags: string[]): Promise<void> {
  const { port } = server.run();
  await server.stop();
  server = await startLocalCluster(['--port', String(port), ...flags], root, root);
}

/** Keeps cluster b busy, so that it is not enough to name the last request. */
async function withTraffic(work: () => Promise<unknown>): Promise<void> {
  let isDone = false;
  const traffic = Array.from({ length: 4 }, async () => {
    while (!isDone) await clients.b.text('GET', `${MAPS}/kube-root-ca.crt`).catch(() => undefined);
  });
  await work().finally(() => (isDone = true));
  await Promise.all(traffic);
}

test.each([
  ['a small request', 1, []],
  ['a large request', 500_000, []],
  ["a request in its cluster's isolate", 500_000, ['--isolate-clusters']],
])('%s that hangs is named, and the server returns', async (_, size, flags) => {
  if (flags.length > 0) {
    await restart(flags);
    onTestFinished(() => restart([]), 60_000);
  }
  const before = blamed();
  const body = { metadata: { name: 'x' }, data: { text: `${'x'.repeat(size)}hang-request` } };
  await withTraffic(() => expect(clients.a.json('POST', MAPS, body)).rejects.toThrow());
  await expect.poll(blamed, POLL).toEqual([...before, 'a']);
  expect(server.output()).toContain('start the server with --suspend a');
  await expect.poll(() => answers(clients.a), POLL).toContain('ConfigMapList');
  expect(readFileSync(join(root, 'data/run/api.log.1'), 'utf8')).not.toContain('running-');
});

test('a control loop that hangs is named, SIGTERM ends the server, and --suspend keeps the loop from running', async () => {
  const { port } = server.run();
  const before = blamed();
  await withTraffic(async () => {
    await clients.a.json('POST', '/api/v1/namespaces', { metadata: { name: 'hang-loop' } }).catch(() => undefined);
    await expect.poll(blamed, POLL).toEqual([...before, 'a']);
  });
  await expect.poll(() => answers(clients.b), POLL).toContain('ConfigMapList');
  // A stopped process uses no CPU time, so only the shutdown itself can give up on it.
  process.kill(server.run().processes.api!, 'SIGSTOP');
  expect(await server.stop()).toBe(0);
  expect(server.output()).toContain('the shutdown does not wait');

  await expect(startLocalCluster(['--suspend', 'typo'], root, root)).rejects.toThrow('"typo" not found');
  server = await startLocalCluster(['--port', String(port), '--suspend', 'a', '--suspend=default'], root, root);
  expect(await answers(clients.a)).toContain('cluster "a" is suspended');
  await expect
    .poll(async () => (await gunwale(deployment, 'cluster', 'get', 'a', '-o', 'json')).stdout, POLL)
    .toContain('"Suspended"');
  expect(await server.stop()).toBe(0);
  expect(blamed()).toEqual([]);

  server = await startLocalCluster(['--port', String(port)], root, root);
  expect(server.output()).toContain('Cluster default is suspended');
  expect(await answers(clients.a)).toContain('cluster "a" is suspended');
  expect(await answers(clients.b)).toContain('ConfigMapList');
  expect(await gunwale(deployment, 'cluster', 'resume', 'default')).toMatchObject({ code: 0 });
  expect(await answers(new Client(connectionOf('kubeconfig', server.run().kubeconfig)))).toContain('ConfigMapList');
  expect(await gunwale(deployment, 'cluster', 'delete', 'a')).toMatchObject({ code: 0 });
  expect(blamed()).toEqual([]);
});
