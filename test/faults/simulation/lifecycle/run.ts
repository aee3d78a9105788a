import type { TenantUid } from '../../../../src/machinery/api/identity.ts';
import { firstMembers, tenantUidOf } from '../../../../src/protocol/groups/placement.ts';
import { MIN_QUOTA_BYTES } from '../../../../src/protocol/groups/replica-settings.ts';
import { REGISTRY_PREFIX } from '../../../../src/protocol/storage/keyspace.ts';
import { Death } from '../disk.ts';
import { enter } from '../globals.ts';
import { resetIsolateState } from '../isolate-state.ts';
import type { Options, Outcome } from '../run.ts';
import { draw, type Weighted } from '../weighted.ts';
import { Violation, World } from '../world.ts';
import { clone, controller, restore, save } from './copies.ts';
import { disaster } from './disaster.ts';
import { Informer } from './informer.ts';
import { cacheIn } from './isolate-cache.ts';
import { Ledger } from './ledger.ts';
import { anyPlacement, move } from './moves.ts';
import { NAMESPACED, NAMESPACES, prefixFor } from './objects.ts';
import { ifTransient, Process, sleep, type Task } from './process.ts';
import { deleteBallast, fill } from './quota.ts';
import { changeShards } from './shards.ts';
import { hasData, Site } from './site.ts';
import type { Operation, Stage } from './stage.ts';
import { newCluster } from './worker.ts';
import { Writer } from './writer.ts';

const OPERATIONS: Weighted<Operation> = [
  ['save', 2, save],
  ['restore', 5, restore],
  ['clone', 2, clone],
  ['move', 2, move],
  ['change of shards', 2, changeShards],
  ['fill', 4, fill],
  ['disaster', 3, disaster],
];
/** A run has this many management operations, and one more for each `SCALE` of `Options.operations`. */
const LEAST_OPERATIONS = 3;
const SCALE = 500;
/** An operation that has taken this long gets no more faults, and then this long to end. */
const FAULTS_MS = 40_000;
const SETTLE_MS = 400_000;

/** Plays one seed: a cluster and its clients, while an operator manages it and things break. */
export function play({ seed, operations, story }: Options): Outcome {
  Error.stackTraceLimit = story ? 10 : 0;
  const world = new World(seed, story);
  enter(world);
  cacheIn(world);
  // All isolates share the budget, and one that crashes never releases its share.
  resetIsolateState(2 ** 40);
  world.reported = (error) => {
    if (!(error instanceof Error)) world.tell(() => `reported: ${String(error)}`);
    else if (!(error instanceof Death)) world.fail(error);
  };
  const scenario = new Scenario(world);
  let error: string | undefined;
  try {
    scenario.run(LEAST_OPERATIONS + Math.ceil(operations / SCALE));
  } catch (thrown) {
    scenario.tellStates();
    error = thrown instanceof Violation ? thrown.message : String((thrown as Error)?.stack ?? thrown);
  }
  const { site, ledger } = scenario.stage;
  for (const { disk } of site.replicas()) disk.destroy();
  return {
    seed,
    error,
    story: world.story ?? [],
    counts: world.counts,
    events: world.events,
    simulatedMs: world.now,
    operations: ledger.writes,
    digest: (world.digest >>> 0).toString(16).padStart(8, '0'),
  };
}

const MAPS = [
  [],
  [],
  [],
  [['events', 'leases']],
  [['events', 'leases']],
  [['events'], ['leases']],
  [['events']],
  [['leases']],
];

/** A created cluster keeps its limits in its own shards. */
function newStage(world: World): Stage {
  const placement = anyPlacement(world, [3, 3, 3, 3, 5, 1]);
  const members = firstMembers(placement);
  const shards = world
    .pick(MAPS)
    .map((resources) => ({ name: resources.length > 1 ? 'volatile' : resources[0]!, resources, replicas: members }));
  const name = shards[0]?.name === 'volatile' || world.chance(0.3) ? 'default' : 'created';
  const uid = (name === 'default' ? name : tenantUidOf(name)) as TenantUid;
  const limits = world.chance(0.25)
    ? { storageQuotaBytes: MIN_QUOTA_BYTES, compactionIntervalSeconds: 5 }
    : { compactionIntervalSeconds: world.pick([10, 300]) };
  const site = new Site(world, JSON.stringify({ tenant: { uid: 'default' }, ...limits }));
  site.count(['one shard', 'two shards', 'three shards'][shards.length]!);
  const alone = anyPlacement(world, [1]);
  return {
    site,
    system: newCluster({ name: 'system', uid: 'system' as TenantUid, placement: alone, members: [1] }, [], {}),
    ledger: new Ledger(site, newCluster({ name, uid, placement, members }, shards, limits)),
    isolates: [],
    snapshots: [],
    clones: 0,
    reconcile: false,
    struck: false,
    filling: false,
  };
}

