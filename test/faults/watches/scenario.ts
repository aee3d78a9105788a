/** One run: rounds of writes and lists, each with a fault, under watches that last for the whole run. */
import { Random } from '../random.ts';
import { Coverage } from './coverage.ts';
import { listFormatsOf, nameOf } from './formats.ts';
import { CONSISTENCIES, type Listing, list } from './lister.ts';
import { Model } from './model.ts';
import { listPlanner, planWatches } from './plan.ts';
import { traitsOf } from './query.ts';
import { BLOBS, changeDefinitions, install, SUBJECTS } from './subjects.ts';
import { PATIENCE_MS, RETRY_MS, type Target } from './target.ts';
import { judgeList, judgeWatch } from './verdict.ts';
import { type Recording, Watcher, type WatchPlan } from './watcher.ts';
import { type Scene, type Writer, writersOf } from './writer.ts';

/** For each large object. */
const LARGE_WRITES = 6;

export interface Size {
  /** Of each write in the round of large objects. */
  largeBytes: number;
  /** In each round, for each object. */
  writes: number;
  /** Pairs of lists in each round. */
  lists: number;
  /** About how long the writes of a round are spread. */
  roundMs: number;
}

export interface Report {
  /** Responses that differ from the model. */
  violations: string[];
  /** What was checked too little. */
  shortfalls: string[];
  counts: ReadonlyMap<string, number>;
}

/** The target must be new, run no controller that touches the subjects, and keep its history. */
export async function checkWatches(target: Target, seed: number, size: Size): Promise<Report> {
  const scene = { target, model: new Model(await install(target)), coverage: new Coverage() };
  const violations = await new Run(scene, new Random(seed), size).play();
  return { violations, shortfalls: scene.coverage.shortfalls(), counts: scene.coverage.counts };
}

class Run {
  readonly #scene: Scene;
  readonly #random: Random;
  readonly #size: Size;
  readonly #watchers: Watcher[];
  readonly #writers: Writer[];
  readonly #largeWriters: Writer[];
  readonly #planLists: ReturnType<typeof listPlanner>;
  readonly #listings: Listing[] = [];
  readonly #rounds: [name: string, fault: (round: number) => Promise<unknown>][];

