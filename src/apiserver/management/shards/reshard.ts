/**
 * Changes the shard map of a cluster that serves no clients. Each phase begins with a write of the settings, and every other
 * write is conditional on the progress record. So an attempt can end anywhere, and one that is overtaken changes nothing.
 *
 * It closes the source, raises the target's revision above it, copies, switches the map and deletes the originals. Moved
 * events start a new lifetime.
 */

import { collectWork } from '../../../keyspace/collect-work.ts';
import { isShardedBy, MAIN, prefixesOf, SHARDABLE, type ShardSpec } from '../../../keyspace/shards.ts';
import { visitPage } from '../../../keyspace/single-page.ts';
import { ifShardGone } from '../../../keyspace/tombstone.ts';
import { decodeStored } from '../../../machinery/codec/stored.ts';
import { beginEpoch } from '../../../protocol/epoch.ts';
import { compactEveryShard, type Operation, type StoredRecord } from '../../../protocol/keyspace.ts';
import { REVISIONS_PER_MS } from '../../../protocol/recovery.ts';
import type { Steps } from '../../../util/steps.ts';
import type { StoredSettings } from '../../tenants/settings.ts';
import { shardsOf } from '../../tenants/settings-source.ts';
import type { Deployment, SettingsChange, Tenant, TenantRef } from '../../tenants/tenant.ts';
import { GuardedRecord, readJson } from '../guarded-record.ts';
import type { Entry } from '../snapshots/entries.ts';
import { revisionAt } from '../snapshots/reader.ts';
import { deletesOf, putJson, writeEntries } from '../snapshots/writer.ts';
import { markRetired, nextShard, sideRef } from './groups.ts';

const KEY = '/gunwale/resharding';

type Change = (stored: StoredSettings) => StoredSettings;

export interface Resharding {
  deployment: Deployment;
  tenant: Tenant;
  /** Adds the caller's own fence to each change of the settings. */
  fenced?: (change: Change) => SettingsChange;
}

interface Position {
  attempt: string;
  /** The keys up to this one are copied. */
  after: string;
}

class Progress extends GuardedRecord<Position> {
  protected readonly key: string = KEY;

  protected changed(): Error {
    return overtaken();
  }
}

const overtaken = (): Error => new Error('another attempt has taken over the change of shards');
const stateOf = ({ shards, resharding, retiredShards }: StoredSettings): string =>
  JSON.stringify([shards, resharding, retiredShards]);
const without = (specs: readonly ShardSpec[], others: readonly ShardSpec[]): ShardSpec[] =>
  specs.filter(({ name }) => !others.some((other) => other.name === name));
const homeOf = (shards: readonly ShardSpec[], resource: string): string =>
  shards.find(({ resources }) => resources.includes(resource))?.name ?? MAIN;

/** Where the replicas are now. */
export const currentRef = ({ ref }: Tenant, stored: StoredSettings | undefined): TenantRef => ({
  ...ref,
  ...stored?.moved,
});

export const needsResharding = (
  { source }: Tenant,
  stored: StoredSettings | undefined,
  wanted: readonly string[],
): boolean => stored?.resharding !== undefined || !isShardedBy(shardsOf(source, stored), wanted);

/** Gives each of `wanted` its own shard, and moves the other resources to `main`. Former shards are left as retired. */
export async function* reshard(job: Resharding, wanted: readonly string[]): Steps<void> {
  for (;;) {
    const stored = (await job.tenant.settings())!;
    if (!needsResharding(job.tenant, stored, wanted)) return;
    const to = stored.resharding?.to;
    if (stored.resharding === undefined) await plan(job, stored, wanted);
    else if (to !== undefined && isShardedBy(to, wanted)) yield* copy(job, stored, to);
    else yield* cleanUp(job, stored);
  }
}

/** Throws if another attempt has come further than `read`. */
function change(
  { tenant, fenced }: Resharding,
  read: StoredSettings,
  fields: Partial<StoredSettings>,
  alongside: Operation[],
): Promise<StoredSettings> {
  const apply: Change = (stored) => {
    if (stateOf(stored) !== stateOf(read) || stored.state !== read.state) throw overtaken();
    return { ...stored, ...fields };
  };
  return tenant.updateSettings(fenced?.(apply) ?? apply, alongside);
}

function retiring(stored: StoredSettings, specs: ShardSpec[]): Pick<StoredSettings, 'retiredShards'> {
  return specs.length === 0 ? {} : { retiredShards: [...(stored.retiredShards ?? []), ...specs] };
}

