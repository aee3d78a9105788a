import { ShardRecovery } from '../../../../src/keyspace/admin/recovery.ts';
import { Client } from '../../../../src/keyspace/client/client.ts';
import { RUNTIME } from '../../../../src/keyspace/shared/dependencies.ts';
import { resumeRestore } from '../../../../src/management/snapshots/resume.ts';
import { epochOf } from '../../../../src/protocol/groups/group.ts';
import { PLAIN_META } from '../../../../src/protocol/storage/keyspace.ts';
import type { ReplicaObject } from '../replica-object.ts';
import { Violation } from '../world.ts';
import { saveFromReplica } from './copies.ts';
import type { History, Timeline } from './history.ts';
import { ifTransient, Process, sleep } from './process.ts';
import { hasData, type Site } from './site.ts';
import type { Operation, Stage } from './stage.ts';
import type { Worker } from './worker.ts';

const KINDS = ['disks lost', 'majority down', 'majority cut off'] as const;
const WORK_MS = 5_000;
/** Longer than any crash or delayed message lasts. */
const CALM_MS = 4_000;
/** Members that kept running serve until their next call reaches the survivor. */
const RECONNECT_MS = 5_000;

/** A shard loses its quorum, and the operator recovers it. Half of the time a survivor has fallen behind. */
export const disaster: Operation = (stage) => {
  const { site, ledger } = stage;
  const { world, network } = site;
  const shard = world.pick(ledger.shards);
  const name = `${ledger.cluster.ref.uid}/${shard}`;
  const voters = votersOf(site, name);
  if (stage.struck || voters.length < 3) return undefined;
  stage.struck = true;
  const first = Math.floor(world.between(0, voters.length));
  const spared = [...voters, ...voters].slice(first, first + (voters.length >> 1));
  let struck: Disaster | 'averted' | undefined;
  network.island.add(`${name}/${spared[0]}`);
  world.after(world.pick([0, world.between(0, 6_000)]), undefined, () => {
    network.island.clear();
    // A move may have changed the voters, and would then purge the survivors.
    stage.struck = votersOf(site, name).join() === voters.join();
    struck = stage.struck ? new Disaster(stage, shard, spared) : 'averted';
  });
  return async (worker) => {
    while (struck === undefined) await sleep(500);
    if (struck !== 'averted') await struck.recover(worker);
  };
};

/** By the running replica that has applied most. */
function votersOf(site: Site, shard: string): readonly number[] {
  const { epoch } = site.recorder.history(shard).current;
  const [newest] = site
    .replicas(shard)
    .flatMap((object) => (hasData(object) && site.recorder.driverOf(object)) || [])
    .filter(({ group }) => epochOf(group) === epoch)
    .map((driver) => driver.status())
    .sort((a, b) => b.applied - a.applied);
  return newest?.membership.voters ?? [];
}

class Disaster {
  readonly #stage: Stage;
  readonly #shard: string;
  readonly #kind: (typeof KINDS)[number];
  readonly #history: History;
  readonly #old: Timeline;
  readonly #spared: readonly number[];
  readonly #victims: readonly ReplicaObject[];
  /** The highest index that a spared replica had durably applied. */
  readonly #held: number;
  #returning = false;
  #over = false;

