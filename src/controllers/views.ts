/** Summaries of the objects that pass a filter, brought up to date by reading only what has changed. */

import { collectionPrefix } from '../apiserver/resources/keys.ts';
import { type Query, visitPage } from '../keyspace/single-page.ts';
import type { KubeObject } from '../machinery/api/object.ts';
import type { Resource } from '../machinery/api/resource.ts';
import { decodeStored } from '../machinery/codec/stored.ts';
import type { Requirement, Revision, StoredRecord } from '../protocol/keyspace.ts';
import { holds } from '../protocol/selector-match.ts';
import { ownValue } from '../util/own.ts';
import type { Cluster, Filter } from './cluster.ts';
import { stepsOfBytes } from './step-meter.ts';
import { pageByPage } from './task.ts';
import { type Entry, entryOf, type Snapshot, snapshotOf } from './view-cache.ts';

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
 * record does. It may pause, so it must not be called from a visitor of `Cluster.each` or in parallel branches.
 */
export function readView<T>(cluster: Cluster, view: View<T>): Promise<ReadonlyMap<string, T>> {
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

/** As {@link readView}, without reading any value. */
export function readKeys(cluster: Cluster, resource: Resource, filter: Filter): Promise<ReadonlyMap<string, true>> {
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

const queryOf = (resource: Resource, { namespace = '', ...rest }: Filter): Query => ({
  ...rest,
  prefix: collectionPrefix(resource, namespace, []),
});

/** Takes no lock, which a paused item would keep. Each reader builds on the snapshot that it found, and the newest stays. */
async function read<T>(
  cluster: Cluster,
  name: string,
  version: string,
  query: Query,
  summarize: Summarize<T>,
): Promise<ReadonlyMap<string, T>> {
  const cache = cluster.connection.run.views;
  const id = JSON.stringify([name, query]);
  const base = (cache.get(id, version) ?? snapshotOf(0, [])) as Snapshot<T>;
  const next = await refresh(cluster, query, base, summarize, version.length);
  cache.offer(id, version, next);
  await cluster.meter.spend(Math.ceil(next.bytes / CACHED_BYTES_PER_STEP));
  return next.summaries;
}

/**
 * Pages are read at different revisions. The result has that of the first, so the next refresh reads again whatever
 * changed between them.
 */
async function refresh<T>(
  cluster: Cluster,
  query: Query,
  base: Snapshot<T>,
  summarize: Summarize<T>,
  versionBytes: number,
): Promise<Snapshot<T>> {
  const changes = new Map<string, Entry<T> | undefined>();
  let revision: Revision | undefined;
  let since = { revision: base.revision, records: base.entries.length };
  /** Set once the replica has responded with all records in place of the changed ones. */
  let earlier: Map<string, Entry<T>> | undefined;
  await pageByPage(cluster.pause, async (after) => {
    let restarts = false;
    const next = await visitPage(cluster.connection.keyspace, { ...query, after, since }, async (records, page) => {
      if (page.removed === undefined && earlier === undefined) {
        earlier = new Map(base.entries.map((entry) => [entry.key, entry]));
        [since, revision, restarts] = [{ revision: 0, records: 0 }, undefined, after !== ''];
        changes.clear();
        if (restarts) return;
      }
      revision ??= page.revision;
      for (const key of page.removed ?? []) changes.set(key, undefined);
      for (const record of records) {
        const known = earlier?.get(record.key);
        const isKnown = known?.revision === record.modRevision;
        if (!isKnown && !query.keysOnly) await cluster.meter.spend(stepsOfBytes(record.value.length + versionBytes));
        changes.set(record.key, isKnown ? known : entryOf(record, summarize(record)));
      }
    });
    return restarts ? '' : next;
  });
  const kept = earlier !== undefined ? [] : base.entries.filter(({ key }) => !changes.has(key));
  const added = [...changes.values()].filter((entry) => entry !== undefined);
  const isSame =
    kept.length + added.length === base.entries.length && added.every((entry) => earlier?.get(entry.key) === entry);
  return isSame ? { ...base, revision: revision! } : snapshotOf(revision!, kept.concat(added));
}
