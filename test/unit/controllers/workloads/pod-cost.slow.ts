/** What starting and replacing a pod costs, at two sizes of a Deployment behind a Service. */

import { afterEach, expect, test, vi } from 'vitest';
import { QueueMeter } from '../../../../durable-objects/control-loops/queue-meter.ts';
import { Slice } from '../../../../src/controllers/runtime/step-meter.ts';
import { Summaries } from '../../../../src/controllers/runtime/view-snapshot.ts';
import type { Keyspace } from '../../../../src/protocol/storage/keyspace.ts';
import { createService } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { APPS, template, workloadCluster } from './support.ts';

const WEB = `${APPS}/deployments/web`;
const PODS_PER_NODE = 20;
const NO_COST = { rounds: 0, entries: 0, runs: 0, decoded: 0, visited: 0 };
type Cost = typeof NO_COST;

afterEach(() => {
  vi.restoreAllMocks();
});

/** Holds proposals until the controllers have nothing else to do, as the leader does until its next step. */
function countCommits({ keyspace }: Cluster, cost: Cost): void {
  const propose = keyspace.propose.bind(keyspace);
  const gathered: Parameters<Keyspace['propose']>[] = [];
  let step: Promise<void> | undefined;
  // A computation that yields would race with the step, and make the counts depend on the machine's speed.
  vi.spyOn(Slice.prototype, 'end').mockImplementation(async function (this: Slice) {
    this.steps = 0;
    this.number++;
  });
  vi.spyOn(keyspace, 'propose').mockImplementation(async (...proposal) => {
    gathered.push(proposal);
    step ??= new Promise((resolve) => setImmediate(resolve)).then(() => {
      step = undefined;
      cost.rounds++;
      cost.entries += keyspace.countEntries(gathered.splice(0));
    });
    await step;
    return propose(...proposal);
  });
}

function countReads(cost: Cost): void {
  const { parse } = JSON;
  vi.spyOn(JSON, 'parse').mockImplementation((text, reviver) => {
    const value = parse(text, reviver);
    if (value?.spec?.containers !== undefined) cost.decoded++;
    return value;
  });
  // Whole passes and differences count. Unchanged entries in a changed chunk do not.
  const { get } = Object.getOwnPropertyDescriptor(Summaries.prototype, 'all')!;
  const { differencesFrom } = Summaries.prototype;
  const visit = <T>(entries: T[]): T[] => {
    cost.visited += entries.length;
    return entries;
  };
  vi.spyOn(Summaries.prototype, 'all', 'get').mockImplementation(function (this: Summaries<unknown>) {
    return visit(get!.call(this));
  });
  vi.spyOn(Summaries.prototype, 'differencesFrom').mockImplementation(function (this: Summaries<unknown>, earlier) {
    return visit(differencesFrom.call(this, earlier));
  });
}

async function costPerPod(cluster: Cluster, pods: number, change: () => Promise<unknown>): Promise<Cost> {
  const cost = { ...NO_COST };
  await change();
  countCommits(cluster, cost);
  countReads(cost);
  const runs = vi.spyOn(QueueMeter.prototype, 'run');
  await cluster.settle();
  await cluster.pass(2_000);
  cost.runs = runs.mock.calls.length;
  vi.restoreAllMocks();
  const { metadata, status } = await cluster.find(WEB);
  const counts = { replicas: pods, updatedReplicas: pods, availableReplicas: pods };
  expect(status).toMatchObject({ observedGeneration: metadata.generation, ...counts });
  return Object.fromEntries(Object.entries(cost).map(([name, count]) => [name, count / pods])) as Cost;
}

async function costsOf(pods: number): Promise<{ start: Cost; replace: Cost }> {
  const cluster = await workloadCluster({ simulatedNodes: pods / PODS_PER_NODE });
  await cluster.pass(2_000);
  const strategy = { rollingUpdate: { maxSurge: 10, maxUnavailable: 0 } };
  const spec = { replicas: pods, selector: { matchLabels: { app: 'web' } }, template: template(), strategy };
  const start = await costPerPod(cluster, pods, () =>
    cluster.api.create(`${APPS}/deployments`, { metadata: { name: 'web' }, spec }),
  );
  await createService(cluster, 'web', { selector: { app: 'web' } });
  await cluster.settle();
  const next = template({ app: 'web' }, { containers: [{ name: 'c', image: 'next' }] });
  const replace = await costPerPod(cluster, pods, () => cluster.api.mergePatch(WEB, { spec: { template: next } }));
  return { start, replace };
}

test('a rolling update of 20 pods takes at most 38 sequential commits', async () => {
  const { replace } = await costsOf(20);
  expect(20 * replace.rounds).toBeLessThanOrEqual(38);
}, 60_000);

test('a pod costs about as much among 2,000 as among 500', async () => {
  const [few, many] = [await costsOf(500), await costsOf(2_000)];
  for (const { start, replace } of [few, many]) {
    expect(start.entries).toBeLessThanOrEqual(0.3);
    expect(replace.entries).toBeLessThanOrEqual(6);
    expect(replace.runs).toBeLessThanOrEqual(8);
  }
  for (const phase of ['start', 'replace'] as const)
    for (const count of ['entries', 'runs', 'decoded', 'visited'] as const) {
      expect(few[phase][count], `${phase}: ${count}`).toBeGreaterThan(0);
      expect(many[phase][count], `${phase}: ${count}`).toBeLessThanOrEqual(1.2 * few[phase][count]);
    }
}, 600_000);