  constructor(stage: Stage, shard: string, spared: readonly number[]) {
    const { site, ledger } = stage;
    const name = `${ledger.cluster.ref.uid}/${shard}`;
    this.#stage = stage;
    this.#shard = shard;
    this.#spared = spared;
    this.#kind = site.world.pick(KINDS);
    this.#history = site.recorder.history(name);
    this.#old = this.#history.current;
    this.#victims = site.replicas(name).filter((object) => hasData(object) && !spared.includes(object.id));
    const appliedBy = (object: ReplicaObject): number =>
      object.disk.hasUnsynced ? 0 : (site.recorder.driverOf(object)?.state.scalars.applied ?? 0);
    this.#held = Math.max(...spared.map((id) => appliedBy(site.at(`${name}/${id}`))));
    site.count(this.#kind);
    site.world.tell(() => `${name}: only ${spared} of its replicas are left`);
    for (const victim of this.#victims) this.#strike(victim);
    // What a survivor sent before the recovery may be answered after it.
    if (site.world.chance(0.5)) for (const id of spared) site.network.slow.add(`${name}/${id}`);
    if (this.#kind === 'majority cut off') site.network.island.add(stage.isolates[0]!.name);
  }

  #strike(victim: ReplicaObject): void {
    const { site } = this.#stage;
    if (this.#kind === 'disks lost') victim.loseDisk();
    else if (this.#kind === 'majority cut off') site.network.island.add(victim.name);
    else site.keepDown(victim);
  }

  async recover(worker: Worker): Promise<void> {
    const { site, ledger } = this.#stage;
    const recovery = new ShardRecovery(worker.route(ledger.cluster, this.#shard), RUNTIME);
    if (this.#old.fork === undefined) {
      await sleep(site.world.between(0, 5_000));
      if (site.world.chance(0.5)) await saveFromReplica(this.#stage, worker, site.world.pick(this.#spared));
    }
    for (; this.#old.fork === undefined; await sleep(200)) {
      const { action, survivor, replicas } = await recovery.plan();
      site.world.tell(() => `plan: ${action} from ${survivor}: ${replicas.map(({ id, state }) => `${id} ${state}`)}`);
      // An operator does not confirm while a replica that is known to be intact is missing from the plan.
      const isComplete = this.#spared.every((id) => replicas.some((each) => each.id === id && each.standing));
      if (isComplete && action === 'recover' && this.#old.fork === undefined) await recovery.force(survivor!);
    }
    if (this.#old.fork.index < this.#held)
      throw new Violation(
        `survivor: the recovery kept ${this.#old.fork.index} entries of the ${this.#held} that one had`,
      );
    site.network.slow.clear();
    this.#scheduleReturn();
    const { action } = await recovery.plan();
    if (action === 'resume') while ((await recovery.advance(Date.now() + WORK_MS)).pending !== undefined);
    else if (action !== 'none') return sleep(500).then(() => this.recover(worker));
    await resumeRestore(worker.managed(ledger.cluster));
    while (!this.#over) await sleep(500);
    site.count('group recovered');
    if (this.#old.at(this.#old.fork.index + 1) !== undefined) site.count('recovery dropped a suffix');
    this.#stage.struck = false;
  }

  /** The old members come back while the network is reliable, so that they can reach the recovered group. */
  #scheduleReturn(): void {
    const { world, network } = this.#stage.site;
    if (this.#returning) return;
    this.#returning = true;
    this.#over = this.#kind === 'disks lost';
    if (this.#over) return;
    world.after(world.between(0, 8_000), undefined, () => {
      network.calm.add('return');
      for (const { life } of this.#stage.site.replicas()) if (life) life.fuse = undefined;
      world.after(CALM_MS, undefined, () => this.#return());
    });
  }

  #return(): void {
    const { site } = this.#stage;
    const graceMs = this.#kind === 'majority cut off' ? RECONNECT_MS : 0;
    site.count('old members returned');
    site.network.island.clear();
    for (const victim of this.#victims) {
      site.keptDown.delete(victim);
      victim.down = false;
    }
    this.#old.fencedAt = site.world.now + graceMs;
    new Process('stale', this.#stage).run(async (worker) => {
      await Promise.all(this.#victims.map(({ id }) => this.#writeTo(worker, id)));
      await sleep(RECONNECT_MS);
      await Promise.all(this.#victims.map(({ id }) => this.#writeTo(worker, id)));
      // One that was only prepared to join may have joined the recovered group since.
      const left = this.#victims.filter((object) => {
        const driver = site.recorder.driverOf(object);
        return driver?.isLeader && epochOf(driver.group) === this.#old.epoch;
      });
      if (left.length > 0) throw new Violation(`fencing: ${left[0]!.name} still leads after a recovery without it`);
      site.network.calm.delete('return');
      this.#over = true;
    });
  }

  /** As an isolate that knows only the old members. */
  async #writeTo(worker: Worker, id: number): Promise<void> {
    const { site, ledger } = this.#stage;
    const route = worker.route(ledger.cluster, this.#shard);
    route.memory.members = { ids: this.#victims.map((victim) => victim.id), asOf: 0 };
    route.memory.leader = id;
    const began = site.world.now;
    const put = { type: 'put', key: '/gunwale/probe', value: Buffer.from(`${began} ${id}`), meta: PLAIN_META } as const;
    const result = await new Client(route, RUNTIME).propose({ conditions: [], operations: [put] }).catch(ifTransient);
    if (result?.ok) ledger.acknowledged(this.#history, put, result.revisions[0]!, began);
  }
}