/** A group is on record before it is founded. */
async function plan(job: Resharding, stored: StoredSettings, wanted: readonly string[]): Promise<void> {
  const current = shardsOf(job.tenant.source, stored);
  const known = [...current, ...(stored.retiredShards ?? [])];
  for (const spec of stored.retiredShards ?? [])
    await markRetired(job.deployment, sideRef(currentRef(job.tenant, stored), spec));
  const chosen = await Promise.all(
    wanted.toSorted().map((resource) => {
      const next = current.find((spec) => isShardedBy([spec], [resource]));
      return next ? { next, orphans: [] } : nextShard(job.deployment, currentRef(job.tenant, stored), resource, known);
    }),
  );
  const resharding = { to: chosen.map(({ next }) => next) };
  await change(
    job,
    stored,
    {
      resharding,
      ...retiring(
        stored,
        chosen.flatMap(({ orphans }) => orphans),
      ),
    },
    [{ type: 'delete', key: KEY }],
  );
}

/** Fences the earlier attempts. The record writes through the map `shards`. */
async function takeOver(
  job: Resharding,
  read: StoredSettings,
  fields: Partial<StoredSettings>,
  shards: readonly ShardSpec[],
): Promise<[Progress, StoredSettings]> {
  const attempt = crypto.randomUUID();
  const after = (await readJson<Position>(job.tenant, KEY))?.value.after ?? '';
  const resharding = { ...read.resharding, ...fields.resharding, attempt };
  const stored = await change(job, read, { ...fields, resharding }, [putJson(KEY, { attempt, after })]);
  const record = await readJson<Position>(job.tenant, KEY);
  if (record?.value.attempt !== attempt) throw overtaken();
  return [new Progress(job.tenant.withShards(shards), record.value, record.revision), stored];
}

async function* copy(job: Resharding, read: StoredSettings, planned: ShardSpec[]): Steps<void> {
  const { deployment, tenant } = job;
  const from = shardsOf(tenant.source, read);
  const found = async (spec: ShardSpec): Promise<ShardSpec> =>
    from.find(({ name }) => name === spec.name) ?? {
      ...spec,
      replicas: [...(await deployment.sideGroups.found(sideRef(currentRef(tenant, read), spec)))],
    };
  const to = await Promise.all(planned.map(found));
  const [progress, stored] = await takeOver(job, read, { resharding: { to } }, to);
  const source = tenant.withShards(from);
  for (const [resource, prefix] of Object.entries(SHARDABLE))
    if (homeOf(from, resource) !== homeOf(to, resource)) yield* copyResource(deployment, source, prefix, progress);
  const retired = without(from, to);
  for (const { name } of retired) await collectWork(source.keyspace(), name).catch(ifShardGone);
  const shards = to.length + tenant.source.shards.length > 0 ? to : undefined;
  await change(job, stored, { shards, resharding: {}, ...retiring(stored, retired) }, [
    { type: 'delete', key: KEY },
    beginEpoch(Date.now()),
  ]);
}

/** Every new resourceVersion exceeds every old one. The objects of a source that has lost all its storage are given up. */
async function* copyResource(deployment: Deployment, source: Tenant, prefix: string, progress: Progress): Steps<void> {
  const revision = await closeShard(source, prefix).catch(ifShardGone);
  const advance = compactEveryShard(
    revision === undefined ? deployment.now().getTime() * REVISIONS_PER_MS : revision + 1,
  );
  await progress.commit([advance]);
  if (revision === undefined) return;
  const config = await source.config();
  const write = (records: StoredRecord[]): Promise<void> =>
    writeEntries(records.map(entryOf), config, (operations) => progress.commit([...operations, advance]));
  for (; ; yield) {
    const after = await visitPage(source.keyspace(), { prefix, after: progress.value.after }, write);
    if (after === undefined) return;
    await progress.update({ after });
  }
}

const entryOf = (record: StoredRecord): Entry => ({
  key: record.key,
  value: record.value,
  meta: record.meta,
  object: decodeStored(record),
});

/** Returns the shard's revision, once no write that was under way can commit there. */
async function closeShard(source: Tenant, prefix: string): Promise<number> {
  const keyspace = source.keyspace();
  const operations: Operation[] = [{ type: 'compact', key: prefix, advanceTo: 1 }];
  const { ok } = await keyspace.propose({ conditions: [], operations }, await keyspace.policyRevision());
  if (!ok) throw overtaken();
  return revisionAt(keyspace, prefix);
}

/** Removes from `main` what the map places elsewhere: the originals, or the copies of a change that was withdrawn. */
async function* cleanUp(job: Resharding, read: StoredSettings): Steps<void> {
  const shards = shardsOf(job.tenant.source, read);
  const withdrawn = without(read.resharding?.to ?? [], shards);
  const [progress, stored] = await takeOver(
    job,
    read,
    { resharding: { to: undefined }, ...retiring(read, withdrawn) },
    [],
  );
  const remove = (records: StoredRecord[]): unknown =>
    records.length > 0 && progress.commit([...deletesOf(records), compactEveryShard(1)]);
  for (const prefix of shards.flatMap(prefixesOf)) {
    await closeShard(job.tenant.withShards(shards), prefix).catch(ifShardGone);
    while ((await visitPage(progress.tenant.keyspace(), { prefix }, remove)) !== undefined) yield;
  }
  await change(job, stored, { resharding: undefined }, [{ type: 'delete', key: KEY }]);
}