  constructor(scene: Scene, random: Random, size: Size) {
    const { target, coverage } = scene;
    const plans = planWatches(random.fork(), target.socket !== undefined);
    this.#scene = scene;
    this.#random = random;
    this.#size = size;
    this.#watchers = plans.map((plan) => new Watcher(scene, random.fork(), plan));
    this.#writers = SUBJECTS.flatMap((subject) => writersOf(scene, random, subject));
    this.#largeWriters = writersOf(scene, random, BLOBS, size.largeBytes);
    this.#planLists = listPlanner(random.fork());
    const writeLarge = () => Promise.all(this.#largeWriters.map((writer) => writer.run(LARGE_WRITES, size.roundMs)));
    const faults = Object.entries({ ...target.faults, 'objects are large': writeLarge }).map((fault) => ({
      fault,
      order: random.next(),
    }));
    this.#rounds = [
      ['no fault', async () => undefined],
      ['the definitions change', (round) => changeDefinitions(target, round)],
      ...faults.sort((a, b) => a.order - b.order).map(({ fault }) => fault),
    ];
    requireWatches(coverage, plans, this.#rounds.length * this.#writers.length * size.writes);
    requireLists(coverage, this.#rounds.length * size.lists);
    for (const [name] of this.#rounds) coverage.require(`rounds in which ${name}`);
  }

  /** Returns the violations. It stops after the first round that has any. */
  async play(): Promise<string[]> {
    const watching = this.#watchers.map((watcher) => watcher.run());
    try {
      for (const [round, [name, fault]] of this.#rounds.entries()) {
        // The last response of each watcher, and those that follow, may get this round's events.
        const open = this.#watchers.map(({ recordings }) => recordings.length - 1);
        await this.#round(() => fault(round));
        const violations = await this.#settle(open);
        if (violations.length > 0) return violations.map((violation) => `in the round "${name}": ${violation}`);
        this.#scene.coverage.count(`rounds in which ${name}`);
      }
    } finally {
      for (const watcher of this.#watchers) watcher.stop();
      await Promise.all(watching);
    }
    return this.#judgeAll();
  }

  async #round(fault: () => Promise<unknown>): Promise<void> {
    const { target } = this.#scene;
    const { writes, lists, roundMs } = this.#size;
    const random = this.#random.fork();
    for (const watcher of this.#watchers) watcher.setStalling(true);
    await Promise.all([
      ...this.#writers.map((writer) => writer.run(writes, roundMs)),
      target.pause(random.below(roundMs / 2)).then(fault),
      ...Array.from({ length: lists }, async () => {
        const [plans, own] = [this.#planLists(), random.fork()];
        await target.pause(own.below(roundMs));
        this.#listings.push(...(await Promise.all(plans.map((plan) => list(this.#scene, own, plan)))));
      }),
    ]);
    for (const watcher of this.#watchers) watcher.setStalling(false);
    await Promise.all([...this.#writers, ...this.#largeWriters].map((writer) => writer.resolveDeletions()));
  }

  /** Waits until each watcher has a response with all its events. `open`: the index of its first response to look at. */
  async #settle(open: readonly number[]): Promise<string[]> {
    const { target, model } = this.#scene;
    const behind = new Map(this.#watchers.map((watcher, i) => [watcher, open[i]!]));
    for (const deadline = Date.now() + PATIENCE_MS; behind.size > 0; await target.pause(RETRY_MS)) {
      const violations: string[] = [];
      for (const [watcher, first] of behind) {
        const verdicts = watcher.recordings.slice(first).map((each) => judgeWatch(each, model.of(each.plan.subject)));
        violations.push(...verdicts.flatMap(({ violation }) => violation ?? []));
        if (verdicts.some(({ isComplete }) => isComplete)) behind.delete(watcher);
        else behind.set(watcher, watcher.recordings.length - 1);
      }
      if (violations.length > 0) return violations;
      if (Date.now() > deadline)
        return [...behind.keys()].map(({ recordings }) => `${recordings.at(-1)!.path} never got its last events`);
    }
    return [];
  }

  /** A bookmark or list that claims a future revision is wrong only by later writes, so all are judged at the end. */
  #judgeAll(): string[] {
    const { model, coverage } = this.#scene;
    const recordings = this.#watchers.flatMap((watcher) => watcher.recordings);
    for (const recording of recordings) countWatch(coverage, recording);
    for (const listing of this.#listings) countList(coverage, listing);
    return [
      ...recordings.flatMap((each) => judgeWatch(each, model.of(each.plan.subject)).violation ?? []),
      ...this.#listings.flatMap((each) => judgeList(each, model.of(each.plan.subject)) ?? []),
    ];
  }
}

const watchTraits = (plan: WatchPlan): string[] => [
  ...traitsOf(plan),
  `habit ${plan.habit}`,
  ...(plan.usesWebSocket ? [`WebSocket with ${plan.format.encoding}`] : []),
];

/** The watchers that resume get every event, so these minimums hold at any speed. */
function requireWatches(coverage: Coverage, plans: readonly WatchPlan[], writes: number): void {
  coverage.require('writes', writes);
  coverage.require('writes with an unknown outcome', Math.floor(writes / 40));
  coverage.require('events', 10 * writes);
  for (const type of ['ADDED', 'MODIFIED', 'DELETED']) coverage.require(`events: ${type}`, writes);
  for (const trait of ['BOOKMARK', 'resumed', 'plain', 'gzip', ...plans.map(({ start }) => `start ${start}`)])
    coverage.require(`events: ${trait}`);
  for (const trait of plans.flatMap(watchTraits)) coverage.require(`events: ${trait}`);
}

function countWatch(coverage: Coverage, { plan, start, isResumed, transport, events }: Recording): void {
  const changes = events.filter(({ type }) => type !== 'BOOKMARK').length;
  coverage.count('watch responses');
  coverage.count('events', changes);
  for (const { type } of events) coverage.count(`events: ${type}`);
  for (const trait of [...watchTraits(plan), isResumed ? 'resumed' : `start ${start}`, transport ?? 'no response'])
    coverage.count(`events: ${trait}`, changes);
}

function requireLists(coverage: Coverage, pairs: number): void {
  coverage.require('lists', 2 * pairs);
  coverage.require('listed objects', pairs);
  coverage.require('later pages');
  const formats = SUBJECTS.flatMap(listFormatsOf).map((format) => `format ${nameOf(format)}`);
  for (const trait of [...Object.keys(CONSISTENCIES), ...formats]) coverage.require(`lists: ${trait}`);
}

function countList(coverage: Coverage, { plan, revisions, texts }: Listing): void {
  coverage.count('lists');
  coverage.count('listed objects', texts.length);
  coverage.count('later pages', revisions.length - 1);
  for (const trait of [plan.consistency, `format ${nameOf(plan.format)}`]) coverage.count(`lists: ${trait}`);
}
