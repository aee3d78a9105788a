/**
 * Keeps each owner's clusters within their quota. Use is summed from the Cluster objects, so there is no counter to repair.
 * A write that adds to it commits on condition that no quota has changed and no other such write has committed since.
 */

import { decodeStored } from '../../../machinery/codec/stored.ts';
import {
  type Condition,
  type Keyspace,
  type Operation,
  PLAIN_META,
  type StoredRecord,
} from '../../../protocol/keyspace.ts';
import { refusal } from '../../admission/chain.ts';
import { isSuperuser } from '../../authz/index.ts';
import type { Attributes, Charge, Plugin } from '../../context/context.ts';
import {
  CLUSTERS_PREFIX,
  type ClusterObject,
  isBuiltIn,
  OWNER_ANNOTATION,
  OWNER_LABEL,
  TENANCY_GROUP,
} from '../../tenants/cluster-resource.ts';
import { formatBytes } from '../../tenants/limits.ts';
import { type OwnerQuota, QUOTAS_PREFIX } from '../../tenants/owner-quota.ts';
import { eachRecord } from '../lifecycle/objects.ts';
import { type Amounts, amountsOf, DIMENSIONS, type Dimension, limitOf, NOTHING } from './amounts.ts';
import { nameViolations } from './names.ts';

/** Written with every quota. Absent if there has never been one. */
const QUOTAS_KEY = '/gunwale/quotas/changed';

/** Owners share 256 records, so that none has to be deleted. */
const growthKey = (ownerId: string): string => `/gunwale/quotas/growth/${ownerId.slice(0, 2)}`;

const touch = (key: string): Operation => ({ type: 'put', key, value: new Uint8Array(), meta: PLAIN_META });

const unchanged = (key: string, record: StoredRecord | undefined): Condition =>
  record === undefined ? { type: 'absent', key } : { type: 'revision', key, revision: record.modRevision };

export const touchQuotas = (): Charge => ({ conditions: [], operations: [touch(QUOTAS_KEY)] });

async function* ownedBy<T>(keyspace: Keyspace, prefix: string, ownerIds: string[]): AsyncGenerator<T> {
  const labels = [{ op: 'in' as const, key: OWNER_LABEL, values: ownerIds }];
  for await (const record of eachRecord(keyspace, { prefix, selector: { labels, fields: [] } }))
    yield decodeStored(record) as unknown as T;
}

/** What the owner's other clusters take. */
async function usedBeside(keyspace: Keyspace, ownerId: string, name: string): Promise<Amounts> {
  const used = { ...NOTHING };
  for await (const cluster of ownedBy<ClusterObject>(keyspace, CLUSTERS_PREFIX, [ownerId])) {
    if (cluster.metadata.name === name || isBuiltIn(cluster.metadata.name)) continue;
    const amounts = amountsOf(cluster);
    for (const dimension of ['clusters', 'replicas', 'storage'] as const) used[dimension] += amounts[dimension];
  }
  return used;
}

/** The strictest of the owner's own quotas that set this limit, else the default. */
function bindingQuota(quotas: OwnerQuota[], dimension: Dimension): OwnerQuota | undefined {
  const setting = quotas.filter(({ spec }) => spec[dimension] !== undefined);
  const own = setting.filter(({ spec }) => spec.owner !== undefined);
  return own.sort((a, b) => limitOf(a.spec, dimension)! - limitOf(b.spec, dimension)!)[0] ?? setting[0];
}

interface Growth {
  cluster: ClusterObject;
  /** What the cluster took of this owner's quota before the write, and takes after it. */
  before: Amounts;
  after: Amounts;
}

function excess({ cluster, before, after }: Growth, others: Amounts, quota: OwnerQuota, name: Dimension): string[] {
  if (others[name] + after[name] <= limitOf(quota.spec, name)!) return [];
  const show = name === 'storage' ? formatBytes : String;
  const use =
    name === 'maxTTL'
      ? `ttl=${cluster.spec.ttl ?? 'none'}`
      : `${name}=${show(after[name] - before[name])}, used: ${name}=${show(others[name] + before[name])}`;
  return [`exceeded quota: ${quota.metadata.name}, requested: ${use}, limited: ${name}=${quota.spec[name]}`];
}

async function charge(attributes: Attributes, contended: boolean): Promise<Charge | undefined> {
  const { keyspace, user } = attributes.ctx;
  const cluster = attributes.object as unknown as ClusterObject;
  const old = attributes.old as unknown as ClusterObject | undefined;
  const { name, labels, annotations } = cluster.metadata;
  const [id, owner] = [labels![OWNER_LABEL]!, annotations![OWNER_ANNOTATION]];
  const before = old?.metadata.labels?.[OWNER_LABEL] === id ? amountsOf(old) : NOTHING;
  const growth: Growth = { cluster, before, after: amountsOf(cluster) };
  const growing = DIMENSIONS.filter((dimension) => growth.after[dimension] > before[dimension]);
  if (growing.length === 0 || isBuiltIn(name)) return undefined;

  // After a conflict, writers queue at the leader instead of racing again.
  const key = growthKey(id);
  const [grown] = contended ? (await keyspace.get([key], { type: 'turn' })).records : [];
  const { records } = await keyspace.get(contended ? [QUOTAS_KEY] : [QUOTAS_KEY, key], { type: 'leader' });
  const conditions = [unchanged(QUOTAS_KEY, records[0])];
  if (records[0] === undefined) return { conditions, operations: [] };

  // The default is for tenants: it would stop the operator from creating a cluster without a TTL.
  const ids = owner === user.name && isSuperuser(user) ? [id] : [id, ''];
  const [quotas, others] = await Promise.all([
    Array.fromAsync(ownedBy<OwnerQuota>(keyspace, QUOTAS_PREFIX, ids)),
    usedBeside(keyspace, id, name),
  ]);
  const reasons = growing.flatMap((dimension) => {
    const quota = bindingQuota(quotas, dimension);
    return quota === undefined ? [] : excess(growth, others, quota, dimension);
  });
  if (growing.includes('clusters'))
    reasons.push(...nameViolations(name, { id, uid: owner === user.name ? user.uid : undefined }, quotas));
  if (reasons.length > 0) {
    // This read lets the next writer in the queue go.
    if (contended) await keyspace.get([key], { type: 'linearizable' });
    const causes = reasons.map((message) => ({ reason: 'OwnerQuotaExceeded', message }));
    throw refusal(attributes, `owner ${JSON.stringify(owner)} ${reasons.join('; ')}`, causes);
  }
  if (quotas.length > 0) conditions.push(unchanged(key, contended ? grown : records[1]));
  return { conditions, operations: [touch(key)] };
}

export const quotaEnforcement: Plugin = {
  name: 'OwnerQuota',
  resources: [`${TENANCY_GROUP}/clusters`],
  operations: ['CREATE', 'UPDATE'],
  charge,
};
