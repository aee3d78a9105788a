/**
 * A webhook denies one kind of write of one controller for a minute. The attempts must be bounded, and the cluster must then
 * reach the state of an undenied run. By default each kind of write meets one misleading denial, in the first step that
 * makes it. `DENIALS=all`, or a list such as `DENIALS=404,Conflict`, tries those in every step, and on events too.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { controllers } from '../../../../src/controllers/dispatch.ts';
import { CONTROL_LOOPS } from '../../../../src/protocol/services/control-loops.ts';
import type { Cluster } from '../support.ts';
import { revisionOf } from '../workloads/support.ts';
import { controlPlaneScenarios } from './control-plane-scenarios.ts';
import { stateSince } from './state.ts';
import { MINUTE, type Scenario } from './steps.ts';
import { clusterWithWebhook, DENIALS, type Denial } from './webhook.ts';
import { workloadScenarios } from './workload-scenarios.ts';

const DENIED_MS = MINUTE;
/** A delay that doubles is at most as long as the denial was. */
const STEP_MS = 2.5 * DENIED_MS;
/** For each write of the undenied run. The shortest backoff ends at 5 s, which makes 16 attempts in a minute. */
const MAX_ATTEMPTS = 20;
/** They only queue work, record events, or write what admission exempts. */
const UNDENIABLE = [
  'standby',
  'adoption',
  'workload-health',
  'taint-eviction',
  'persistentvolume-expander',
  'validatingadmissionpolicy-status',
];
/** As upstream, these denials of a rewrite end a migration as failed. */
const FAILS_MIGRATION = /^storage-version-migrator UPDATE widgets: (400|403|422|Invalid|NamespaceTerminating)$/;
const MISLEADING: Readonly<Record<string, string[]>> = {
  CREATE: ['AlreadyExists', 'NamespaceTerminating', '409'],
  UPDATE: ['NotFound', 'Conflict', '404'],
  DELETE: ['NotFound', '404'],
};

const chosen = process.env.DENIALS === 'all' ? Object.keys(DENIALS) : process.env.DENIALS?.split(',');
const scenarios = { ...controlPlaneScenarios, ...workloadScenarios };
const running = new AsyncLocalStorage<string>();

beforeEach(() => {
  vi.spyOn(console, 'error').mockImplementation(() => undefined);
  for (const [name, controller] of Object.entries(controllers)) {
    const { run } = controller;
    vi.spyOn(controller, 'run').mockImplementation((cluster, item) => running.run(name, () => run(cluster, item)));
  }
});
afterEach(() => {
  vi.restoreAllMocks();
  running.disable();
});

interface StepResult {
  /** As `CONTROLLER OPERATION RESOURCE`. */
  writes: string[];
  /** The denied API calls, by their position. One call may ask the webhook several times. */
  attempts: Set<number>;
  deniedAt?: number;
  state?: unknown[];
}

async function play({ settings = {}, steps }: Scenario, denied?: string, denial?: Denial): Promise<StepResult[]> {
  const results: StepResult[] = [];
  const cluster: Cluster = await clusterWithWebhook(settings, (review) => {
    const step = results.at(-1);
    const resource = [review.resource.resource, review.subResource].filter(Boolean).join('/');
    const write = `${running.getStore()} ${review.operation} ${resource}`;
    step?.writes.push(write);
    if (step === undefined || write !== denied) return undefined;
    const now = cluster.connection.now().getTime();
    step.deniedAt ??= now;
    // The clock stands still in a busy loop.
    if (now >= step.deniedAt + DENIED_MS || step.attempts.size > 10 * MAX_ATTEMPTS) return undefined;
    step.attempts.add(cluster.calls.length);
    return denial?.(review);
  });
  const start = await revisionOf(cluster);
  for (const step of steps) {
    const result: StepResult = { writes: [], attempts: new Set() };
    results.push(result);
    for (const action of step) if (typeof action === 'function') await action(cluster);
    await cluster.settle();
    await cluster.pass(STEP_MS + (step.find((wait) => typeof wait === 'number') ?? 0));
    result.state = await stateSince(cluster, start);
  }
  return results;
}

async function check(scenario: Scenario, undenied: StepResult[], write: string, denial: string): Promise<void> {
  const counts = undenied.map(({ writes }) => writes.filter((one) => one === write).length);
  const last = counts[chosen ? 'findLastIndex' : 'findIndex']((count) => count > 0);
  const results = await play({ ...scenario, steps: scenario.steps.slice(0, last + 1) }, write, DENIALS[denial]!);
  const title = `${write}: ${denial}`;
  expect
    .soft(
      results.some(({ attempts }) => attempts.size > 0),
      `${title} is denied`,
    )
    .toBe(true);
  for (const [i, { attempts, state }] of results.entries()) {
    expect.soft(attempts.size, `${title}, attempts in step ${i}`).toBeLessThanOrEqual(MAX_ATTEMPTS * (counts[i] || 1));
    if (FAILS_MIGRATION.test(title))
      expect.soft(JSON.stringify(state), title).toContain('StorageVersionMigrationFailed');
    else expect.soft(state, `${title}, state after step ${i}`).toEqual(undenied[i]!.state);
  }
}

test.for(CONTROL_LOOPS.map(({ name }) => name))(
  '%s backs off and converges',
  { timeout: 20 * MINUTE },
  async (name) => {
    const undenied = await play(scenarios[name]);
    const writes = [...new Set(undenied.flatMap((step) => step.writes))]
      .filter((one) => one.startsWith(`${name} `))
      .sort();
    const ofObjects = writes.filter((write) => !write.endsWith(' events'));
    expect(controllers[name].run).toHaveBeenCalled();
    expect(ofObjects.length === 0, 'makes no write that can be denied').toBe(UNDENIABLE.includes(name));
    for (const [i, write] of (chosen ? writes : ofObjects).entries()) {
      const misleading = MISLEADING[write.split(' ')[1]!]!;
      for (const denial of chosen ?? [misleading[i % misleading.length]!])
        await check(scenarios[name], undenied, write, denial);
    }
  },
);
