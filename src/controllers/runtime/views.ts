/** Summaries of the objects that pass a filter, brought up to date by reading only what has changed. */

import { type Query, visitPage } from '../../keyspace/shared/single-page.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { isBefore } from '../../protocol/storage/key-order.ts';
import type { Requirement, Revision, StoredRecord } from '../../protocol/storage/keyspace.ts';
import { holds } from '../../protocol/storage/selector-match.ts';
import { ownValue } from '../../util/own.ts';
import { type ControllerClient, type Filter, queryOf } from './client.ts';
import { stepsOfBytes } from './step-meter.ts';
import { pageByPage } from './task.ts';
import type { CachedView } from './view-cache.ts';
import { type Changes, type Difference, type Entry, entryOf, Summaries } from './view-snapshot.ts';

/** A replica cannot yield within a page, so it gets no more of a selector than so many keys and values. */
const MAX_SELECTOR_SIZE = 128;
/** For passing over cached summaries, here and in the caller. */
const CACHED_BYTES_PER_STEP = 4;

/** A pause waits for a pass of the queue, and under load a view would fall behind faster than it catches up. */
const PAGES_PER_STEP = 16;

export interface View<T> {
  /** Identifies `summarize`, together with `version`. */
  name: string;
  /**
   * Whatever `summarize` depends on besides the object. Another version replaces the cached summaries. Each call is
   * metered as one pass over the object and this text.
   */
  version?: string;
  resource: Resource;
  filter: Filter;
  /** A pure function. Its results are shared between runs, and frozen. `undefined` leaves the object out. */
  summarize: (object: KubeObject) => T | undefined;
}

type Summarize<T> = (record: StoredRecord) => T | undefined;

/**
 * A read of the current state, by storage key and in its order. The result never changes, and is the same Map as long as no
 * record does. It may pause, so it must not be called from a visitor of `ControllerClient.each` or in parallel branches.
 */
export async function readView<T>(cluster: ControllerClient, view: View<T>): Promise<ReadonlyMap<string, T>> {
  return walked(cluster, await readSummaries(cluster, view));
}

/** Meters the caller's pass over all summaries. */
export async function walked<T>(cluster: ControllerClient, summaries: Summaries<T>): Promise<Summaries<T>> {
  await cluster.meter.spend(Math.ceil(summaries.wholeBytes / CACHED_BYTES_PER_STEP));
  return summaries;
}

/** Follows a view from run to run, for state that is updated instead of computed again; see `keptState`. */
export class ViewCursor<T> {
  /** As of the last {@link advance}. A pass over it is not metered; see {@link walked}. */
  summaries: Summaries<T> = new Summaries();

  /** Reads as {@link readView} does, and returns what differs from the last call. At first that is everything. */
  async advance(cluster: ControllerClient, view: View<T>): Promise<Difference<T>[]> {
    return this.moveTo(cluster, await readSummaries(cluster, view));
  }

  /** As {@link advance}, for the result of {@link readSummaries} or {@link readKeys}. */
  async moveTo(cluster: ControllerClient, next: Summaries<T>): Promise<Difference<T>[]> {
    const differences = next.differencesFrom(this.summaries);
    this.summaries = next;
    const bytes = differences.reduce((sum, { wholeBytes }) => sum + wholeBytes, 0);
    await cluster.meter.spend(Math.ceil(bytes / CACHED_BYTES_PER_STEP));
    return differences;
  }
}

/** As {@link readView}, for a caller that only looks up keys. */
export function readSummaries<T>(cluster: ControllerClient, view: View<T>): Promise<Summaries<T>> {
  const { name, version = '', resource, filter, summarize } = view;
  const { sent, kept } = splitSelector(filter);
  return read(
    cluster,
    name,
    kept.length > 0 ? version + JSON.stringify(kept) : version,
    queryOf(resource, sent),
    (record) => {
      const object = decodeStored(record);
      const { labels = {} } = object.metadata;
      return kept.every((one) => holds(one, ownValue(labels, one.key))) ? summarize(object) : undefined;
    },
  );
}

/** The summaries of {@link readView}, in a new array. */
export async function readList<T>(cluster: ControllerClient, view: View<T>): Promise<T[]> {
  return [...(await readView(cluster, view)).values()];
}

