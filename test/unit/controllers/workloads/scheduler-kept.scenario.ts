/** What the scheduler keeps between runs and between pods changes no decision. */
import { expect, test } from 'vitest';
import type { ControllerClient } from '../../../../src/controllers/runtime/client.ts';
import { observe, observeAfresh, release } from '../../../../src/controllers/workloads/scheduler/observe.ts';
import type { PlacedTerm } from '../../../../src/controllers/workloads/scheduler/placed-terms.ts';
import { type Decision, plan } from '../../../../src/controllers/workloads/scheduler/plan.ts';
import type { Hold } from '../../../../src/controllers/workloads/scheduler/progress.ts';
import type { Snapshot } from '../../../../src/controllers/workloads/scheduler/snapshot.ts';
import type { Pod } from '../../../../src/controllers/workloads/scheduler/summaries.ts';
import { increase } from '../../../../src/util/counts.ts';
import { Changes, outcomeOf } from './scheduler-changes.ts';
import { newViews, Rig } from './scheduler-rig.ts';

const FIRST_SEED = Number(process.env.PROPERTY_SEED ?? 1);
const SEEDS = Number(process.env.PROPERTY_RUNS ?? 6);
const ROUNDS = 40;

const identities = (pods: Iterable<Pod>): string[] => Array.from(pods, (pod) => `${pod.uid} ${pod.terminating}`).sort();
const exact = (amounts: Map<string, number>): string[] =>
  Array.from(amounts, ([name, amount]) => `${name} ${Number.isSafeInteger(amount) ? amount : 'huge'}`).sort();

const contentOf = ({ nodes }: Snapshot): string[] =>
  Array.from(nodes.values(), ({ object, unschedulable, allocatable, requested, scoredRequested, pods, nominees }) =>
    JSON.stringify([
      object,
      unschedulable,
      [allocatable, requested, scoredRequested].map(exact),
      [pods, nominees].map(identities),
    ]),
  );

function allTerms({ nodes }: Snapshot): PlacedTerm[] {
  const terms = new Map<string, PlacedTerm>();
  for (const node of nodes.values()) {
    for (const term of [...node.pods].flatMap(({ shape }) => shape.terms)) {
      if (!terms.has(term.key)) terms.set(term.key, { term, counts: new Map() });
      increase(terms.get(term.key)!.counts, node, 1);
    }
  }
  return [...terms.values()];
}

/** Plans with new views, walks all pods in place of each index, and caches nothing from one pod to the next. */
async function reference(rig: Rig, holds: Map<string, Hold>): Promise<{ content: string[]; outcomes: string[] }> {
  const client = rig.client(newViews());
  const { snapshot, pending } = await observeAfresh(client, holds);
  snapshot.placedTerms.candidatesFor = () => allTerms(snapshot);
  snapshot.placed.count = function* (_key, _clues, passes) {
    yield 0;
    const counts = [...snapshot.nodes.values()].map((node) => [node, [...node.pods].filter(passes).length] as const);
    return new Map(counts.filter(([, count]) => count > 0));
  };
  const content = contentOf(snapshot);
  const decisions = plan(snapshot, pending, client.meter, () => {
    snapshot.orderNodes([...snapshot.nodes.keys()]);
    return client.meter;
  });
  return { content, outcomes: await Array.fromAsync(decisions, outcomeOf) };
}

class Stop extends Error {}

/** Ends at a random count of steps, between two slices, or in the middle of one pod's evaluation. */
async function interruptedRun(rig: Rig, changes: Changes): Promise<void> {
  let left = Math.floor(30 * changes.random());
  const client = rig.client(rig.views, () => {
    if (left-- === 0) throw new Stop();
  });
  const { meter } = client;
  const run = meter.run.bind(meter);
  let yields = Math.floor(300 * changes.random());
  meter.run = (computation, limit) => {
    const next = computation.next.bind(computation);
    computation.next = () => {
      if (yields-- === 0) throw new Stop();
      return next();
    };
    return run(computation, limit);
  };
  try {
    const { snapshot, pending } = await observe(client, changes.holds());
    await Array.fromAsync(plan(snapshot, pending, meter));
  } catch (error) {
    if (!(error instanceof Stop)) throw error;
  }
}

async function checkedRun(rig: Rig, client: ControllerClient, changes: Changes, where: string): Promise<Decision[]> {
  const holds = changes.holds();
  const expected = await reference(rig, holds);
  const { snapshot, pending } = await observe(client, holds);
  const content = contentOf(snapshot);
  const [decisions, outcomes]: [Decision[], string[]] = [[], []];
  for await (const decision of plan(snapshot, pending, client.meter)) {
    decisions.push(decision);
    outcomes.push(outcomeOf(decision));
    // As the eviction of its victims does.
    if (decision.type === 'preempt') await observeAfresh(rig.client(), new Map());
  }
  expect({ content, outcomes }, where).toEqual(expected);
  if (changes.random() < 0.5) await release(client, snapshot);
  return decisions;
}

test('after any changes, interruptions and evictions, the snapshot and the decisions equal fresh ones', async () => {
  const types = new Set<string>();
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
    const [rig, changes] = [new Rig(), new Changes(seed)];
    await rig.write(changes.start());
    for (let round = 0; round < ROUNDS; round++) {
      for (let left = 8 * changes.random(); left > 0; left--) await rig.write([changes.next()]);
      const roll = changes.random();
      if (roll < 0.25) await interruptedRun(rig, changes);
      else if (roll < 0.28) rig.views = newViews();
      else if (roll < 0.31) rig.views.takeState('scheduler', '');
      else if (roll < 0.36) evictAllButState(rig);
      const decisions = await checkedRun(rig, rig.client(), changes, `seed ${seed}, round ${round}`);
      for (const { type } of decisions) types.add(type);
      await rig.write(changes.carryOut(decisions));
    }
  }
  expect([...types].sort()).toEqual(['bind', 'preempt', 'prepare', 'wait']);
});

/** The next read makes every summary anew. */
function evictAllButState(rig: Rig): void {
  const [old, next] = [rig.views, newViews()];
  next.takeState = old.takeState.bind(old);
  next.keepState = old.keepState.bind(old);
  rig.views = next;
}
