// The rig's proxy is covered by lists.slow.ts. These are the other two ways in which a response reaches a client.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect } from 'node:http2';
import { get } from 'node:https';
import type { Readable } from 'node:stream';
import { json } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { startDeployed } from '../bench/workerd.ts';
import { Api, connectionOf } from '../e2e/api.ts';
import { startLocalCluster } from '../support/local-cluster.ts';
import { temporaryFolder } from '../support/temporary.ts';
import { CORE, named, RBAC } from './rig/support/api.ts';

const MAPS = `${CORE}/configmaps`;
/** Of 1 MB each: more than the sockets buffer. */
const COUNT = 24;

type Open = (kubeconfig: string, headers: Record<string, string>) => Promise<Readable>;

const http1: Open = async (kubeconfig, headers) => {
  const { server, tls } = connectionOf(kubeconfig);
  // Errors after the response has begun surface in its body.
  const request = get(server.origin + MAPS, { ...tls, headers, agent: false }).on('error', () => undefined);
  return (await once(request, 'response'))[0];
};

const http2: Open = async (kubeconfig, headers) => {
  const { server, tls } = connectionOf(kubeconfig);
  const session = connect(server.origin, { ca: tls.ca, cert: tls.cert, key: tls.key });
  const stream = session.request({ ':path': MAPS, ...headers }).on('close', () => session.destroy());
  await once(stream, 'response');
  return stream;
};

/** Opens a list on each protocol, revokes its reader's access, and returns how reading on ends. */
async function errorsAfterRevocation(kubeconfig: string, protocols: Open[]): Promise<unknown[]> {
  const api = new Api(kubeconfig);
  const { token } = parse(readFileSync(kubeconfig, 'utf8')).users[0].user;
  const headers: Record<string, string> = token ? { authorization: `Bearer ${token}` } : {};
  const data = { key: 'x'.repeat(1e6) };
  for (let i = 0; i < COUNT; i++) expect((await api.post(MAPS, named(`m${i}`, { data }), { headers })).code).toBe(201);
  const binding = {
    roleRef: { kind: 'ClusterRole', name: 'cluster-admin' },
    subjects: [{ kind: 'User', name: 'reader' }],
  };
  await api.post(`${RBAC}/clusterrolebindings`, named('reader', binding), { headers });
  const openAll = () =>
    Promise.all(protocols.map((open) => open(kubeconfig, { ...headers, 'impersonate-user': 'reader' })));
  for (const body of await openAll()) expect(await json(body)).toHaveProperty(['items', COUNT - 1]);
  const bodies = await openAll();
  await api.send('DELETE', `${RBAC}/clusterrolebindings/reader`, { headers });
  return Promise.all(
    bodies.map((body) =>
      once(body.resume(), 'end').then(
        () => 'complete',
        ({ code }) => code,
      ),
    ),
  );
}

test('bare workerd aborts a list whose reader loses access', async () => {
  const server = await startDeployed(temporaryFolder());
  onTestFinished(() => server.stop());
  expect(await errorsAfterRevocation(server.kubeconfig, [http1])).toEqual(['ECONNRESET']);
});

test('the local proxy aborts it on HTTP/1.1 and HTTP/2', async () => {
  const cluster = await startLocalCluster(['--control-loops', 'none']);
  onTestFinished(async () => {
    await cluster.stop();
    cluster.remove();
  });
  expect(await errorsAfterRevocation(cluster.run().kubeconfig, [http1, http2])).toEqual([
    'ECONNRESET',
    'ERR_HTTP2_STREAM_ERROR',
  ]);
});
