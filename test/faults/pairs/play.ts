/** Plays one case: the operations, the stalls between them, the writers and the checks. */
import { format } from 'node:util';
import { crc32 } from 'node:zlib';
import { seededRandom } from '../../support/seeded-random.ts';
import { type Fault, inspect } from './checks.ts';
import { Client, Rejection, type World } from './client.ts';
import { currentTask, HARNESS, now, simulate, sleep } from './clock.ts';
import type { Code } from './code.ts';
import { type Fixture, fixtureOf, INITIAL, SHAPES, type Shape } from './fixtures.ts';
import { OPERATIONS, type Operation, type OperationName } from './operations.ts';
import { type Actor, CLUSTERS, Site } from './site.ts';
import { type Call, copyDisks, NO_SOCKETS } from './storage.ts';
import { adminTokens, RESOURCES, Subject } from './subject.ts';

export interface Plan {
  seed: number;
  shape: Shape;
  first: OperationName;
  msPerPage: number;
  /** It starts before this storage call of the first operation, which then waits for `pauseMs`. */
  second?: { operation: OperationName; atCall: number; pauseMs: number };
  /** The run that makes this of all runs' calls stalls, until the others have made `forCalls` or are at rest. */
  stale?: { atCall: number; forCalls: number };
  /** Before this storage call everything ends, and `code` starts on the same disks. */
  upgrade?: { atCall: number; code: Code };
}

export interface Outcome {
  faults: Fault[];
  /** Of the operations' requests and the controller's runs. */
  calls: number;
  runCalls: number;
  /** The run that stalled, if it had continued when the faults were found. */
  staleRun?: string;
  rejections: number;
  /** Of the time, sender and operation of those calls. */
  digest: number;
}

type Verbosity = 'quiet' | 'story' | 'calls';

const CALLS_PER_WRITE = 8;
/** Far more than any pair needs. */
const LIMITS = { calls: 20_000, ms: 1_800_000 };

class Play {
  readonly outcome: Outcome = { faults: [], calls: 0, runCalls: 0, rejections: 0, digest: 0 };
  readonly #plan: Plan;
  readonly #world: World;
  readonly #random: () => number;
  readonly #showsCalls: boolean;
  readonly #clients: Promise<void>[] = [];
  readonly #rejected: { name: OperationName; turn: 0 | 1 }[] = [];
  /** Set while a run is stalled. */
  #continueStale: (() => void) | undefined;
  #staleEnd: Promise<unknown> | undefined;
  /** The checks read in several steps, so no write may start meanwhile. An isolate's background read could start one. */
  #isInspecting = false;
  readonly #overrun = Promise.withResolvers<never>();

  constructor(code: Code, fixture: Fixture, plan: Plan, verbosity: Verbosity) {
    const site = new Site(code, copyDisks(fixture.disks), fixture.keys, plan.msPerPage);
    const subjects = [new Subject(site, 'source', 'source', INITIAL.source)];
    if (!operationOf(plan.first).creates) {
      subjects.push(new Subject(site, 'a', 'a', INITIAL.a));
      const spec = { ...SHAPES[plan.shape], settings: { staticTokens: adminTokens('a') } };
      subjects[1]!.changes.push({ generation: 1, spec });
    }
    this.#plan = plan;
    this.#world = { site, fixture, shape: plan.shape, subjects };
    this.#random = seededRandom(plan.seed);
    this.#showsCalls = verbosity === 'calls';
    site.onCall = (actor, call) => this.#onCall(actor, call);
    if (verbosity !== 'quiet')
      site.log = (line) => console.log(`${((now() - fixture.time) / 1_000).toFixed(3).padStart(9)} ${line}`);
    console.error = console.warn = (...parts: unknown[]) => {
      const line = format(...parts.map((part) => (part instanceof Error ? part.message : part)));
      if (!line.includes(NO_SOCKETS.message)) site.log(`${currentTask().name} logs: ${line}`);
    };
  }