/** As {@link readSummaries}, without reading any value. */
export function readKeys(cluster: ControllerClient, resource: Resource, filter: Filter): Promise<Summaries<true>> {
  if (splitSelector(filter).kept.length > 0)
    return readSummaries<true>(cluster, { name: '', resource, filter, summarize: () => true });
  return read(cluster, '', '', { ...queryOf(resource, filter), keysOnly: true }, () => true);
}

function splitSelector(filter: Filter): { sent: Filter; kept: Requirement[] } {
  const { selector } = filter;
  if (selector === undefined) return { sent: filter, kept: [] };
  let room = MAX_SELECTOR_SIZE;
  const { labels = [], kept = [] } = Object.groupBy(selector.labels, (one) => {
    room -= 1 + ('values' in one ? one.values.length : 0);
    return room < 0 ? 'kept' : 'labels';
  });
  return { sent: { ...filter, selector: { ...selector, labels } }, kept };
}

/** Takes no lock, which a paused item would keep. Each reader builds on the snapshot that it found, and the newest stays. */
async function read<T>(
  cluster: ControllerClient,
  name: string,
  version: string,
  query: Query,
  summarize: Summarize<T>,
): Promise<Summaries<T>> {
  const cache = cluster.connection.run.views;
  const id = JSON.stringify([name, query]);
  const empty: CachedView<T> = { version, revision: 0, summaries: new Summaries(), unsaved: 0 };
  const base = (await cache.get(id, version, cluster.meter)) as CachedView<T> | undefined;
  const next =
    (base && (await refresh(cluster, query, base, summarize))) ?? (await refresh(cluster, query, empty, summarize))!;
  await cache.offer(id, next, cluster.meter);
  cluster.viewsRead.add(id);
  return next.summaries;
}

/**
 * Pages are read at different revisions. The result has that of the first, so the next refresh reads again whatever
 * changed between them. Undefined if `base` has writes that a recovery has lost.
 */
async function refresh<T>(
  cluster: ControllerClient,
  query: Query,
  base: CachedView<T>,
  summarize: Summarize<T>,
): Promise<CachedView<T> | undefined> {
  const { summaries, version } = base;
  const since = { revision: base.revision, records: summaries.records };
  const changes: Changes<T> = new Map();
  let [revision, isLost]: [Revision | undefined, boolean] = [undefined, false];
  let latest: Entry<T> | undefined;
  const take = async (record: StoredRecord): Promise<void> => {
    isLost ||= record.modRevision <= base.revision;
    if (isLost) return;
    if (!query.keysOnly) await cluster.meter.spend(stepsOfBytes(record.value.length + version.length));
    const before = summaries.entryUpTo(record.key);
    const like = before && !(latest && isBefore(before.key, latest.key)) ? before : latest;
    latest = entryOf(record, summarize(record), like);
    changes.set(record.key, latest);
  };
  const visit = async (records: readonly StoredRecord[], removed: string[]): Promise<void> => {
    for (const key of removed) if (summaries.entryAt(key)) changes.set(key, undefined);
    for (const record of records)
      if (summaries.entryAt(record.key)?.revision !== record.modRevision) await take(record);
  };
  let pages = 0;
  const pause = async (): Promise<void> => {
    if (++pages % PAGES_PER_STEP === 0) await cluster.pause(false);
  };
  const { keyspace, run } = cluster.connection;
  const recent = run.store.covers(query, base)
    ? await run.store.changesOf(query, base, (await keyspace.get([], { type: 'linearizable' })).revision)
    : undefined;
  revision = recent?.revision;
  if (recent !== undefined) await visit(recent.records, recent.removed!);
  else
    await pageByPage(pause, (after) =>
      visitPage(keyspace, { ...query, after, since }, async (records, page, last) => {
        revision ??= page.revision;
        const removed = page.removed ?? keysMissing(summaries.between(after, last), records);
        await visit(records, removed);
        // The replica need not search its history again for each further page.
        if (page.removed === undefined) since.records = 0;
      }),
    );
  if (isLost) return undefined;
  return {
    version,
    revision: revision!,
    summaries: summaries.with(changes),
    wasSaved: base.wasSaved,
    unsaved: base.unsaved + changes.size,
  };
}

/** The keys that an ordinary page shows to be gone, of the entries in its range. */
function keysMissing(covered: readonly Entry<unknown>[], page: readonly StoredRecord[]): string[] {
  const present = new Set(page.map(({ key }) => key));
  return covered.map(({ key }) => key).filter((key) => !present.has(key));
}
