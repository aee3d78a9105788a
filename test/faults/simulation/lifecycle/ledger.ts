import { crc32 } from 'node:zlib';
import type { StoredSettings } from '../../../../src/apiserver/tenants/settings.ts';
import { MAIN, Placement } from '../../../../src/keyspace/shared/shards.ts';
import { RESTORE_KEY } from '../../../../src/management/operation-state.ts';
import type { RestoreStatus } from '../../../../src/management/snapshots/restore-record.ts';
import { REGISTRY_PREFIX, SETTINGS_KEY, type StoredRecord } from '../../../../src/protocol/storage/keyspace.ts';
import { Violation } from '../world.ts';
import { type Change, difference, type History, type Objects, type Step, type Timeline } from './history.ts';
import type { Site } from './site.ts';
import type { Cluster } from './worker.ts';

/** A client's request to change something. */
export interface Write {
  /** How many restores had finished when it began. */
  era: number;
  began: number;
}

interface Deletion extends Write {
  covers(key: string): boolean;
}

/** Where a shard stood when a restore began. */
interface Start {
  timeline: Timeline;
  revision: number;
  time: number;
}

/** Checks the history of one cluster against what its clients and its operator did. */
export class Ledger {
  /** Restores that have finished. */
  era = 0;
  writes = 0;
  readonly cluster: Cluster;
  /** `main` first. */
  readonly shards: readonly string[];
  /** What each restore is to bring back, by its id. */
  readonly uploads = new Map<string, Objects>();
  readonly #site: Site;
  readonly #placement: Placement;
  readonly #histories: readonly History[];
  readonly #puts = new Map<string, Write>();
  readonly #deletions: Deletion[] = [];
  #starts: Start[] | undefined;
  #startedId: string | undefined;
  /** The last restore that finished, and each shard's revision then. */
  #finished: { id: string; revisions: number[] } | undefined;

  constructor(site: Site, cluster: Cluster) {
    this.#site = site;
    this.cluster = cluster;
    this.shards = [MAIN, ...cluster.shards.map(({ name }) => name)];
    this.#placement = new Placement(cluster.shards);
    this.#histories = this.shards.map((shard) => site.recorder.history(`${cluster.ref.uid}/${shard}`));
    for (const history of this.#histories) {
      history.isPartial = () => this.restoring;
      history.onStep = (step) => this.#onStep(step);
    }
  }

  get restoring(): boolean {
    return this.#starts !== undefined;
  }

  historyOf(key: string): History {
    return this.#histories[this.#placement.of(key)]!;
  }

  putting({ key, value }: Pick<StoredRecord, 'key' | 'value'>, write: Write): void {
    this.#puts.set(`${key} ${crc32(value)}`, write);
  }

  deleting(covers: Deletion['covers'], write: Write): void {
    this.#deletions.push({ ...write, covers });
  }

  /** An acknowledged write is in the history, and in a superseded one only while its members could not know that. */
  acknowledged(history: History, put: Pick<StoredRecord, 'key' | 'value'>, revision: number, began: number): void {
    const checksum = crc32(put.value);
    const isPut = (change: Change): boolean => change.revision === revision && change.checksum === checksum;
    const timeline = history.timelines.findLast(({ changes }) => changes.findLast(isPut)?.key === put.key);
    if (timeline === undefined) throw new Violation(`lost write: ${put.key} was acknowledged at ${revision}`);
    if (timeline === history.current) return;
    if (began >= timeline.fencedAt)
      throw new Violation(`fencing: members that a recovery left behind acknowledge ${put.key} at ${revision}`);
    this.#site.count('write acknowledged by members that are cut off');
  }

  /** A copy that was begun at `since` equals the history at one revision of each shard. */
  checkCopy(what: string, objects: Objects, since: number | undefined): void {
    for (const [i, history] of this.#histories.entries()) {
      const own = this.#within(history, objects);
      const candidates = since === undefined ? [...history.timelines, ...history.tails] : history.timelines;
      if (candidates.some((timeline) => timeline.had(own, since))) continue;
      const detail = difference(own, history.current.objects());
      throw new Violation(`${what}: shard ${this.shards[i]} never was like it; compared with now, it ${detail}`);
    }
  }

