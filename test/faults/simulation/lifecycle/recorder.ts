import { crc32 } from 'node:zlib';
import type { StateMachine } from '../../../../durable-objects/keyspace/state.ts';
import type { Driver } from '../../../../durable-objects/replica/driver/driver.ts';
import type { RaftLog } from '../../../../durable-objects/replica/sql/raft-log.ts';
import { epochOf } from '../../../../src/protocol/groups/group.ts';
import { decodeRecord } from '../../../../src/protocol/storage/records.ts';
import { MemoryBudget } from '../../../../src/util/memory-budget.ts';
import { type Witness, watching } from '../observed.ts';
import type { Life, ReplicaObject } from '../replica-object.ts';
import { Violation, type World } from '../world.ts';
import { type Change, History, type Step, type Timeline } from './history.ts';

const CHUNK_BYTES = 16 << 10;

/** What a replica applied in one event of the simulation. */
interface Turn {
  event: number;
  steps: Step[];
  logEnd: number;
  /** Set if the steps turn out to be a recovery. */
  forced?: true;
}

interface Seen {
  witness: Witness;
  driver?: Driver | undefined;
}

export const shardOf = ({ name }: ReplicaObject): string => name.slice(0, name.lastIndexOf('/'));

/** Writes what the replicas durably apply into the history of their shard. */
export class Recorder {
  readonly #world: World;
  readonly #memory = new MemoryBudget(48 << 20);
  readonly #seen = new Map<ReplicaObject, Seen>();
  readonly #histories = new Map<string, History>();

  constructor(world: World) {
    this.#world = world;
    watching.witness = () => this.#seen.get((world.current as Life).object)!.witness;
  }

  /** `shard` is `TENANT/SHARD`. */
  history(shard: string): History {
    if (!this.#histories.has(shard)) this.#histories.set(shard, new History());
    return this.#histories.get(shard)!;
  }

  starting(object: ReplicaObject): void {
    if (!this.#seen.has(object)) this.#seen.set(object, { witness: this.#witness(object) });
  }

  ended(object: ReplicaObject): void {
    this.#seen.get(object)!.driver = undefined;
  }

  driverOf(object: ReplicaObject): Driver | undefined {
    return this.#seen.get(object)?.driver;
  }

  #witness(object: ReplicaObject): Witness {
    const world = this.#world;
    const history = this.history(shardOf(object));
    /** Checksums of what it has appended, by term and index. */
    const logged = new Map<string, number>();
    const tails = new WeakMap<StateMachine, Timeline>();
    let log: RaftLog;
    let turn: Turn | undefined;
    const nothing = (): void => undefined;
    const onceDurable = (record: () => void): void =>
      object.disk.note(() => {
        try {
          record();
        } catch (error) {
          world.fail(error);
        }
      });
    return {
      special: () => ({ chunkBytes: CHUNK_BYTES, memory: this.#memory }),
      opened: (opened) => {
        log = opened;
      },
      created: (driver) => {
        const seen = this.#seen.get(object)!;
        const [from, epoch] = [epochOf(seen.driver?.group), epochOf(driver.group)];
        const isRecovery = seen.driver !== undefined && epoch > from;
        seen.driver = driver;
        if (!isRecovery) return;
        const { steps, logEnd } = Object.assign(turn!, { forced: true });
        turn = undefined;
        world.tell(() => `${object.name}: recovers from index ${logEnd}`);
        onceDurable(() => history.recover(from, epoch, steps, logEnd, world.now));
      },
      appended: (entries) => {
        for (const { term, index, type, data } of entries)
          logged.set(`${term}/${index}`, type === 'normal' ? crc32(data) : 0);
      },
      applied: (state, index, data, first) => {
        const step = { index, checksum: crc32(data), revision: state.scalars.revision, changes: since(state, first) };
        const logEnd = log.lastIndex();
        const held = index <= logEnd ? logged.get(`${log.term(index)}/${index}`) : undefined;
        if (held !== undefined && held !== step.checksum)
          world.fail(new Violation(`log tail: ${object.name} applies at ${index} another entry than its log holds`));
        const driver = this.driverOf(object);
        const epoch = epochOf(driver?.group);
        if (driver !== undefined && state !== driver.state) {
          onceDurable(() => {
            if (!tails.has(state)) history.tails.push(tails.set(state, history.of(epoch).before(index)).get(state)!);
            tails.get(state)!.add(step, world.now, false);
          });
          return;
        }
        if (turn?.event !== world.events) turn = { event: world.events, steps: [], logEnd };
        const own = turn;
        own.steps.push(step);
        onceDurable(() => own.forced ?? history.add(epoch, step, world.now));
      },
      reading: () => nothing,
      stepped: nothing,
      entered: nothing,
      installed: nothing,
      published: nothing,
    };
  }
}

function since(state: StateMachine, first: number): Change[] {
  const changes: Change[] = [];
  for (let revision = first; revision <= state.scalars.revision; revision++) {
    const version = state.version(revision);
    // The revision has jumped.
    if (version === undefined) break;
    const value = version.deleted ? undefined : decodeRecord(version.record).value;
    changes.push({ revision, key: version.key, checksum: value ? crc32(value) : 0, ...(value && { value }) });
  }
  return changes;
}
