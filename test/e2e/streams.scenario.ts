/** SPDY from a client to a mock kubelet, through the local proxy, workerd and the egress service. */
import { once } from 'node:events';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { type StartedCluster, startLocalCluster } from '../support/local-cluster.ts';
import { acceptSpdy, type MockKubelet, mockKubelet } from '../support/mock-kubelet.ts';
import { CHUNK, digest, FILE, fill, MAX_IN_FLIGHT } from '../support/transfers.ts';
import { Api } from './api.ts';

const CORE = '/api/v1/namespaces/default';
const POLICY = `{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata, resources: [{resources: [pods/exec]}]}]}`;

let cluster: StartedCluster;
let kubelet: MockKubelet;

beforeAll(async () => {
  const folder = mkdtempSync(join(tmpdir(), 'gunwale-'));
  writeFileSync(join(folder, 'policy'), POLICY);
  const audit = [`--audit-policy-file=${join(folder, 'policy')}`, `--audit-log-path=${join(folder, 'audit')}`];
  [cluster, kubelet] = await Promise.all([
    startLocalCluster(['--control-loops=none', ...audit], folder),
    mockKubelet(),
  ]);
  const api = new Api(cluster.run().kubeconfig);
  const status = {
    addresses: [{ type: 'InternalIP', address: '127.0.0.1' }],
    daemonEndpoints: { kubeletEndpoint: { Port: kubelet.port } },
  };
  await api.post('/api/v1/nodes', { metadata: { name: 'n' }, status });
  await api.post(`${CORE}/serviceaccounts`, { metadata: { name: 'default' } });
  const spec = { nodeName: 'n', containers: [{ name: 'c', image: 'i' }] };
  await api.post(`${CORE}/pods`, { metadata: { name: 'p' }, spec });
});
afterAll(async () => {
  kubelet?.close();
  await cluster?.stop();
  cluster?.remove();
});

async function exec(): Promise<[client: Duplex, kubelet: Duplex]> {
  const { url, kubeconfig } = cluster.run();
  const { clusters, users } = parse(readFileSync(kubeconfig, 'utf8'));
  const fields = { ...clusters[0].cluster, ...users[0].user };
  const pem = (name: string): Buffer => Buffer.from(fields[`${name}-data`], 'base64');
  const outgoing = request(`${url}${CORE}/pods/p/exec?command=cat&stdin=true&stdout=true`, {
    method: 'POST',
    headers: { connection: 'Upgrade', upgrade: 'SPDY/3.1', 'x-stream-protocol-version': 'opaque' },
    ca: pem('certificate-authority'),
    cert: pem('client-certificate'),
    key: pem('client-key'),
  }).end();
  const [{ method, headers }, socket] = await kubelet.nextUpgrade();
  expect([method, headers.upgrade, headers['x-stream-protocol-version']]).toEqual(['POST', 'SPDY/3.1', 'opaque']);
  acceptSpdy(socket, 'opaque');
  const [answer, client] = (await once(outgoing, 'upgrade')) as [IncomingMessage, Duplex];
  expect(answer.headers).toMatchObject({ upgrade: 'SPDY/3.1', 'x-stream-protocol-version': 'opaque' });
  client.allowHalfOpen = true;
  onTestFinished(() => void client.destroy());
  return [client, socket];
}

const DIRECTIONS = [
  ['client', 0],
  ['kubelet', 1],
] as const;

test.each(DIRECTIONS)('20 MB come back after the %s has ended its side', async (_, index) => {
  const ends = await exec();
  const [first, second] = [ends[index], ends[1 - index]!];
  const chunks: Buffer[] = [];
  first.end(FILE);
  second.on('data', (bytes) => chunks.push(bytes)).on('end', () => second.end(Buffer.concat(chunks)));
  expect(digest(await buffer(first))).toBe(digest(FILE));
});

test.each(DIRECTIONS)('a stalled reader stops the %s, and then gets everything', async (_, index) => {
  const ends = await exec();
  const writer = ends[index];
  const written = await fill(writer, () => writer.write(CHUNK));
  expect(written).toBeLessThan(MAX_IN_FLIGHT);
  writer.end();
  expect((await buffer(ends[1 - index]!)).length).toBe(written);
});

test("the audit log has the client's verb", async () => {
  await exec();
  const verbs = (): string[] => [
    ...new Set(readFileSync(join(cluster.folder, 'audit'), 'utf8').match(/"verb":"\w+"/g)),
  ];
  await expect.poll(verbs, { timeout: 60_000 }).toEqual(['"verb":"create"']);
});
