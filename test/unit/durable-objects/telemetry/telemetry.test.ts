import { describe, expect, it, vi } from 'vitest';
import { AuditQueue } from '../../../../durable-objects/telemetry/audit-queue.ts';
import { Documents } from '../../../../durable-objects/telemetry/documents.ts';
import { MetricsStore } from '../../../../durable-objects/telemetry/metrics-store.ts';
import { Metrics } from '../../../../src/apiserver/metrics/metrics.ts';
import { MetricsReporter } from '../../../../src/apiserver/metrics/reporter.ts';
import { MAX_METRICS_BYTES } from '../../../../src/protocol/services/series-limit.ts';
import { MAX_SERIES, type MetricsReport } from '../../../../src/protocol/services/telemetry.ts';
import { renderFamilies } from '../../../support/metrics.ts';
import { infoOf } from '../../apiserver/authn/support.ts';
import { MemoryTelemetry } from '../../management/usage/support.ts';

function documentsOver(rows = new Map<string, unknown>()): Documents {
  return new Documents({
    get: <T>(key: string) => rows.get(key) as T,
    put: (key, value) => void rows.set(key, value),
    delete: (key) => rows.delete(key),
  });
}

it('splits a large document into rows and leaves none behind', () => {
  const rows = new Map<string, unknown>();
  const documents = documentsOver(rows);
  documents.put('a', 'x'.repeat(3_000_000));
  expect([rows.size, documents.get<string>('a')?.length]).toEqual([6, 3_000_000]);
  documents.put('a', 'small');
  expect([rows.size, documents.get('a')]).toEqual([1, 'small']);
});

it.each([
  [30_000, false],
  [86_400_000, true],
])('an audit event meets an alarm that is %i ms overdue, which it replaces: %s', async (overdueMs, replaces) => {
  const telemetry = new MemoryTelemetry();
  const overdue = Date.now() - overdueMs;
  telemetry.alarms.set('cluster', overdue);
  await telemetry.env.TELEMETRY.getByName('cluster').fetch('https://object/v1/audit', {
    method: 'POST',
    body: '["{}"]',
  });
  expect(telemetry.alarms.get('cluster')! > overdue).toBe(replaces);
});

describe('metrics of several isolates', () => {
  function cluster() {
    const store = new MetricsStore(documentsOver());
    const state = { now: 0, loseResponse: false };
    const report = async (message: MetricsReport) => {
      store.report(message, state.now);
      if (state.loseResponse) throw new Error('lost');
    };
    const client = {
      report,
      activity: async () => store.activity(state.now),
      scrape: (message: MetricsReport) => report(message).then(() => store.totals(state.now)),
    };
    const isolate = () => {
      const metrics = new Metrics(new Date());
      const reporter = new MetricsReporter(metrics, client, { now: () => state.now, sleep: vi.fn(), keep: vi.fn() });
      return {
        metrics,
        reporter,
        scrape: async () => renderFamilies(metrics.families(), (await reporter.totals())!.samples),
      };
    };
    return { state, a: isolate(), b: isolate() };
  }

  it('count a report once when its response is lost', async () => {
    const { state, a } = cluster();
    a.metrics.auditEvents(2);
    state.loseResponse = true;
    expect(await a.reporter.totals()).toBeUndefined();
    state.loseResponse = false;
    a.metrics.auditEvents(3);
    expect(await a.scrape()).toContain('\napiserver_audit_event_total 5\n');
  });

  it('keep the histograms of an isolate that has ended, but not its gauges', async () => {
    const { state, a, b } = cluster();
    for (const { metrics } of [a, b]) {
      metrics.observe({ info: infoOf({}), method: 'GET', code: 200, seconds: 0.5 });
      metrics.inFlight(true);
    }
    await a.scrape();
    expect(await b.scrape()).toContain('{request_kind="mutating"} 2\n');
    state.now += 301_000;
    expect(await b.scrape()).toContain('{request_kind="mutating"} 1\n');
    expect(await b.scrape()).toMatch(/le="0.4"} 0\n.*le="0.6"} 2\n/);
  });

  it('are limited in cardinality', async () => {
    const { a, b } = cluster();
    for (let i = 0; i < 3 * MAX_SERIES; i++) (i % 2 ? a : b).metrics.authenticated(`user-${i}`);
    await b.scrape();
    await a.scrape();
    expect((await b.scrape()).match(/^authenticated_user_requests/gm)).toHaveLength(MAX_SERIES);
  });

  it('are limited in bytes, in each isolate and in their sum', () => {
    const rows = new Map<string, unknown>();
    const store = new MetricsStore(documentsOver(rows));
    for (const isolate of 'abcdefgh') {
      const metrics = new Metrics(new Date());
      for (let i = 0; i < 500; i++) {
        const name = `${i}`.padEnd(8_000, isolate);
        metrics.authenticated(name);
        metrics.flows.of(name, 'level').executing(1);
        metrics.flows.of(name, 'level').waited(1);
        metrics.flows.limits(name, { nominal: 1, lower: 1, upper: 1, current: 1 });
        metrics.longRunning(infoOf({ resource: name }), 'GET');
      }
      const [increments, gauges] = [metrics.samples('counter'), metrics.samples('gauge')];
      expect(JSON.stringify([increments, gauges, metrics.samples('limit')]).length).toBeLessThan(MAX_METRICS_BYTES);
      store.report({ isolate, sequence: 1, increments, gauges }, 0);
    }
    expect([...rows.values()].join('').length).toBeLessThan(MAX_METRICS_BYTES);
    expect(store.totals(0).samples).toContainEqual(['authentication_attempts', 'success', [4_000]]);
  });
});

describe('the audit queue', () => {
  it('merges batches in order, and drops and counts only the one that is always rejected', async () => {
    const [lost, received] = [vi.fn(), vi.fn()];
    const queue = new AuditQueue(documentsOver(), lost);
    for (const batch of [['a'], ['bad', 'b'], ['c'], ['d']]) queue.push(batch, 0);
    const send = async (events: readonly string[]) =>
      events.includes('bad') ? Promise.reject(new Error('400')) : received(events);
    while (queue.delay !== undefined) await queue.deliver(async () => ({ maxSize: 3, send }), 0);
    expect(received.mock.calls).toEqual([[['a']], [['c', 'd']]]);
    expect(lost.mock.calls).toEqual([['webhook', 2]]);
  });
});
