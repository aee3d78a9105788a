import { crc32 } from 'node:zlib';
import { REGISTRY_PREFIX, type StoredRecord } from '../../../../src/protocol/storage/keyspace.ts';
import { Violation } from '../world.ts';

export interface Change {
  revision: number;
  key: string;
  /** Absent for a deletion. */
  value?: Uint8Array;
  checksum: number;
}

/** One applied log entry. */
export interface Step {
  index: number;
  checksum: number;
  /** The shard's revision after it. */
  revision: number;
  changes: readonly Change[];
}

/** A step in a timeline. */
interface Moment extends Step {
  time: number;
  /** Digest of the objects after it. */
  objects: number;
  /** Whether it shows a part of a restore. */
  partial: boolean;
}

/** Checksums of values by key. */
export type Objects = Map<string, number>;

export const objectsOf = (records: readonly Pick<StoredRecord, 'key' | 'value'>[]): Objects =>
  new Map(records.map(({ key, value }) => [key, crc32(value)]));

const shareOf = (key: string, checksum: number): number => crc32(key, checksum) * 31 + checksum;

const digestOf = (objects: Objects): number =>
  [...objects].reduce((sum, [key, checksum]) => sum + shareOf(key, checksum), 0);

/** Empty if they are equal. */
export function difference(found: Objects, expected: Objects): string {
  const odd = [...found.keys()].filter((key) => found.get(key) !== expected.get(key));
  const missing = [...expected.keys()].filter((key) => !found.has(key));
  return odd.length + missing.length === 0 ? '' : `has other [${odd.join()}] and lacks [${missing.join()}]`;
}

/** What one Raft group applied, in order. A recovery starts a new timeline from a prefix of the last. */
export class Timeline {
  readonly epoch: number;
  readonly moments: Moment[] = [];
  readonly changes: Change[] = [];
  readonly live = new Map<string, Change>();
  /** Restores and recoveries: no watch from `from` or earlier may get past `to`. */
  readonly barriers: { from: number; to: number; what: string }[] = [];
  /** Set once it is superseded: the last index that its successor shares, and the successor's first own revision. */
  fork: { index: number; revision: number } | undefined;
  /** From when on its members can reach their successor. */
  fencedAt = Number.POSITIVE_INFINITY;

  /** When its members last took a restore's revision jump although they were superseded. Such writes are lost. */
  strayRestoreAt = Number.NEGATIVE_INFINITY;
  /** The revision that it had reached without such a jump. */
  ownRevision = 0;

  /** The most that its records' values ever took. */
  peakBytes = 0;
  #bytes = 0;

  constructor(epoch: number) {
    this.epoch = epoch;
  }

  get revision(): number {
    return this.moments.at(-1)?.revision ?? 0;
  }

  at(index: number): Moment | undefined {
    return this.moments[index - (this.moments[0]?.index ?? 0)];
  }

