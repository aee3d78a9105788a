/**
 * The storage limit of `system`. It binds every object of every client but the operator and the Cluster controller. Once it
 * is reached, writes are charged to their client's share of a reserve, in a record that commits with them.
 */

import { Buffer } from 'node:buffer';
import { isSuperuser } from '../apiserver/authz/index.ts';
import type { Attributes, Charge, Plugin, RequestContext } from '../apiserver/context/context.ts';
import { storageExceeded } from '../apiserver/flowcontrol/limits/errors.ts';
import { accountOf } from '../apiserver/tenants/client-account.ts';
import { CLUSTERS_PREFIX, OWNER_LABEL, TENANCY_GROUP } from '../apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../apiserver/tenants/tenant.ts';
import { shardSize } from '../keyspace/admin/size.ts';
import type { KubeObject } from '../machinery/api/object.ts';
import { jsonText } from '../machinery/codec/json/json.ts';
import { atRevision } from '../protocol/storage/at-revision.ts';
import { parseJson, putJson } from '../protocol/storage/json-record.ts';
import type { StoredRecord } from '../protocol/storage/keyspace.ts';
import { type Account, FairShares } from '../util/fair-shares.ts';
import { ownerId } from './lifecycle/guards/owners.ts';
import { mayEscalate } from './lifecycle/guards/privileges.ts';
import { eachRecord } from './lifecycle/objects.ts';

const RESERVE_KEY = '/gunwale/storage-reserve';
const RESERVE_SHARE = 1 / 4;
const MAX_RESERVE_BYTES = 32 << 20;
/** The rows and index entries of an object, and the status that a Cluster gets. */
const OVERHEAD_BYTES = 4 << 10;
/** Enough to suspend a cluster, change its TTL or record who removed a finalizer. */
const SMALL_CHANGE_BYTES = 1024;

type Ledger = [account: Account, bytes: number][];

const sizeOf = (object: KubeObject): number => Buffer.byteLength(jsonText(object));
const finalizerCount = ({ metadata }: KubeObject): number => metadata.finalizers?.length ?? 0;
const isCluster = ({ resource }: Attributes): boolean =>
  resource.group === TENANCY_GROUP && resource.resource === 'clusters';

function grows(attributes: Attributes, object: KubeObject): boolean {
  const { old } = attributes;
  if (old === undefined) return true;
  const isBounded = isCluster(attributes) || finalizerCount(object) < finalizerCount(old);
  return sizeOf(object) > sizeOf(old) + (isBounded ? SMALL_CHANGE_BYTES : 0);
}

/** Whether the user's Cluster objects alone exceed a share. Reads no more than that. */
async function ownsMoreThanShare({ keyspace, user }: RequestContext, reserve: number): Promise<boolean> {
  const labels = [{ op: 'in' as const, key: OWNER_LABEL, values: [await ownerId(user.name)] }];
  const [account, unused] = [accountOf(user), new FairShares()];
  let bytes = 0;
  for await (const { value } of eachRecord(keyspace, { prefix: CLUSTERS_PREFIX, selector: { labels, fields: [] } })) {
    bytes += value.length;
    if (!unused.fitsReserve(account, bytes, reserve)) return true;
  }
  return false;
}

/** Undefined if the bytes exceed the account's share. */
function reserveCharge(
  record: StoredRecord | undefined,
  account: Account,
  bytes: number,
  reserve: number,
): Charge | undefined {
  const ledger = parseJson<Ledger>(record) ?? [];
  const shares = new FairShares();
  for (const entry of ledger) shares.add(...entry);
  if (!shares.fitsReserve(account, bytes, reserve)) return undefined;
  const own = ledger.find(([other]) => other.join('/') === account.join('/'));
  if (own === undefined) ledger.push([account, bytes]);
  else own[1] += bytes;
  return { conditions: [atRevision(RESERVE_KEY, record?.modRevision)], operations: [putJson(RESERVE_KEY, ledger)] };
}

async function charge({ env, system }: Deployment, attributes: Attributes): Promise<Charge | undefined> {
  const { ctx, object } = attributes;
  const limit = ctx.config.limits?.storage ?? Infinity;
  if (limit === Infinity || object === undefined || isSuperuser(ctx.user) || !grows(attributes, object))
    return undefined;
  const [size = 0, { records }] = await Promise.all([
    shardSize(env, system.ref),
    ctx.keyspace.get([RESERVE_KEY], { type: 'leader' }),
  ]);
  const [record] = records;
  if (size < limit) return record && { conditions: [], operations: [{ type: 'delete', key: RESERVE_KEY }] };
  if (isCluster(attributes) && (await mayEscalate(ctx, object.metadata.name ?? ''))) return undefined;
  const reserve = Math.min(limit * RESERVE_SHARE, MAX_RESERVE_BYTES);
  // History keeps the whole object and the whole ledger once more.
  const bytes = sizeOf(object) + OVERHEAD_BYTES + (record?.value.length ?? 0);
  const charged = reserveCharge(record, accountOf(ctx.authenticated ?? ctx.user), bytes, reserve);
  if (charged === undefined || (await ownsMoreThanShare(ctx, reserve))) throw storageExceeded(limit);
  return charged;
}

export const storageShares = (deployment: Deployment): Plugin => ({
  name: 'StorageShares',
  operations: ['CREATE', 'UPDATE'],
  charge: (attributes) => charge(deployment, attributes),
});
