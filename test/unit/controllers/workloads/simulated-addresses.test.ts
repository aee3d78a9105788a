import { beforeEach, expect, test, vi } from 'vitest';
import { createNode, createService, NODES, NS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { workloadCluster } from './support.ts';

const INGRESSES = '/apis/networking.k8s.io/v1/namespaces/default/ingresses';
const ADDRESS = '198.18.255.254';

let cluster: Cluster;
beforeEach(async () => {
  cluster = await workloadCluster({ simulatedNodes: 1 });
  const spec = { controller: 'example.com/nginx' };
  await cluster.api.create('/apis/networking.k8s.io/v1/ingressclasses', { metadata: { name: 'nginx' }, spec });
});

const addressOf = async (path: string) => (await cluster.find(path)).status.loadBalancer.ingress?.[0].ip;

async function createIngress(name: string, ingressClassName: string): Promise<string | undefined> {
  const spec = { ingressClassName, defaultBackend: { service: { name: 'web', port: { number: 80 } } } };
  await cluster.api.create(INGRESSES, { metadata: { name }, spec });
  await cluster.settle();
  return addressOf(`${INGRESSES}/${name}`);
}

test('an Ingress gets an address unless its controller may run on a real node', async () => {
  expect(await createIngress('a', 'nginx')).toBe(ADDRESS);
  await createNode(cluster, 'real');
  expect([await createIngress('b', 'nginx'), await createIngress('c', 'absent')]).toEqual([undefined, ADDRESS]);
  await cluster.api.delete(`${NODES}/real`, {});
  await cluster.idle(120_000);
  expect(await addressOf(`${INGRESSES}/b`)).toBe(ADDRESS);
});

test('a status that another controller has emptied stays empty, and a start catches up', async () => {
  await createIngress('a', 'nginx');
  await cluster.api.mergePatch(`${INGRESSES}/a/status`, { status: { loadBalancer: { ingress: null } } });
  await cluster.idle();
  expect(await addressOf(`${INGRESSES}/a`)).toBeUndefined();
  await cluster.restart();
  expect(await addressOf(`${INGRESSES}/a`)).toBe(ADDRESS);
});

test('a slow and a rejected Service delay no other, and all get different addresses', async () => {
  const slow = Promise.withResolvers<void>();
  cluster.intercept = ({ path }) => {
    if (path.endsWith('/slow/status')) return slow.promise;
    return path.endsWith('/rejected/status') ? 'denied' : undefined;
  };
  const names = ['slow', 'rejected', 'plain'];
  for (const name of names) await createService(cluster, name, { type: 'LoadBalancer' });
  const running = cluster.settle();
  await vi.waitUntil(() => addressOf(`${NS}/services/plain`), 10_000);
  cluster.intercept = undefined;
  slow.resolve();
  await running;
  await vi.waitUntil(() => addressOf(`${NS}/services/slow`), 10_000);
  await vi.waitUntil(() => cluster.pass(1_000).then(() => addressOf(`${NS}/services/rejected`)), 10_000);
  const addresses = await Promise.all(names.map((name) => addressOf(`${NS}/services/${name}`)));
  expect(addresses.sort()).toEqual(['198.18.0.1', '198.18.0.2', '198.18.0.3']);
});
