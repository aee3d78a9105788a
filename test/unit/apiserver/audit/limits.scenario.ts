import { afterEach, expect, it, vi } from 'vitest';
import type { AuditEvent } from '../../../../src/apiserver/audit/event.ts';
import type { SinkRuntime } from '../../../../src/apiserver/audit/sink.ts';
import { auditSinks } from '../../../../src/apiserver/audit/sinks.ts';
import { parseConfig } from '../../../../src/apiserver/config/index.ts';
import type { Outbound } from '../../../../src/apiserver/outbound/index.ts';
import type { ClusterLimits } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { restrict } from '../../../../src/apiserver/tenants/limits.ts';
import { logLimited } from '../../../../src/protocol/platform-errors.ts';
import { isolateMemory } from '../../../../src/util/memory-budget.ts';
import { memoryDeployment } from '../../../support/memory-deployment.ts';

const HOUR = 3_600_000;
const policyOf = (level: string): string => `{"apiVersion":"audit.k8s.io/v1","rules":[{"level":"${level}"}]}`;

afterEach(() => vi.restoreAllMocks());

function captured(level: 'log' | 'error'): string[] {
  const lines: string[] = [];
  vi.spyOn(console, level).mockImplementation((line: string) => void lines.push(line));
  return lines;
}

async function auditedCluster(settings: object, limits: ClusterLimits = {}) {
  const deployment = await memoryDeployment();
  const tenant = await deployment.create('a', { staticTokens: 'admin,admin,,system:masters', ...settings });
  await tenant.updateSettings((stored) => ({ ...stored, limits: { requestsPerSecond: 1e6, ...limits } }));
  const call = (path: string, body?: object): Promise<Response> =>
    deployment.fetch(
      new Request(`https://test/clusters/a${path}`, {
        headers: { authorization: 'Bearer admin', 'content-type': 'application/json' },
        ...(body && { method: 'POST', body: JSON.stringify(body) }),
      }),
    );
  return { tenant, call };
}

function sinkOf(settings: object, limits: ClusterLimits, given: Partial<SinkRuntime> = {}, outbound?: Outbound) {
  const tenant = { uid: crypto.randomUUID(), name: 'a', replicas: [1] };
  const config = restrict(parseConfig(JSON.stringify({ tenant, ...settings })), { limits });
  const errors: Record<string, number> = {};
  const counts = {
    auditErrors(plugin: string, count: number): void {
      errors[plugin] = (errors[plugin] ?? 0) + count;
    },
  };
  const runtime = { now: () => 0, sleep: async () => {}, keep: () => {}, ...given };
  return { sink: auditSinks(config, { logService: undefined, outbound: outbound!, runtime, counts })[0]!, errors };
}

const event = (username: string, bytes: number): AuditEvent => ({ user: { username }, requestURI: 'x'.repeat(bytes) });

it('reads of a large object lose their bodies, and a change of settings refills nothing', async () => {
  const lines = captured('log');
  const { tenant, call } = await auditedCluster(
    { auditPolicy: policyOf('RequestResponse') },
    { auditBytesPerHour: '64Mi' },
  );
  const path = '/api/v1/namespaces/default/configmaps';
  await call(path, { metadata: { name: 'large' }, data: { a: 'x'.repeat(200_000) } });
  for (let i = 0; i < 100; i++) {
    if (i === 50) await tenant.updateSettings((old) => ({ ...old, settings: { ...old.settings, eventTTLSeconds: 1 } }));
    await (await call(`${path}/large`)).arrayBuffer();
  }
  const reads = lines.filter((line) => line.includes('"verb":"get"') && line.includes('"ResponseComplete"'));
  expect(reads.length).toBe(100);
  expect(reads.at(-1)).toContain('"audit.k8s.io/truncated":"true"');
  expect(lines.join().length).toBeLessThan(10 << 20);
  expect(await (await call('/metrics')).text()).toMatch(/apiserver_audit_error_total\{plugin="limit-truncate"\} [1-9]/);
});

it('blocking-strict refuses what cannot be logged, and blocking serves it', async () => {
  captured('log');
  captured('error');
  for (const [mode, status] of Object.entries({ 'blocking-strict': 429, blocking: 200 })) {
    const settings = { auditPolicy: policyOf('Metadata'), auditLogOptions: { mode } };
    const { call } = await auditedCluster(settings, { auditBytesPerHour: '64Ki' });
    const read = (): Promise<Response> => call(`/version?${'x'.repeat(30_000)}`);
    expect([(await read()).status, (await read()).status]).toEqual([200, status]);
  }
});

it('strangers cannot use up the allowance, and a gap is counted in the next line', () => {
  const lines = captured('log');
  captured('error');
  let now = 0;
  const { sink, errors } = sinkOf({}, { auditBytesPerHour: '100Ki' }, { now: () => now });
  for (const user of ['system:anonymous', 'ann']) for (let i = 0; i < 20; i++) sink.write(event(user, 10_000));
  expect([lines.length, errors]).toEqual([10, { limit: 30 }]);
  now = HOUR;
  sink.write(event('ann', 10_000));
  const dropped = lines.flatMap((line) => JSON.parse(line).annotations?.['tenancy.gunwale.dev/dropped-events'] ?? []);
  expect(dropped).toEqual(['15', '15']);
});

const webhook = (mode: string): object => ({
  auditLog: false,
  auditWebhook: { mode, connection: { server: 'https://audit.example' } },
});

it('the queue of a failing webhook takes only the allowance', async () => {
  captured('error');
  const enqueue = vi.fn(async () => {});
  const failing = async () => new Response(null, { status: 500 });
  const { sink, errors } = sinkOf(webhook('blocking'), { auditBytesPerHour: '64Ki' }, { enqueue }, failing);
  for (let i = 0; i < 10; i++) await sink.write(event('ann', 10));
  expect([enqueue.mock.calls.length, errors]).toEqual([4, { webhook: 6 }]);
});

it.each(['batch', 'blocking'])('a hanging webhook holds a share of the memory in mode %s', async (mode) => {
  const response = Promise.withResolvers<Response>();
  const kept: Promise<void>[] = [];
  const { sink, errors } = sinkOf(webhook(mode), {}, { keep: (work) => kept.push(work) }, () => response.promise);
  const before = isolateMemory.usage.reserved;
  for (let i = 0; i < 40; i++) sink.write(event('ann', 1 << 19));
  expect(isolateMemory.usage.reserved - before).toBeLessThan(5 << 20);
  expect(errors).toEqual({ buffered: 32 });
  response.resolve(new Response());
  await Promise.all(kept);
});

it('messages that users cause are few, and cannot start a line', () => {
  const lines = captured('error');
  const clock = vi.spyOn(Date, 'now').mockReturnValue(0);
  for (let i = 0; i < 100; i++) logLimited('webhook', 'a\n{"kind":"Event"}\u001b');
  clock.mockReturnValue(10_000);
  logLimited('webhook', 'x'.repeat(1e6));
  const flood = Array(10).fill('webhook: a {"kind":"Event"} ');
  expect(lines).toEqual([...flood, `webhook: ${'x'.repeat(2_000)} (90 more suppressed)`]);
});
