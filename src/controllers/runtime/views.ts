/** Summaries of the objects that pass a filter, brought up to date by reading only what has changed. */

import { type Query, visitPage } from '../../keyspace/shared/single-page.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { isBefore, positionOf, successor } from '../../protocol/key-order.ts';
import type { Requirement, Revision, StoredRecord } from '../../protocol/keyspace.ts';
import { holds } from '../../protocol/selector-match.ts';
import { ownValue } from '../../util/own.ts';
import { type ControllerClient, type Filter, queryOf } from './client.ts';
import { stepsOfBytes } from './step-meter.ts';
import { pageByPage } from './task.ts';
import type { CachedView } from './view-cache.ts';
import { type Changes, type Entry, entryOf, Summaries } from './view-snapshot.ts';

/** A replica cannot yield within a page, so it gets no more of a selector than so many keys and values. */
const MAX_SELECTOR_SIZE = 128;
/** For passing over cached summaries, here and in the caller. */
const CACHED_BYTES_PER_STEP = 4;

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
export function readView<T>(cluster: ControllerClient, view: View<T>): Promise<ReadonlyMap<string, T>> {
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

/** As {@link readView}, without reading any value. */
export function readKeys(
  cluster: ControllerClient,
  resource: Resource,
  filter: Filter,
): Promise<ReadonlyMap<string, true>> {
  if (splitSelector(filter).kept.length > 0)
    return readView<true>(cluster, { name: '', resource, filter, summarize: () => true });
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
): Promise<ReadonlyMap<string, T>> {
  const cache = cluster.connection.run.views;
  const id = JSON.stringify([name, query]);
  const empty: CachedView<T> = { version, revision: 0, summaries: new Summaries(), unsaved: 0 };
  const base = (await cache.get(id, version, cluster.meter)) as CachedView<T> | undefined;
  const next =
    (base && (await refresh(cluster, query, base, summarize))) ?? (await refresh(cluster, query, empty, summarize))!;
  await cache.offer(id, next, cluster.meter);
  await cluster.meter.spend(Math.ceil(next.summaries.wholeBytes / CACHED_BYTES_PER_STEP));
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
  const since = { revision: base.revision, records: summaries.all.length };
  const changes: Changes<T> = new Map();
  let [revision, isLost]: [Revision | undefined, boolean] = [undefined, false];
  let latest: Entry<T> | undefined;
  const take = async (record: StoredRecord): Promise<void> => {
    isLost ||= record.modRevision <= base.revision;
    if (isLost) return;
    if (!query.keysOnly) await cluster.meter.spend(stepsOfBytes(record.value.length + version.length));
    const before = summaries.all[positionOf(summaries.all, successor(record.key)) - 1];
    const like = before && !(latest && isBefore(before.key, latest.key)) ? before : latest;
    latest = entryOf(record, summarize(record), like);
    changes.set(record.key, latest);
  };
  await pageByPage(cluster.pause, (after) =>
    visitPage(cluster.connection.keyspace, { ...query, after, since }, async (records, page, last) => {
      revision ??= page.revision;
      const removed =
        page.removed?.filter((key) => summaries.entryAt(key)) ?? keysMissing(summaries.all, records, after, last);
      for (const key of removed) changes.set(key, undefined);
      for (const record of records)
        if (summaries.entryAt(record.key)?.revision !== record.modRevision) await take(record);
      // The replica need not search its history again for each further page.
      if (page.removed === undefined) since.records = 0;
    }),
  );
  if (isLost) return undefined;
  return { version, revision: revision!, summaries: summaries.with(changes), unsaved: base.unsaved + changes.size };
}

/** The keys that an ordinary page shows to be gone. It covers those after `after`, up to `last` if more follow. */
function keysMissing(
  entries: readonly Entry<unknown>[],
  page: readonly StoredRecord[],
  after: string,
  last: string | undefined,
): string[] {
  const present = new Set(page.map(({ key }) => key));
  const covered = entries.slice(
    positionOf(entries, successor(after)),
    last === undefined ? undefined : positionOf(entries, last),
  );
  return covered.map(({ key }) => key).filter((key) => !present.has(key));
}
