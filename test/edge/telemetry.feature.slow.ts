import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { gunzipSync } from 'node:zlib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { valuesOf } from '../e2e/monitoring/series.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, named, statusOf } from './rig/support/api.ts';

const TELEMETRY = 'default/telemetry';
const TEMPLATE = { spec: { containers: [{ name: 'a', image: 'a' }] } };
const received = new Set<string>();
let behaviour: 'accept' | 'fail' | 'hang' = 'accept';
const webhook = createServer(async (request, response) => {
  const { items } = (await json(request)) as { items: { auditID: string }[] };
  if (behaviour === 'accept') for (const { auditID } of items) received.add(auditID);
  if (behaviour !== 'hang') response.writeHead(behaviour === 'accept' ? 200 : 500).end();
});

let rig: Rig;
beforeAll(async () => {
  await once(webhook.listen(0, '127.0.0.1'), 'listening');
  const rules = [{ level: 'Metadata', resources: [{ group: '', resources: ['secrets'] }] }];
  const auditPolicy = JSON.stringify({
    apiVersion: 'audit.k8s.io/v1',
    kind: 'Policy',
    omitStages: ['RequestReceived'],
    rules,
  });
  const connection = { server: `http://127.0.0.1:${(webhook.address() as AddressInfo).port}/` };
  const auditWebhook = { connection, maxWaitMilliseconds: 50, initialBackoffMilliseconds: 10 };
  rig = await startRig({ settings: { controlLoops: 'none', auditPolicy, auditWebhook } });
});
afterAll(async () => {
  await rig?.stop();
  webhook.close().closeAllConnections();
});

const scrape = async (isolate = 0): Promise<string> => (await rig.fetch('/metrics', { isolate })).text();

/** The sum of the series that match. */
async function metric(series: RegExp, isolate = 0): Promise<number> {
  const lines = (await scrape(isolate)).split('\n');
  return lines.filter((line) => series.test(line)).reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
}

const audited = (id: string, isolate: number) => rig.json(`${CORE}/secrets`, { isolate, headers: { 'audit-id': id } });
const handOvers = async () => (await rig.trace({ to: TELEMETRY, operation: /audit/ })).length;

it('every isolate shows the sum of all, at one report per isolate in 10 s', async () => {
  const lists = /^apiserver_request_total.*"configmaps"/;
  const started = Date.now();
  await rig.resetCounts();
  for (let i = 0; i < 60; i++) await rig.json(`${CORE}/configmaps`, { isolate: i % 3 });
  await expect.poll(() => metric(lists), { interval: 2_000 }).toBe(60);
  const reports = await rig.trace({ from: 'worker-1', to: TELEMETRY });
  expect(reports.length).toBeLessThanOrEqual(Math.ceil((Date.now() - started) / 10_000));
  await rig.restart(TELEMETRY);
  expect([await metric(lists, 1), await metric(lists, 2)]).toEqual([60, 60]);
});

it('counts watch events and failed authentications, but no invented resources', async () => {
  await statusOf(rig, '/api/v1/namespaces?watch=1&timeoutSeconds=2', { isolate: 0 });
  await statusOf(rig, '/api/v1/invented', { token: 'wrong', isolate: 0 });
  expect(await metric(/^apiserver_watch_events_total.*"namespaces"/)).toBe(4);
  expect(await metric(/^authentication_attempts.*"error"/)).toBe(1);
  expect(await metric(/invented/)).toBe(0);
});

it('a scrape costs 7 object requests, and rows only for the changes since the last one', async () => {
  const create = (i: number) => rig.json(`${CORE}/podtemplates`, { body: named(`t${i}`, { template: TEMPLATE }) });
  await Promise.all(Array.from({ length: 50 }, (_, i) => create(i)));
  await scrape();
  await create(50);
  await expect.poll(async () => (await rig.replicaStatus(1)).pending.timers).toBe(0);
  await rig.restart();
  // Loading a replica has a cost of its own.
  for (const id of [1, 2, 3]) await rig.callReplica(id, 'peeksize');
  for (const rowsWritten of [2, 1]) {
    await rig.resetCounts();
    const text = await scrape();
    const usage = await rig.usage();
    expect(valuesOf(text, 'apiserver_storage_objects', 'podtemplates')).toEqual([51]);
    expect(valuesOf(text, 'gunwale_raft_idle')).toEqual([1, 1, 1]);
    expect(usage).toMatchObject({ objectRequests: 7, objectMessages: 0, rowsWritten });
    expect(usage.rowsRead).toBeLessThanOrEqual(25);
  }
});

it('reports Raft and storage without a quorum, and no process', async () => {
  await rig.configure({ faults: [1, 2].map((id) => ({ kind: 'overloaded', to: `default/main/${id}` })) });
  const text = await scrape().finally(() => rig.configure({ faults: [] }));
  expect(valuesOf(text, 'gunwale_raft_replica_up')).toEqual([0, 0, 1]);
  expect(valuesOf(text, 'apiserver_storage_objects', '"namespaces"')).toEqual([4]);
  expect(valuesOf(text, 'apiserver_storage_size_bytes')[0]).toBeGreaterThan(100_000);
  expect(text.match(/^process_\w+/gm)).toEqual(['process_start_time_seconds']);
});

it.each(['/metrics', '/openapi/v2', '/openapi/v3/api/v1'])('%s is compressed once', async (path) => {
  const response = await rig.fetch(path, { headers: { 'accept-encoding': 'gzip' } });
  expect(response.headers.get('content-encoding')).toBe('gzip');
  expect(gunzipSync(await response.arrayBuffer()).toString()).toMatch(/^[#{]/);
  expect(await (await rig.fetch(path)).text()).toMatch(/^[#{]/);
});

it('a healthy audit webhook costs no object request', async () => {
  await audited('direct', 0);
  await expect.poll(() => received.has('direct')).toBe(true);
  expect(await handOvers()).toBe(0);
});

it('counts audit events that neither the webhook nor the queue accepts', async () => {
  behaviour = 'fail';
  await rig.configure({ faults: [TELEMETRY, `${TELEMETRY}@weur`].map((to) => ({ kind: 'overloaded', to })) });
  await audited('lost', 0);
  await expect.poll(() => rig.logs.some(({ message }) => message.includes('1 audit events were lost'))).toBe(true);
  await rig.configure({ faults: [] });
  expect(await metric(/^apiserver_audit_error_total/)).toBe(1);
});

it('audit events outlive a hanging webhook, their request and their isolate', async () => {
  behaviour = 'hang';
  await rig.resetCounts();
  await audited('queued', 1);
  await expect.poll(async () => (await rig.trace({ to: TELEMETRY, kind: 'alarm' })).length).toBeGreaterThan(0);
  expect(await handOvers()).toBe(1);
  behaviour = 'fail';
  await rig.redeploy({});
  behaviour = 'accept';
  await expect.poll(() => received.has('queued')).toBe(true);
});
