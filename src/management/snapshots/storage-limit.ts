/**
 * Whether copied objects fit a cluster. Their batches bypass the replicas' quota, which would count the log too. Each shard
 * has the whole limit, so an object counts against the shard that it is copied to. Events never prevent a copy: they are
 * left out if they do not fit.
 */
import { Placement, type ShardSpec } from '../../keyspace/shared/shards.ts';
import { EVENT_SHARE } from '../../protocol/groups/replica-settings.ts';
import { encodeProposal, PROPOSAL_ID_LENGTH } from '../../protocol/storage/commands.ts';
import { EVENTS_PREFIX, LEASES_PREFIX, type Operation } from '../../protocol/storage/keyspace.ts';

/** What an event's rows and index entries take beyond its own bytes, as measured in a replica's database. */
const EVENT_OVERHEAD_BYTES = 1024;

export interface CopySize {
  /** Of all but events and leases. Release 0.3.0 counts those here too. */
  bytes: number;
  eventBytes?: number;
  events?: number;
  leaseBytes?: number;
  /** Of one object. */
  largest?: number;
}

interface Limits {
  storageQuotaBytes: number;
  tenant: { shards: readonly ShardSpec[] };
}

export const storedBytes = (operations: Operation[]): number =>
  encodeProposal(new Uint8Array(PROPOSAL_ID_LENGTH), { conditions: [], operations }, undefined).length;

export const isEvent = ({ key }: { key: string }): boolean => key.startsWith(EVENTS_PREFIX);

export function addObject(size: CopySize, key: string, bytes: number): void {
  const part = isEvent({ key }) ? 'eventBytes' : key.startsWith(LEASES_PREFIX) ? 'leaseBytes' : 'bytes';
  size[part] = (size[part] ?? 0) + bytes;
  if (isEvent({ key })) size.events = (size.events ?? 0) + 1;
  size.largest = Math.max(size.largest ?? 0, bytes);
}

/** Without events, in the shard that holds `key`. */
function bytesBeside({ bytes, leaseBytes = 0 }: CopySize, { tenant }: Limits, key: string): number {
  const placement = new Placement(tenant.shards);
  const shard = placement.of(key);
  return (shard === placement.of('') ? bytes : 0) + (shard === placement.of(LEASES_PREFIX) ? leaseBytes : 0);
}

/** The quota is checked before a write, so a full shard exceeds it by up to one object. */
export const fitsQuota = (size: CopySize, limits: Limits): boolean =>
  ['', LEASES_PREFIX].every((key) => bytesBeside(size, limits, key) - (size.largest ?? 0) <= limits.storageQuotaBytes);

/** Beside other objects, events get the share that a replica gives them. */
export function eventsFit(size: CopySize, limits: Limits): boolean {
  const others = bytesBeside(size, limits, EVENTS_PREFIX);
  const quota = limits.storageQuotaBytes;
  const room = others === 0 ? quota : quota * EVENT_SHARE - others - (size.events ?? 0) * EVENT_OVERHEAD_BYTES;
  return size.eventBytes === undefined || size.eventBytes - (size.largest ?? 0) <= room;
}