/** One of the operator's terminals. */
interface Lane {
  process: Process;
  operation: string;
  since: number;
}

class Scenario {
  readonly stage: Stage;
  readonly #world: World;
  readonly #lanes: Lane[];
  readonly #controller: Process;
  readonly #informers: Informer[] = [];
  readonly #operations: Weighted<Operation>;
  #writing = true;

  constructor(world: World) {
    const stage = newStage(world);
    this.stage = stage;
    this.#world = world;
    // Each run favours some operations, so that these meet each other often.
    this.#operations = OPERATIONS.map(([name, weight, prepare]) => [name, weight * world.pick([1, 1, 5]), prepare]);
    stage.isolates.push(...[0, 1, 2].map((i) => new Process(`isolate-${i}`, stage)));
    const lanes = world.chance(0.7) ? [0, 1] : [0];
    this.#lanes = lanes.map((i) => ({ process: new Process(`operator-${i}`, stage), operation: '', since: 0 }));
    this.#controller = new Process('controller', stage);
    const { weather } = stage.site.network;
    weather.spread = world.pick([0.3, 1, 10]);
    weather.base = weather.spread / 2;
    if (world.chance(0.5)) weather.loss = world.pick([0.001, 0.01]);
    if (world.chance(0.5)) weather.duplication = 0.01;
    if (world.chance(0.5)) weather.delay = world.pick([0.001, 0.01]);
    if (world.chance(0.3)) weather.interruption = 0.02;
  }

