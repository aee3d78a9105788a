import { expect, test } from 'vitest';
import { type Consumer, consumerOf, placementOf } from '../../../durable-objects/control-loops/budget/consumers.ts';
import { FairBucket } from '../../../durable-objects/control-loops/budget/fair-bucket.ts';
import { WriteBudget } from '../../../durable-objects/control-loops/budget/write-budget.ts';
import { StoredState } from '../../../durable-objects/control-loops/stored-state.ts';
import type { Queue } from '../../../src/protocol/services/control-loops.ts';

const HOUR = 3_600_000;
const of = (loop: Queue, item: string): Consumer => consumerOf({ loop, item });

async function open(stored: object = {}) {
  const world = { now: HOUR, text: JSON.stringify(stored) };
  const storage = {
    get: async () => world.text,
    put: async (_: string, text: string) => Object.assign(world, { text }),
    sync: async () => undefined,
  };
  let state = await StoredState.open(storage as never);
  const restart = async () => {
    await state.save();
    state = await StoredState.open(storage as never);
    return new WriteBudget(state, () => world.now);
  };
  return { world, budget: new WriteBudget(state, () => world.now), restart };
}

/** The consumers take turns until all are held. Returns what each got. */
function exhaust(budget: WriteBudget, consumers: Consumer[]): number[] {
  const writes = consumers.map(() => 0);
  for (let isBusy = true; isBusy;) {
    isBusy = false;
    for (const [i, consumer] of consumers.entries()) {
      if (budget.hold(consumer) > 0) continue;
      budget.account(consumer).charge(1);
      writes[i]!++;
      isBusy = true;
    }
  }
  return writes;
}

const sum = (all: number[]) => all.reduce((a, b) => a + b);

test.each<[Queue, string, string]>([
  ['deployment', 'shop//web-5d8f7c9b64', 'shop deployment web'],
  ['replicaset', 'shop/web-5d8f7c9b64', 'shop replicaset web'],
  ['simulated-pod', 'shop/web-5d8f7c9b64-x2v9k', 'shop simulated-pod web'],
  ['simulated-pod', 'shop/alone', 'shop simulated-pod alone'],
  ['job', 'shop/report-29942640', 'shop cronjob report'],
  ['job', 'shop/report-29942640-x2v9k/pod', 'shop cronjob report'],
  ['job', 'shop/migrate', 'shop job migrate'],
  ['endpointslice', 'service:shop/api-2', 'shop endpointslice api-2'],
  ['resourcequota', 'shop', 'shop resourcequota '],
  ['node-lifecycle', 'node/n1', ' node-lifecycle node/n1'],
])('%s %s is charged to its workload', (loop, item, expected) => {
  const { namespace, controller, name } = of(loop, item);
  expect(`${namespace} ${controller} ${name}`).toBe(expected);
});

test('a namespace gets no more for having more controllers or objects', async () => {
  const { world, budget } = await open();
  budget.setLimit(100);
  const many = Array.from({ length: 10 }, (_, i) => of(i % 2 ? 'cronjob' : 'daemonset', `b/o${i}`));
  const consumers = [of('cronjob', 'a/one'), ...many];
  // The first rounds depend on who took more of the burst.
  for (let round = 0; round < 10; round++) {
    exhaust(budget, consumers);
    world.now += 4 * HOUR;
  }
  const [one, ...others] = exhaust(budget, consumers);
  expect(Math.abs(one! - 200) + Math.abs(sum(others) - 200)).toBeLessThan(20);
  expect([budget.hold(of('cronjob', 'c/new')), budget.hold(of('deployment', 'b/new'))]).toEqual([0, 0]);
});

test('quiet work in a busy namespace continues when other namespaces become busy later', async () => {
  const { budget } = await open();
  budget.setLimit(1_000);
  for (const item of ['a/busy', 'b/busy', 'c/busy']) exhaust(budget, [of('cronjob', item)]);
  const consumers = [of('cronjob', 'a/busy'), of('cronjob', 'a/quiet'), of('deployment', 'a/web')];
  expect(consumers.map((consumer) => budget.hold(consumer) > 0)).toEqual([true, false, false]);
});

test('for 30 days, new names, lost pods and restarts get no more than the limit and its reserves', async () => {
  let { world, budget, restart } = await open();
  budget.setLimit(20);
  let total = 0;
  for (let hour = 0; hour < 720; hour += 6) {
    const consumers = (['replicaset', 'endpoints', 'job'] as const).map((loop) => of(loop, `n${hour % 60}/o${hour}`));
    budget.noteLostPod(consumers[0]!);
    total += sum(exhaust(budget, consumers));
    world.now += 6 * HOUR;
    budget = await restart();
  }
  expect(total).toBeGreaterThan(720 * 20);
  expect(total).toBeLessThan(1.25 * 720 * 20 + 2 * 240 + 2_000);
});

test('what release 0.2.0 has spent stays spent, and failover does not wait for it', async () => {
  const spent = { used: 60_000, paused: true };
  const { world, budget } = await open({
    budget: { rate: 5_000, at: HOUR, throttled: true, main: spent, reserve: spent },
  });
  budget.setLimit(5_000);
  const replacing = [of('replicaset', 'a/web'), of('scheduler', ''), placementOf({ namespace: 'a', name: 'web' })];
  const held = (...consumers: Consumer[]) => consumers.map((consumer) => budget.hold(consumer) > 0);
  expect(held(of('endpoints', 'a/web'), of('node-lifecycle', 'monitor'))).toEqual([false, false]);
  expect(held(...replacing)).toEqual([true, true, true]);
  budget.noteLostPod(replacing[0]!);
  expect(held(...replacing, of('replicaset', 'a/other'))).toEqual([false, false, false, true]);
  world.now += 60_000;
  expect(held(of('replicaset', 'a/other'))).toEqual([false]);
});

test('the stored form keeps the total and the largest shares', () => {
  const bucket = new FairBucket();
  for (let i = 1; i <= 5_000; i++) bucket.take([`n${i}`], i);
  const copy = new FairBucket(bucket.stored());
  expect([copy.used, copy.top, bucket.stored().shares!.length]).toEqual([bucket.used, ['n5000'], 999]);
});
