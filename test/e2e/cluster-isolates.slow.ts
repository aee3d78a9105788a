/** `gunwale start --isolate-clusters`. The planted faults are in test/edge/cluster-isolates.feature.slow.ts. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { Client } from '../../src/cli/shared/client.ts';
import { connectionOf } from '../../src/local/kubeconfig/webhook.ts';
import { gunwale } from '../support/agents.ts';
import { type StartedCluster, startLocalCluster } from '../support/local-cluster.ts';

const SECRETS = '/api/v1/namespaces/default/secrets';
const POLL = { timeout: 30_000, interval: 100 };
const folder = mkdtempSync(join(tmpdir(), 'gunwale-isolates-'));
const deployment = { operatorKubeconfig: join(folder, 'data/operator.kubeconfig') };
let server: StartedCluster;

afterAll(async () => {
  await server?.stop();
  rmSync(folder, { recursive: true, force: true });
});

/** `default` by its client certificate, and a further cluster by a token. */
async function clients(): Promise<Client[]> {
  writeFileSync(join(folder, 'team'), (await gunwale(deployment, 'cluster', 'kubeconfig', 'team')).stdout);
  return [server.run().kubeconfig, join(folder, 'team')].map((file) => new Client(connectionOf('kubeconfig', file)));
}

const write = (client: Client, name: string) =>
  client.json('POST', SECRETS, { metadata: { name }, stringData: { name } });

test('serves clusters with replicas in another process, through a root key rotation', async () => {
  server = await startLocalCluster(['--isolate-clusters', '--processes=2'], folder);
  expect(readFileSync(join(folder, 'data/run/api.capnp'), 'utf8')).toContain('workerLoader');
  await gunwale(deployment, 'cluster', 'create', 'team');
  for (const client of await clients()) await write(client, 'before');
  await gunwale(deployment, 'root-key', 'rotate');
  for (const client of await clients()) {
    await write(client, 'after');
    await client.json('POST', '/api/v1/namespaces', { metadata: { name: 'fresh' } });
    await expect
      .poll(() => client.text('GET', '/api/v1/namespaces/fresh/serviceaccounts'), POLL)
      .toContain('"default"');
    expect(await client.text('GET', '/metrics')).toMatch(/^workqueue_adds_total.* [1-9]/m);
  }
});

test('delivers each event of a compressed watch', async () => {
  await gunwale(deployment, 'cluster', 'create', 'newer', '--kubernetes-version=1.37');
  writeFileSync(join(folder, 'newer'), (await gunwale(deployment, 'cluster', 'kubeconfig', 'newer')).stdout);
  const client = new Client(connectionOf('kubeconfig', join(folder, 'newer')));
  const query = 'watch=1&sendInitialEvents=true&allowWatchBookmarks=true&resourceVersionMatch=NotOlderThan';
  const { headers, body } = await client.transfer('GET', `${SECRETS}?${query}`);
  let events = '';
  body.on('data', (chunk) => (events += chunk));
  expect(headers['content-encoding']).toBe('gzip');
  await expect.poll(() => events, POLL).toContain('initial-events-end');
  await write(client, 'small');
  await expect.poll(() => events, POLL).toContain('"small"');
  body.destroy();
});

test('ends the watches of an isolate when it stops', async () => {
  const watch = (await clients())[1]!.text('GET', `${SECRETS}?watch=1`);
  const open = /^apiserver_longrunning_requests.*"secrets".* 1$/m;
  await expect.poll(async () => (await clients())[1]!.text('GET', '/metrics'), POLL).toMatch(open);
  expect(await server.stop()).toBe(0);
  expect(await watch).toContain('"ADDED"');
});

test('opens the same data without the flag', async () => {
  server = await startLocalCluster([], folder);
  for (const client of await clients()) {
    const { items } = await client.json<{ items: { data: { name: string } }[] }>('GET', SECRETS);
    expect(items.map(({ data }) => atob(data.name))).toEqual(['after', 'before']);
  }
});
