import { readdirSync, readFileSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { Auditor } from '../../../../src/apiserver/audit/index.ts';
import { auditSinks } from '../../../../src/apiserver/audit/sinks.ts';
import { splitBatch } from '../../../../src/apiserver/audit/truncate.ts';
import { parseAuditPolicy } from '../../../../src/apiserver/config/audit/policy.ts';
import { parseConfig } from '../../../../src/apiserver/config/index.ts';
import { auditLogService } from '../../../../src/local/audit-log.ts';
import { rotatingFile } from '../../../../src/local/files/rotating-file.ts';
import { parseOptions } from '../../../../src/local/options.ts';
import type { TestApp } from '../../../support/app.ts';
import { temporaryFolder } from '../../../support/temporary.ts';
import { flaggedApp, settingsFor } from './flagged-app.ts';

const PATH = '/api/v1/namespaces/default/configmaps';
const POLICY =
  'apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: RequestResponse, verbs: [create], resources: [{resources: [configmaps]}]}]';
const KUBECONFIG =
  'clusters: [{name: c, cluster: {server: "https://audit.example"}}]\ncontexts: [{name: c, context: {cluster: c}}]\ncurrent-context: c';
const large = { metadata: { name: 'a' }, data: { a: 'é'.repeat(2000) } };

/** Both backends respond with `status`. */
async function audited(line: string, status = 200): Promise<TestApp & { bodies: string[]; errors: string[] }> {
  const [bodies, errors]: [string[], string[]] = [[], []];
  const receive = async (init?: { body?: unknown }): Promise<Response> => {
    await sleep(5);
    bodies.push(String(init?.body));
    return new Response(null, { status });
  };
  const config = parseConfig(JSON.stringify({ ...settingsFor(line), tenant: { uid: 'a', name: 'a', replicas: [1] } }));
  const sinks = auditSinks(config, {
    logService: { fetch: (_, init) => receive(init) },
    outbound: receive,
    runtime: { now: Date.now, sleep: async () => {}, keep: () => {} },
    counts: { auditErrors: (plugin) => void errors.push(plugin) },
  });
  const auditor = new Auditor(parseAuditPolicy(POLICY), sinks, { auditLevel: () => {}, auditEvents: () => {} });
  return { ...(await flaggedApp('', { auditor })), bodies, errors };
}

test('a blocking log has its legacy lines before the response', async () => {
  const { call, bodies } = await audited('--audit-log-mode=blocking --audit-log-format=legacy');
  await call('POST', PATH, large, { 'audit-id': 'i' });
  const line = (stage: string, response: string): string =>
    `AUDIT: id="i" stage="${stage}" ip="<unknown>" method="create" user="admin" groups="\\"system:masters\\",\\"system:authenticated\\"" as="<self>" asgroups="<lookup>" user-agent="test/1" namespace="default" uri="${PATH}" response="${response}"\n`;
  expect(bodies.map((body) => body.replace(/^[\d-]+T[\d:.]+Z /, ''))).toEqual([
    line('RequestReceived', '<deferred>'),
    line('ResponseComplete', '201'),
  ]);
});

test.each([
  ['blocking', 503, 201, 200],
  ['blocking-strict', 200, 201, 200],
  ['blocking-strict', 503, 500, 404],
])('in mode %s, %d from the webhook gives %d', async (mode, webhook, created, read) => {
  const file = join(temporaryFolder({ webhook: KUBECONFIG }), 'webhook');
  const { call, errors } = await audited(`--audit-webhook-config-file=${file} --audit-webhook-mode=${mode}`, webhook);
  expect([(await call('POST', PATH, large)).status, (await call('GET', `${PATH}/a`)).status]).toEqual([created, read]);
  expect(errors.includes('webhook')).toBe(webhook !== 200);
});

test('a large event loses its bodies, or is dropped and counted', async () => {
  const { call, bodies, errors } = await audited(
    '--audit-log-mode=blocking --audit-log-truncate-enabled --audit-log-truncate-max-event-size=7000',
  );
  await call('POST', PATH, large);
  await call('POST', `${PATH}?${'x'.repeat(7000)}`, large);
  expect(bodies.map((body) => body.includes('"audit.k8s.io/truncated":"true"'))).toEqual([false, true]);
  expect(bodies.join()).not.toContain('é');
  expect(errors).toEqual(['truncate', 'truncate']);
});

test('a batch is split by bytes', () => {
  expect(splitBatch(['é', 'ab', 'c', 'long one', 'd'], 4)).toEqual([['é', 'ab'], ['c'], ['long one'], ['d']]);
});

test('rotation compresses, removes expired logs and leaves other files', async () => {
  const folder = temporaryFolder({ 'log.1': 'expired', 'log.2024': 'saved' });
  for (const name of readdirSync(folder)) utimesSync(join(folder, name), 0, 0);
  const append = rotatingFile(join(folder, 'log'), {
    maxBytes: 1,
    maxBackups: Infinity,
    maxAgeMs: 86_400_000,
    compress: true,
  });
  await Promise.all(['a', 'b', 'c'].map((text) => append(Buffer.from(text))));
  expect(readdirSync(folder)).toEqual(['log', 'log.1.gz', 'log.2.gz', 'log.2024']);
  expect(gunzipSync(readFileSync(join(folder, 'log.2.gz'))).toString()).toBe('a');
});

test('an audit log that cannot be written fails the start', async () => {
  const folder = temporaryFolder();
  expect(() => auditLogService(parseOptions(['--audit-log-path', folder]))).toThrow(`${folder} cannot be written`);
});
