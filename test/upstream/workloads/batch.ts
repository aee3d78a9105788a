/** Plays many troubled seeds at once. They share a pool of nodes, and the trouble that concerns a whole cluster. */
import { Random } from '../../faults/random.ts';
import type { Tally } from '../../faults/tally.ts';
import type { Clusters } from './clusters.ts';
import { GRACE_SECONDS, POOL_SIZE } from './nodes.ts';
import { Sequence } from './sequence.ts';
import { isReady } from './site.ts';

export interface Options {
  steps: number;
  /** Outages, restarts and lost nodes. */
  disruptions: boolean;
  /** How often a difference must recur to count. */
  replays: number;
}

const BATCH = 100;
const NODE_TICKS = 240;
const PROGRESS_MS = 30_000;
const started = Date.now();
let pools = 0;

const batchOf = (seed: number): number => Math.floor((seed - 1) / BATCH);
const progress = (text: string): void => console.log(`     ${Math.round((Date.now() - started) / 1000)} s: ${text}`);

/** `ends` has the number of changes to make for each seed. */
async function play(clusters: Clusters, ends: ReadonlyMap<number, number>, options: Options): Promise<Sequence[]> {
  const { sides, clock } = clusters;
  const pool = `pool${++pools}`;
  await Promise.all(sides.map(({ nodes }) => nodes.addPool(pool)));
  const all = [...ends.keys()].map((seed) => new Sequence(clusters, pool, seed, options.steps));
  const random = new Random(batchOf(all[0]!.seed));
  const outageStep = Math.floor(options.steps / 3) + random.below(Math.ceil(options.steps / 3));
  const downMs = (GRACE_SECONDS - 3 + random.below(8)) * 1000;
  const node = `${pool}-${random.below(POOL_SIZE)}`;
  const inEach = (some: readonly Sequence[], act: (sequence: Sequence) => Promise<void>): Promise<unknown> =>
    Promise.all(some.map((one) => one.attempt(() => act(one))));
  const beyond = (step: (sequence: Sequence) => number): Sequence[] =>
    all.filter((one) => ends.get(one.seed)! > step(one));

  progress(`${all.length} seeds start in ${pool}`);
  const changes = (): number => all.reduce((sum, { pair }) => sum + pair.history.length, 0);
  const reporting = setInterval(() => progress(`${changes()} changes made`), PROGRESS_MS);
  const interrupted = options.disruptions ? beyond(() => outageStep) : [];
  if (interrupted.length > 0) {
    await inEach(all, (one) => one.advance(Math.min(outageStep, ends.get(one.seed)!)));
    await inEach(interrupted, (one) => one.beginStep());
    progress(`the control planes are down for ${downMs / 1000} s, during change ${outageStep + 1}`);
    await clusters.interrupt(downMs);
    await inEach(interrupted, (one) => one.finishStep());
  }
  await inEach(all, (one) => one.advance(ends.get(one.seed)!));

  const rest = beyond(({ plan }) => plan.steps.length);
  if (options.disruptions && rest.length > 0) {
    progress(`${node} is lost`);
    for (const one of rest) one.beforeLoss(node);
    for (const { nodes } of sides) nodes.lost.add(node);
    const isMarked = (): boolean =>
      sides.every(({ mirror }) => mirror.all('node').some((one) => one.metadata.name === node && !isReady(one)));
    if (!(await clock.within(NODE_TICKS, isMarked))) throw new Error(`${node} is silent, but still ready.`);
    await inEach(rest, (one) => one.surviveLoss(node));
    await inEach(rest, (one) => one.rush());
    progress(`the control planes restart, and ${node} returns`);
    await clusters.interrupt(0);
    for (const { nodes } of sides) nodes.lost.delete(node);
    if (!(await clock.within(NODE_TICKS, () => sides.every(({ nodes }) => nodes.areUsable(pool)))))
      throw new Error(`${node} is back, but stays tainted.`);
  } else await inEach(rest, (one) => one.rush());
  await inEach(rest, (one) => one.conclude());
  clearInterval(reporting);
  return all;
}

/** Races can lead correct controllers to different states, so a difference fails its seed only if every replay has one. */
export async function compareUnderTrouble(
  clusters: Clusters,
  seeds: readonly number[],
  options: Options,
  tally: Tally,
): Promise<void> {
  let [agreements, races] = [0, 0];
  for (const batch of Map.groupBy(seeds, batchOf).values()) {
    let ends = new Map(batch.map((seed) => [seed, Infinity]));
    for (let replay = 0; ends.size > 0; replay++) {
      const played = await play(clusters, ends, options);
      ends = new Map();
      for (const { seed, plan, failure, difference, agreements: equal } of played) {
        if (replay === 0) agreements += equal;
        else if ((failure ?? difference) === undefined) races++;
        if (failure === undefined && difference && replay < options.replays) ends.set(seed, difference.step);
        else tally.verify(`seed ${seed}: a ${plan.kind} under trouble`, (failure ?? difference)?.lines ?? []);
      }
    }
  }
  progress(`${agreements} settled states were equal; ${races} differences did not recur`);
}