  async run(): Promise<Outcome> {
    HARNESS.after(LIMITS.ms, () => this.#overrun.reject(new Error(`no rest after ${LIMITS.ms / 60_000} minutes`)));
    await Promise.race([this.#phases(), this.#overrun.promise]).catch((error: Error) =>
      this.outcome.faults.push({ check: 'convergence', message: error.message }),
    );
    return this.outcome;
  }

  async #phases(): Promise<void> {
    const { first, second, upgrade } = this.#plan;
    // The replicas wake, and the writer's isolate has caches that can become outdated.
    await this.#writeEverywhere();
    this.#start(first, 0);
    await this.#rest();
    // The operation may take fewer calls than it did when they were counted.
    if (second && this.#clients.length === 1) this.#start(second.operation, 1);
    if (upgrade && this.outcome.calls < upgrade.atCall) this.#upgrade(upgrade.code);
    if (!(await this.#verify())) return;
    if (this.#continueStale !== undefined) {
      this.#continueStale();
      if (!(await this.#verify())) return;
    }
    // Nothing is in the way any more, so an operation that was rejected must succeed now.
    for (const { name, turn } of this.#rejected.splice(0)) {
      if (new Client(this.#world, turn).subject().isDeleted) return;
      await this.#perform(name, new Client(this.#world, turn), undefined);
      if (!(await this.#verify())) return;
    }
  }

  #start(name: OperationName, turn: 0 | 1): void {
    const other = turn === 0 ? this.#plan.second?.operation : this.#plan.first;
    this.#clients.push(this.#perform(name, new Client(this.#world, turn, this.#clients[0]), other));
  }

  async #perform(name: OperationName, client: Client, other: OperationName | undefined): Promise<void> {
    this.#world.site.log(`client ${client.turn} starts ${name}`);
    try {
      await operationOf(name).run(client);
    } catch (error) {
      const { message } = error as Error;
      if (!(error instanceof Rejection)) this.outcome.faults.push({ check: 'client', message: `${name}: ${message}` });
      else if (other !== undefined && operationOf(other).mention?.test(message)) {
        this.outcome.rejections++;
        this.#rejected.push({ name, turn: client.turn });
      } else this.outcome.faults.push({ check: 'rejection', message: `${name} met ${other ?? 'nothing'}: ${message}` });
    }
    this.#world.site.log(`client ${client.turn} has ended`);
  }

  #onCall(actor: Actor, { object, operation }: Call): void {
    const { outcome } = this;
    const { second, stale, upgrade } = this.#plan;
    const { site } = this.#world;
    outcome.calls++;
    outcome.digest = crc32(`${now()} ${actor.name} ${operation.split('?')[0]}`, outcome.digest);
    const describe = (): string => `call ${outcome.calls}, ${operation} to ${object.replace(/-[^/]{20,}/, '')}`;
    if (this.#showsCalls) site.log(`    ${actor.name}: ${describe()}`);
    if (outcome.calls > LIMITS.calls) this.#overrun.reject(new Error(`no rest after ${LIMITS.calls} storage calls`));
    if (outcome.calls % CALLS_PER_WRITE === 0 && !this.#isInspecting)
      for (const subject of this.#live()) void subject.write(this.#random);
    if (outcome.calls === upgrade?.atCall) this.#upgrade(upgrade.code);
    if (outcome.calls === second?.atCall && this.#clients.length === 1) {
      site.log(`${actor.name} waits for ${second.pauseMs} ms before ${describe()}`);
      HARNESS.after(second.pauseMs, actor.stall());
      this.#start(second.operation, 1);
    }
    if (actor.abandon === undefined) return;
    outcome.runCalls++;
    if (outcome.runCalls === stale?.atCall) {
      site.log(`${actor.name} STALLS before ${describe()}`);
      this.#stall(actor);
    } else if (stale && outcome.runCalls === stale.atCall + stale.forCalls) this.#continueStale?.();
  }

  #stall(actor: Actor): void {
    const [resume, end] = [actor.stall(), actor.abandon!()];
    this.#continueStale = () => {
      this.#world.site.log(`${actor.name} CONTINUES`);
      [this.#continueStale, this.#staleEnd, this.outcome.staleRun] = [undefined, end, actor.name];
      resume();
    };
  }

  #upgrade(code: Code): void {
    this.#world.site.log('UPGRADE');
    this.#world.site.upgrade(code);
  }

  #live(): Subject[] {
    return this.#world.subjects.filter(({ name, isDeleted }) => name !== 'source' && !isDeleted);
  }

  /** Returns the clusters that did not serve every write. */
  async #writeEverywhere(): Promise<Set<string>> {
    const failed = new Set<string>();
    for (const subject of this.#live()) {
      await subject.idle();
      for (const resource of RESOURCES) if (!(await subject.write(this.#random, resource))) failed.add(subject.name);
    }
    return failed;
  }

  async #rest(): Promise<void> {
    for (let ended = 0; ended < this.#clients.length || !this.#world.site.isAtRest; await sleep(250)) {
      ended = this.#clients.length;
      await Promise.all([...this.#clients, this.#staleEnd]);
    }
  }

  /** Returns whether no fault has been found. */
  async #verify(): Promise<boolean> {
    await this.#rest();
    // The operator's first request after an upgrade installs the definitions, which starts runs.
    await this.#world.site.request('GET', CLUSTERS);
    await this.#rest();
    this.#world.site.log('at rest');
    for (const cluster of await this.#writeEverywhere())
      this.outcome.faults.push({ check: 'convergence', cluster, message: 'it does not serve writes' });
    this.#isInspecting = true;
    for (const subject of this.#live()) await subject.idle();
    await sleep(1);
    this.outcome.faults.push(...(await inspect(this.#world)));
    this.#isInspecting = false;
    return this.outcome.faults.length === 0;
  }
}

const operationOf = (name: OperationName): Operation => OPERATIONS[name];

export async function play(code: Code, plan: Plan, verbosity: Verbosity = 'quiet'): Promise<Outcome> {
  const { error, warn } = console;
  try {
    console.error = console.warn = () => undefined;
    const fixture = await fixtureOf(code, operationOf(plan.first).creates ? undefined : plan.shape);
    return await simulate(fixture.time, plan.seed, () => new Play(code, fixture, plan, verbosity).run());
  } finally {
    Object.assign(console, { error, warn });
  }
}
