/** Copies events or leases from one shard to another, within the storage limit of the destination. */

import type { Config } from '../../apiserver/config/index.ts';
import { formatBytes } from '../../apiserver/tenants/limits.ts';
import type { Deployment, Tenant } from '../../apiserver/tenants/tenant.ts';
import { shardSize } from '../../keyspace/admin/size.ts';
import { SHARDABLE, type ShardSpec } from '../../keyspace/shared/shards.ts';
import { visitPage } from '../../keyspace/shared/single-page.ts';
import { at, objects } from '../../machinery/api/fields.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { REVISIONS_PER_MS } from '../../protocol/groups/recovery.ts';
import { putJson, readJson } from '../../protocol/storage/json-record.ts';
import {
  compactEveryShard,
  type Operation,
  REGISTRY_PREFIX,
  type Revision,
  type StoredRecord,
} from '../../protocol/storage/keyspace.ts';
import type { Steps } from '../../util/steps.ts';
import type { Entry } from '../snapshots/entries.ts';
import type { EventLoss } from '../snapshots/events-left-out.ts';
import { revisionAt } from '../snapshots/reader.ts';
import { addObject, type CopySize, eventsFit, fitsQuota, storedBytes } from '../snapshots/storage-limit.ts';
import { clearPrefix, commitTo, operationsOf, writeEntries } from '../snapshots/writer.ts';
import { type ShardOwner, unlessGivenUp, wasGivenUp } from './availability.ts';
import { currentRef, homeOf } from './shard-map.ts';

export const POSITION_KEY = '/gunwale/resharding';
const CLOSE_ATTEMPTS = 10;

export interface Resharding extends ShardOwner {
  deployment: Deployment;
}

export interface MapChange {
  from: readonly ShardSpec[];
  to: readonly ShardSpec[];
}

/** The record of release 0.3.0 has none of these. A restore may have outdated it, so such a copy starts again. */
interface Position {
  /** By resource, the last key that is copied. */
  copied?: Record<string, string>;
  dropsEvents?: boolean;
}

const entryOf = (record: StoredRecord): Entry => ({
  key: record.key,
  value: record.value,
  meta: record.meta,
  object: decodeStored(record),
});

const movedResources = ({ from, to }: MapChange): string[] =>
  Object.keys(SHARDABLE).filter((resource) => homeOf(from, resource)?.name !== homeOf(to, resource)?.name);

/** A handle that reaches `main` and the resource's shard, so that the failure of a third holds nothing up. */
const reaching = (tenant: Tenant, spec: ShardSpec | undefined): Tenant => tenant.withShards(spec ? [spec] : []);

/** Throws if the leases that move to `main` do not fit there. Returns whether the events do. A new shard always has room. */
export async function* checkRoom(job: Resharding, change: MapChange): Steps<boolean> {
  const { deployment, tenant } = job;
  const incoming = movedResources(change).filter((resource) => homeOf(change.to, resource) === undefined);
  if (incoming.length === 0) return true;
  const config = await tenant.config();
  const limits = { storageQuotaBytes: config.storageQuotaBytes, tenant: { shards: change.to } };
  const used = await shardSize(deployment.env, currentRef(tenant, await tenant.settings()));
  const size: CopySize = { bytes: used ?? 0 };
  const measure = (records: StoredRecord[]): void => {
    for (const record of records) addObject(size, record.key, storedBytes(operationsOf(entryOf(record), config)));
  };
  // No replica has told its size.
  for (let after = used === undefined ? '' : undefined; after !== undefined; yield)
    after = await visitPage(reaching(tenant, undefined).keyspace(), { prefix: REGISTRY_PREFIX, after }, (records) => {
      for (const { value } of records) size.bytes += value.length;
    });
  for (const resource of incoming) {
    const source = homeOf(change.from, resource);
    const keyspace = reaching(tenant, source).keyspace();
    for (let after: string | undefined = ''; after !== undefined; yield) {
      after = await unlessGivenUp(job, source, () =>
        visitPage(keyspace, { prefix: SHARDABLE[resource]!, after }, measure),
      );
      if (resource === 'events' && !eventsFit(size, limits)) break;
    }
  }
  if (size.leaseBytes !== undefined && !fitsQuota(size, limits))
    throw new Error(
      `the leases do not fit beside the other objects within the storage limit of ${formatBytes(config.storageQuotaBytes)}: ` +
        'raise spec.limits.storage, delete objects, or keep their shard',
    );
  return eventsFit(size, limits);
}