  /** Returns whether the step is new. */
  add(step: Step, time: number, partial: boolean): boolean {
    const known = this.at(step.index);
    if (known !== undefined) {
      if (known.checksum === step.checksum && known.revision === step.revision) return false;
      throw new Violation(`state machine safety: two replicas differ at index ${step.index}`);
    }
    const last = this.moments.at(-1);
    if (last !== undefined && step.index !== last.index + 1)
      throw new Violation(`state machine safety: index ${step.index} is applied after ${last.index}`);
    let objects = last?.objects ?? 0;
    for (const change of step.changes) {
      const { key, value, checksum } = change;
      const before = this.live.get(key);
      if (key.startsWith(REGISTRY_PREFIX))
        objects += (value ? shareOf(key, checksum) : 0) - (before ? shareOf(key, before.checksum) : 0);
      this.#bytes += (value?.length ?? 0) - (before?.value?.length ?? 0);
      this.peakBytes = Math.max(this.peakBytes, this.#bytes);
      if (value) this.live.set(key, change);
      else this.live.delete(key);
      this.changes.push(change);
    }
    const jumps = step.revision > this.revision + step.changes.length;
    if (jumps && partial && this.fork !== undefined) this.strayRestoreAt = time;
    if (this.strayRestoreAt < 0) this.ownRevision = step.revision;
    this.moments.push({ ...step, time, objects, partial });
    return true;
  }

  /** A copy of the steps before an index. */
  before(index: number, epoch: number = this.epoch): Timeline {
    const copy = new Timeline(epoch);
    for (const moment of this.moments) if (moment.index < index) copy.add(moment, moment.time, moment.partial);
    return copy;
  }

  objects(prefix: string = REGISTRY_PREFIX, revision: number = this.revision): Objects {
    const objects: Objects = new Map();
    for (const { key, value, checksum, revision: at } of this.changes) {
      if (at > revision) break;
      if (!key.startsWith(prefix)) continue;
      if (value) objects.set(key, checksum);
      else objects.delete(key);
    }
    return objects;
  }

  /** Whether it had exactly these objects at some time: from `since` on and not as a part of a restore, if that is given. */
  had(objects: Objects, since: number | undefined): boolean {
    const digest = digestOf(objects);
    const { moments } = this;
    if (since === undefined) return moments.some((moment) => moment.objects === digest);
    return moments.some(
      (moment, i) => moment.objects === digest && !moment.partial && (moments[i + 1]?.time ?? since) >= since,
    );
  }

  json<T>(key: string): T | undefined {
    const value = this.live.get(key)?.value;
    return value?.length ? (JSON.parse(new TextDecoder().decode(value)) as T) : undefined;
  }
}

/** The timelines of one shard. */
export class History {
  readonly timelines: Timeline[] = [new Timeline(0)];
  /** What a save from one replica made of the end of its log, which need not be committed. */
  readonly tails: Timeline[] = [];
  /** Whether a new step shows a part of a restore. */
  isPartial: () => boolean = () => false;
  /** Called with each step of the current timeline that no earlier one had. */
  onStep: (step: Step) => void = () => undefined;

  get current(): Timeline {
    return this.timelines.at(-1)!;
  }

  of(epoch: number): Timeline {
    return this.timelines.find((timeline) => timeline.epoch === epoch)!;
  }

  add(epoch: number, step: Step, time: number): void {
    const timeline = this.of(epoch);
    if (timeline.add(step, time, this.isPartial()) && timeline === this.current) this.onStep(step);
  }

  /** A survivor whose log ended at `logEnd` has applied `steps` by force. */
  recover(from: number, epoch: number, steps: readonly Step[], logEnd: number, time: number): void {
    const parent = this.of(from);
    const next = parent.before(steps[0]?.index ?? logEnd + 1, epoch);
    const last = steps.at(-1);
    this.timelines.push(next);
    for (const step of steps) {
      const known = step.index <= logEnd ? parent.at(step.index) : undefined;
      next.add(step, known?.time ?? time, known?.partial ?? this.isPartial());
      if (known === undefined) this.onStep(step);
    }
    if (last === undefined || last.index < logEnd)
      throw new Violation(`log tail: the survivor's log ends at ${logEnd}, and it applied up to ${last?.index}`);
    const kept = next.at(logEnd)!.revision;
    next.barriers.push(...parent.barriers.filter(({ from }) => from <= kept));
    next.barriers.push({ from: kept, to: kept, what: 'recovery' });
    parent.fork = { index: logEnd, revision: next.changes.find((c) => c.revision > kept)?.revision ?? next.revision };
    this.checkRevisions();
  }

  /** No revision after a recovery was ever used by the group before it. */
  checkRevisions(): void {
    for (const { fork, ownRevision: revision } of this.timelines) {
      if (fork !== undefined && fork.revision <= revision)
        throw new Violation(`revision jump: a recovery goes on at ${fork.revision}, and the old group had ${revision}`);
    }
  }
}