  checkRevisions(): void {
    for (const history of this.#histories) history.checkRevisions();
  }

  #within(history: History, objects: Objects): Objects {
    return new Map([...objects].filter(([key]) => this.historyOf(key) === history));
  }

  #onStep({ changes }: Step): void {
    if (changes.some(({ key }) => key === SETTINGS_KEY)) this.#onSettings();
    if (this.restoring) return;
    for (const change of changes) if (change.key.startsWith(REGISTRY_PREFIX)) this.#checkOrigin(change);
  }

  #onSettings(): void {
    const main = this.#histories[0]!.current;
    if (main.json<StoredSettings>(SETTINGS_KEY)?.state === 'restoring') {
      this.#startedId = main.json<RestoreStatus>(RESTORE_KEY)?.id;
      this.#starts ??= this.#histories.map(({ current }) => ({
        timeline: current,
        revision: current.revision,
        time: this.#site.world.now,
      }));
      // The revision has jumped in this very step.
      if (this.#starts[0]!.revision === main.revision) this.#starts[0]!.revision = main.moments.at(-2)!.revision;
      return;
    }
    const starts = this.#starts;
    this.#starts = undefined;
    const restore = main.json<RestoreStatus>(RESTORE_KEY);
    // A recovery may have dropped the restore that had started, which leaves the record of an earlier one.
    if (starts === undefined || restore?.phase !== 'Done' || restore.id !== this.#startedId) return;
    this.#site.count('restore finished');
    for (const [i, start] of starts.entries()) this.#checkRestored(i, start, this.#expected(i, restore.id));
    this.era++;
    this.#finished = { id: restore.id, revisions: this.#histories.map(({ current }) => current.revision) };
  }

  /** A recovery can take `main` back into a restore that had ended. Other shards may keep what clients wrote since. */
  #expected(shard: number, id: string): Objects {
    const objects = new Map(this.uploads.get(id)!);
    if (shard === 0 || this.#finished?.id !== id) return objects;
    const { changes } = this.#histories[shard]!.current;
    const later = changes.filter(({ revision }) => revision > this.#finished!.revisions[shard]!);
    for (const change of new Map(later.map((one) => [one.key, one])).values()) {
      if (this.#originOf(change)?.era !== this.era) continue;
      if (change.value) objects.set(change.key, change.checksum);
      else objects.delete(change.key);
    }
    return objects;
  }

  #originOf({ key, value, checksum }: Change): Write | undefined {
    return value ? this.#puts.get(`${key} ${checksum}`) : this.#deletions.findLast(({ covers }) => covers(key));
  }

  #checkRestored(shard: number, { timeline, revision, time }: Start, snapshot: Objects): void {
    const history = this.#histories[shard]!;
    const { current } = history;
    current.moments.at(-1)!.partial = false;
    current.barriers.push({ from: revision, to: current.revision, what: 'restore' });
    // Only `main` knows how far the restore has come, so what a recovery of another shard drops stays lost.
    if (shard > 0 && timeline.fork !== undefined && timeline.at(timeline.fork.index + 1) !== undefined) return;
    if (shard > 0 && history.timelines.some(({ strayRestoreAt }) => strayRestoreAt >= time)) return;
    const detail = difference(current.objects(), this.#within(history, snapshot));
    if (detail) throw new Violation(`restored state: shard ${this.shards[shard]} ${detail}`);
  }

  /** Outside a restore, every change comes from a request that began after the last one. */
  #checkOrigin(change: Change): void {
    if (this.#originOf(change)?.era === this.era) return;
    const { key, value, revision } = change;
    const what = `${value ? 'put' : 'deletion'} of ${key} at ${revision}`;
    throw new Violation(`earlier work: the ${what} belongs to no request since the last restore`);
  }
}