/** Returns the shard's revision, once no write that was under way can commit there. */
export async function closeShard(source: Tenant, prefix: string): Promise<Revision> {
  const { records: keyspace, policy } = source.view();
  const operations: Operation[] = [{ type: 'compact', key: prefix, advanceTo: 1 }];
  for (let attempt = 0; attempt < CLOSE_ATTEMPTS; attempt++) {
    const { ok } = await keyspace.propose({ conditions: [], operations }, await policy.policyRevision());
    if (ok) return revisionAt(keyspace, prefix);
  }
  throw new Error("the cluster's policy keeps changing");
}

/** Continues from the stored position. Every new resourceVersion exceeds every old one. Returns why events are missing. */
export async function* copyResources(
  job: Resharding,
  change: MapChange,
  eventsHaveRoom?: boolean,
): Steps<EventLoss | undefined> {
  const { deployment, tenant } = job;
  const config = await tenant.config();
  const stored = (await readJson<Position>(tenant.keyspace(), POSITION_KEY))?.value;
  const copied = { ...stored?.copied };
  const dropsEvents = stored?.dropsEvents ?? !(eventsHaveRoom ?? (yield* checkRoom(job, change)));
  const save = (): Promise<unknown> =>
    commitTo(tenant)([putJson(POSITION_KEY, { copied, dropsEvents } satisfies Position)]);
  for (const resource of movedResources(change)) {
    const [prefix, spec] = [SHARDABLE[resource]!, homeOf(change.from, resource)];
    const [source, target] = [reaching(tenant, spec), reaching(tenant, homeOf(change.to, resource))];
    const revision = await unlessGivenUp(job, spec, () => closeShard(source, prefix));
    const advance = compactEveryShard(
      revision === undefined ? deployment.now().getTime() * REVISIONS_PER_MS : revision + 1,
    );
    await commitTo(target)([advance]);
    if (copied[resource] === undefined) yield* clearPrefix(target, prefix);
    if (revision === undefined || (resource === 'events' && dropsEvents)) continue;
    const write = (records: StoredRecord[]): Promise<void> =>
      writeEntries(records.map(entryOf).map(keepingLifetime(config)), config, (operations) =>
        commitTo(target)([...operations, advance]),
      );
    for (; ; yield) {
      const page = (): Promise<string | undefined> =>
        visitPage(source.keyspace(), { prefix, after: copied[resource] ?? '' }, write);
      const after = await unlessGivenUp(job, spec, page);
      if (after === undefined) break;
      copied[resource] = after;
      await save();
    }
  }
  if (!movedResources(change).includes('events')) return undefined;
  if (wasGivenUp(job, homeOf(change.from, 'events'))) return 'shard';
  return dropsEvents ? 'limit' : undefined;
}

/** Storage does not tell when an event expires, so its lifetime counts from the last time that the event itself records. */
const keepingLifetime =
  ({ eventTTLSeconds }: Config) =>
  (entry: Entry): Entry => {
    const { object } = entry;
    const times = [
      object.metadata.creationTimestamp,
      object.lastTimestamp,
      at(object, 'series', 'lastObservedTime'),
      ...objects(at(object, 'metadata', 'managedFields')).map(({ time }) => time),
    ];
    const written = Math.max(0, ...times.map((time) => Date.parse(String(time)) || 0));
    const age = written === 0 ? 0 : Math.max(0, Math.floor((Date.now() - written) / 1000));
    return { ...entry, maxTtlSeconds: Math.max(1, eventTTLSeconds - age) };
  };