  run(operations: number): void {
    const { site, ledger, system } = this.stage;
    site.network.calm.add('start');
    this.#complete('the creation of the cluster', async (worker) => {
      for (const cluster of [system, ledger.cluster]) await worker.tenant(cluster).updateSettings((stored) => stored);
    });
    this.#complete('the first writes', this.#writeEverywhere);
    system.created = ledger.cluster.created = true;
    site.network.calm.clear();
    this.#startClients();
    this.#controller.run(controller(this.stage));
    this.#breakThings(this.#world.pick([1_000, 3_000, 10_000]));
    this.#manage(operations);
    site.network.calm.add('end');
    this.#writing = false;
    this.#complete('a write to every shard and namespace', this.#writeEverywhere);
    this.#checkEnd();
  }

  #complete(what: string, task: Task): void {
    const process = new Process('checker', this.stage);
    process.run(task);
    this.#world.run(() => !process.busy, this.#world.now + SETTLE_MS);
    if (process.busy) throw new Violation(`liveness: ${what} does not end: ${this.#lastErrors(process)}`);
  }

  #lastErrors(process: Process): string {
    return `its last error was ${process.lastError}, and the controller's ${this.#controller.lastError}`;
  }

  readonly #writeEverywhere: Task = async (worker) => {
    const { site, ledger } = this.stage;
    const writer = new Writer(site, ledger, worker);
    await deleteBallast(ledger, writer);
    for (const namespace of NAMESPACES) {
      for (const kind of NAMESPACED) {
        while (!(await writer.put(kind, namespace, `check-${ledger.writes}`, 20)))
          if (!(await writer.turnNamespace(namespace, false))) await sleep(500);
      }
    }
  };

  #startClients(): void {
    const { site, ledger, isolates } = this.stage;
    const world = this.#world;
    const [pauseMs, slow] = [world.pick([500, 1_500]), world.pick([0, 0.05, 0.2])];
    for (const isolate of [...isolates, ...isolates]) {
      isolate.run(async (worker) => {
        const writer = new Writer(site, ledger, worker, slow);
        for (; this.#writing; await sleep(world.between(0, 2 * pauseMs))) await writer.any().catch(ifTransient);
      });
      const prefix = prefixFor(world.pick([...NAMESPACED, 'namespaces']));
      const informer = new Informer(site, ledger.historyOf(prefix), prefix);
      this.#informers.push(informer);
      isolate.run((worker) => informer.follow(worker.tenant(ledger.cluster).keyspace));
    }
  }

  #breakThings(pauseMs: number): void {
    const { site, isolates } = this.stage;
    const world = this.#world;
    world.after(world.between(0, 2 * pauseMs), undefined, () => {
      this.#breakThings(pauseMs);
      if (site.network.calm.size > 0) return;
      world.pick([
        () => this.#crashReplica(),
        () => this.#crashReplica(),
        () => this.#crashSoon(world.pick(isolates), 'isolate crashed'),
        () => this.#crashSoon(world.pick(this.#lanes).process, 'management crashed'),
        () => this.#crashSoon(this.#controller, 'controller crashed'),
      ])();
    });
  }

  #crashSoon(process: Process, what: string): void {
    process.crashAfter(1 + Math.floor(this.#world.between(0, this.#world.pick([10, 60]))), what);
  }

  #crashReplica(): void {
    const { site } = this.stage;
    const world = this.#world;
    const object = world.pick(site.replicas().filter((each) => each.life && hasData(each)));
    if (object === undefined) return;
    site.count('replica crashed');
    if (world.chance(0.3)) {
      object.light(Math.floor(world.between(0, 20)));
      return;
    }
    object.crash('crashes');
    object.down = true;
    world.after(world.between(0, 3_000), undefined, () => {
      if (!site.keptDown.has(object)) object.down = false;
    });
  }

  /** Gives each idle lane the next operation, until all have ended. */
  #manage(operations: number): void {
    const { site } = this.stage;
    const world = this.#world;
    const busy = (): Lane[] => this.#lanes.filter(({ process }) => process.busy);
    for (let left = operations; left > 0 || busy().length > 0;) {
      const until = world.now + world.between(0, 2_000);
      // An operation takes a few dozen log entries and far less than a second, so time alone would make few overlap.
      const { moments } = this.stage.ledger.historyOf(REGISTRY_PREFIX).current;
      const entries = moments.length + world.between(0, 20);
      world.at(until, undefined, () => undefined);
      world.run(() => world.now >= until || moments.length > entries);
      for (const object of site.replicas()) object.maybeSleep();
      const [oldest] = busy().sort((a, b) => a.since - b.since);
      const age = world.now - (oldest?.since ?? world.now);
      if (age > FAULTS_MS) site.network.calm.add('overdue');
      else site.network.calm.delete('overdue');
      if (age > FAULTS_MS + SETTLE_MS)
        throw new Violation(`liveness: a ${oldest!.operation} does not end: ${this.#lastErrors(oldest!.process)}`);
      const idle = this.#lanes.find(({ process }) => !process.busy);
      if (idle !== undefined && left > 0 && age <= FAULTS_MS && this.#begin(idle)) left--;
    }
  }

  #begin(lane: Lane): boolean {
    const { site } = this.stage;
    const [name, , prepare] = draw(this.#world.random, this.#operations);
    const task = prepare(this.stage);
    if (task === undefined) return false;
    if (this.#lanes.some(({ process }) => process.busy)) site.count('two operations at once');
    this.#world.tell(() => `${lane.process.name}: begins a ${name}`);
    Object.assign(lane, { operation: name, since: this.#world.now });
    lane.process.run(task);
    if (this.#world.chance(0.3)) this.#crashSoon(lane.process, 'management crashed');
    if (name === 'restore' && this.#world.chance(0.5)) this.#crashSoon(this.#controller, 'controller crashed');
    return true;
  }

  /** Every informer, and a new isolate, come to show the recorded state. */
  #checkEnd(): void {
    const { site, ledger } = this.stage;
    const fresh = new Process('newcomer', this.stage);
    for (const prefix of [...NAMESPACED, 'namespaces' as const].map((kind) => prefixFor(kind))) {
      const informer = new Informer(site, ledger.historyOf(prefix), prefix);
      this.#informers.push(informer);
      fresh.run((worker) => informer.follow(worker.tenant(ledger.cluster).keyspace));
    }
    const late = (): Informer | undefined => this.#informers.find(({ lag }) => lag !== '');
    try {
      this.#complete('a watch', async () => {
        while (late() !== undefined) await sleep(500);
      });
    } catch (error) {
      const informer = late();
      const isLate = informer !== undefined && String(error).includes('liveness');
      throw isLate ? new Violation(`reliable: the watch of ${informer.prefix} ${informer.lag}`) : error;
    }
    ledger.checkRevisions();
  }

  tellStates(): void {
    const { site } = this.stage;
    for (const object of site.replicas().filter(hasData)) {
      const status = JSON.stringify(site.recorder.driverOf(object)?.status());
      this.#world.tell(() => `${object.name}: ${object.describe()} ${status}`);
    }
  }
}
