import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Bundle } from '../rig/bundle.ts';
import { deleteCluster } from '../rig/support/tenants.ts';
import { type Check, eventually, podsOf, requestChecks, rollout, startTimers, startWatches } from './checks.ts';
import { History } from './history.ts';
import { heal, type Outage, strike } from './plan.ts';
import { verdictOn } from './porcupine.ts';
import { openSite } from './site.ts';

const [BRIEF_MS, LONG_MS] = [5_000, 120_000];
/** Enough for the last report of metrics, and then for hibernation. */
const IDLE_MS = 30_000;
const LOAD_MS = 8_000;
/** From the start of the fault until the timers are due. */
const TIMERS_MS = 3_000;
/** The bound of 30 s, and the time until the Job's pod has started. */
const UNATTENDED_MS = 35_000;
/** Wider than the bound, because rigs share the machine. The figures show what each check took. */
const CHECK_MS = 60_000;

export interface Report {
  /** By the name of the check. */
  failures: Record<string, string>;
  seconds: Record<string, number>;
  operations: number;
  unknownOutcomes: number;
  rejectsStaleReads: boolean;
}

/** `verbose` prints the Worker's log. */
export async function play(outage: Outage, bundle: Bundle, verbose: boolean): Promise<Report> {
  await using resources = new AsyncDisposableStack();
  const site = await openSite(resources, outage, bundle);
  const { rig } = site;
  const [failures, seconds]: [Report['failures'], Report['seconds']] = [{}, {}];
  const verify = async (checks: Record<string, Check>, ms: number) => {
    const startedAt = Date.now();
    const outcomes = Object.entries(checks).map(async ([name, check]) => {
      await eventually(check, startedAt + ms).catch((error: Error) =>
        Object.assign(failures, { [name]: error.message }),
      );
      seconds[name] = Math.round((Date.now() - startedAt) / 1_000);
    });
    await Promise.all(outcomes);
  };

  const history = new History(rig, outage.random);
  resources.defer(() => history.stop());
  await Promise.all([history.createRegisters(), eventually(rollout(site, 'before'), Date.now() + CHECK_MS)]);
  const pods = await podsOf(site, 'app=before');
  const watches = await startWatches(site, history);
  const leadMs = outage.isBusy ? LOAD_MS : IDLE_MS;
  const timers = await startTimers(site, (leadMs + TIMERS_MS) / 1_000);
  if (outage.isBusy) history.start();
  await sleep(leadMs);

  await strike(rig, outage);
  const healed = sleep(outage.isBrief ? BRIEF_MS : LONG_MS).then(() => heal(rig));
  if (!outage.isBusy) {
    // A request would wake the clusters, so the first look must find the work done.
    await sleep(TIMERS_MS + UNATTENDED_MS);
    await verify(timers, 0);
    // The struck region stays idle, but for its watch.
    history.start(outage.region);
  }
  await Promise.all([verify({ ...(outage.isBusy && timers), ...requestChecks(site) }, CHECK_MS), healed]);

  await verify({ after: rollout(site, 'after') }, CHECK_MS);
  await history.stop();
  await verify({ watches }, CHECK_MS);
  const { operations, relaxedReads } = history;
  await verify(
    {
      evictions: async () => assert.deepEqual(await podsOf(site, 'app=before'), pods),
      jobRuns: async () => assert.equal((await podsOf(site, 'job-name')).length, 1),
      history: async () => assert.equal(history.acknowledged.size > 0 && verdictOn(operations), 'Ok'),
    },
    0,
  );
  await verify({ deletion: () => deleteCluster(rig, 'team') }, CHECK_MS);
  if (verbose) for (const { message } of rig.logs) console.log(message);
  return {
    failures,
    seconds,
    operations: operations.length,
    unknownOutcomes: operations.filter(({ outcome }) => outcome === 'unknown').length,
    rejectsStaleReads: verdictOn([...operations, ...relaxedReads]) === 'Illegal',
  };
}
