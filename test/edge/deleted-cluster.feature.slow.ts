/** Brings back a deleted cluster with the command, while its node's agent and its application keep running. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { INGRESS_LINKS_PATH, type IngressLinks } from '../../src/machinery/meta/ingress.ts';
import { buildCommand, gunwale, mockServer, register, startAgent } from '../support/agents.ts';
import { backend, createIngress, startPod, Visitor } from '../support/ingress.ts';
import { temporaryFolder } from '../support/temporary.ts';
import { startRig } from './rig/rig.ts';
import { awaitCluster, createCluster, deleteCluster } from './rig/support/tenants.ts';

const SECRETS = '/api/v1/namespaces/default/secrets';
const SOON = { timeout: 90_000, interval: 500 };

test('a restored cluster serves its old tokens, nodes and links in every isolate', async () => {
  buildCommand();
  await using resources = new AsyncDisposableStack();
  const rig = resources.adopt(await startRig({ rtt: 10, ingressDomain: 'ingress.localhost' }), (each) => each.stop());
  const folder = temporaryFolder();
  const [file, keyFile] = [join(folder, 'backup'), join(folder, 'key')];
  writeFileSync(keyFile, rig.rootKey);
  const backup = async (...args: string[]): Promise<void> => {
    const { code, stderr } = await gunwale(rig, 'backup', ...args, '--key-file', keyFile);
    expect(code, stderr).toBe(0);
  };

  const dev = await createCluster(rig, 'dev', { shards: ['leases'], settings: { ingress: 'private' } });
  await dev.json(SECRETS, { body: { metadata: { name: 'kept' }, stringData: { key: 'value' } } });
  const { stdout } = await gunwale(rig, 'node', 'token', 'dev');
  const agent = await startAgent(resources, [...stdout.trim().split(' ').slice(1), '--node-name', 'one']);
  const ca = readFileSync(join(agent.dir, 'ca.crt'));
  await register(dev, agent, 'one', (await mockServer(resources, { ca }, (_, response) => response.end())).port);
  await startPod(resources, dev, { name: 'web', node: 'one', handlers: {} });
  const [url] = await createIngress(dev, 'web', { defaultBackend: backend('web') });
  const { links } = await dev.json<IngressLinks>(INGRESS_LINKS_PATH, { body: { namespace: 'default', name: 'web' } });
  const visitor = new Visitor(rig.ca);
  const cookie = (await visitor.visit(links[0]!.url)).headers['set-cookie']![0]!.split(';')[0]!;
  const visit = async (): Promise<unknown> => (await visitor.visit(url, { headers: { cookie } })).status;
  const read = (isolates: number[]): Promise<number[]> =>
    Promise.all(isolates.map(async (isolate) => (await dev.fetch(`${SECRETS}/kept`, { isolate })).status));
  await expect.poll(visit, SOON).toBe(200);
  expect(await read([0, 1, 2])).toEqual([200, 200, 200]);

  await backup('save', file);
  await deleteCluster(rig, 'dev');
  expect(await read([0, 1])).toEqual([404, 404]);
  await backup('restore', file, '--cluster', 'dev');

  expect(await read([0, 1, 2])).toEqual([200, 200, 200]);
  const { spec, status } = await awaitCluster(rig, 'dev');
  expect([spec, status?.placement]).toEqual([dev.object.spec, dev.object.status?.placement]);
  // The rig sends each visit to the next isolate.
  await expect.poll(async () => [await visit(), await visit(), await visit()], SOON).toEqual([200, 200, 200]);
}, 300_000);
