import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect, constants } from 'node:http2';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { WebSocket } from 'ws';
import { startLocalCluster } from '../support/local-cluster.ts';
import { temporaryFolder } from '../support/temporary.ts';
import { Api, connectionOf } from './api.ts';
import { configMap, webhook } from './webhooks/scenarios.ts';
import { startHooks } from './webhooks/server.ts';

const CONFIGMAPS = '/api/v1/namespaces/default/configmaps';
const SECRETS = '/api/v1/namespaces/default/secrets';
const PATIENT = { timeout: 60_000 };

/** A server with one write that a webhook holds until `release`. */
async function serverWithOpenWrite(...flags: string[]) {
  const held = Promise.withResolvers<object>();
  const hooks = await startHooks({ '/hold': () => held.promise });
  const cluster = await startLocalCluster(flags);
  const exited = once(cluster.child, 'exit');
  onTestFinished(async () => {
    hooks.close();
    cluster.child.kill('SIGKILL');
    await exited;
    cluster.remove();
  });
  const api = new Api(cluster.run().kubeconfig);
  await api.post('/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations', {
    metadata: { name: 'hold' },
    webhooks: [
      webhook({ api, hooks, name: 'default', namespace: '' }, '/hold', {
        timeoutSeconds: 30,
        matchConditions: [{ name: 'held', expression: 'object.metadata.name == "held"' }],
      }),
    ],
  });
  const write = api.post(CONFIGMAPS, configMap('held')).catch((error) => error);
  await expect.poll(() => hooks.seen('/hold'), PATIENT).toHaveLength(1);
  return { cluster, api, write, exited, release: () => held.resolve({ allowed: true }) };
}

test('SIGTERM ends watches cleanly, finishes and audits a write, and exits with 0', async () => {
  const folder = temporaryFolder();
  const [policy, log] = [join(folder, 'policy.yaml'), join(folder, 'audit.log')];
  writeFileSync(policy, '{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}');
  const { cluster, api, write, exited, release } = await serverWithOpenWrite(
    `--audit-policy-file=${policy}`,
    `--audit-log-path=${log}`,
  );
  const { server, tls } = connectionOf(cluster.run().kubeconfig);
  const path = `${SECRETS}?watch=1`;
  const watches = await Promise.all(Array.from({ length: 20 }, () => api.watch(path)));
  const session = connect(server, tls as object);
  const stream = session.request({ ':path': path }).resume();
  const socket = new WebSocket(`wss://${server.host}${path}`, tls as object);
  await Promise.all([once(stream, 'response'), once(socket, 'open')]);
  await api.post(SECRETS, { metadata: { name: 's' } });
  await Promise.all(watches.map((watch) => watch.count(1)));

  cluster.child.kill('SIGTERM');
  const [[goAway], [closeCode]] = await Promise.all([
    once(session, 'goaway'),
    once(socket, 'close'),
    once(stream, 'close'),
  ]);
  expect([goAway, stream.rstCode, closeCode]).toEqual([constants.NGHTTP2_NO_ERROR, constants.NGHTTP2_NO_ERROR, 1000]);
  for (const { ended } of watches) expect(await ended).toHaveLength(1);
  await expect(new Api(cluster.run().kubeconfig).get('/readyz')).rejects.toThrow('ECONNREFUSED');
  release();
  expect((await write).code).toBe(201);
  expect(await exited).toEqual([0, null]);
  expect(readFileSync(log, 'utf8')).toMatch(/"ResponseComplete".*"name":"held".*"code":201/);
});

test('--shutdown-send-retry-after rejects new requests until the open ones finish', async () => {
  const { cluster, api, write, exited, release } = await serverWithOpenWrite('--shutdown-send-retry-after');
  cluster.child.kill('SIGTERM');
  await expect
    .poll(() => api.get(SECRETS), PATIENT)
    .toMatchObject({
      code: 429,
      headers: { 'retry-after': '5', connection: 'close' },
      text: 'The apiserver is shutting down, please try again later.\n',
    });
  expect([(await api.get('/readyz')).code, (await api.get('/livez')).code]).toEqual([500, 200]);
  release();
  expect((await write).code).toBe(201);
  expect(await exited).toEqual([0, null]);
});

test('only /readyz fails during --shutdown-delay-duration, and a second signal stops at once', async () => {
  const { cluster, api, write, exited } = await serverWithOpenWrite('--shutdown-delay-duration=1h');
  cluster.child.kill('SIGTERM');
  await expect
    .poll(async () => (await api.get('/readyz')).text, PATIENT)
    .toContain('[-]shutdown failed: reason withheld');
  expect((await api.get('/readyz/shutdown')).text).toBe('internal server error: process is shutting down\n');
  for (const path of ['/livez', '/healthz', '/readyz?exclude=shutdown', SECRETS])
    expect((await api.get(path)).code).toBe(200);
  await expect.poll(cluster.output, PATIENT).toContain('Ctrl-C stops at once');
  await expect.poll(() => cluster.child.kill('SIGINT'), PATIENT).toBe(false);
  await exited;
  expect((await write).code).toBe('ECONNRESET');
});
