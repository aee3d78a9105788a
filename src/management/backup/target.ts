/** Finds out whether a rebuild would destroy anything. */

import { GATEWAY_DEFINITIONS } from '../../apiserver/bootstrap/gateway-definitions.ts';
import { bootstrapObjects } from '../../apiserver/bootstrap/objects.ts';
import { identityOf, keyOfEntry } from '../../apiserver/bootstrap/records.ts';
import type { Config } from '../../apiserver/config/index.ts';
import { BUILT_IN_CLUSTERS, TENANCY_GROUP } from '../../apiserver/tenants/cluster-resource.ts';
import { shardsOf } from '../../apiserver/tenants/settings-source.ts';
import type { Deployment, Tenant } from '../../apiserver/tenants/tenant.ts';
import { ShardDeletedError } from '../../keyspace/routing/tombstone.ts';
import { prefixesOf } from '../../keyspace/shared/shards.ts';
import { GATEWAY_CLASS, GATEWAY_GROUP } from '../../machinery/meta/gateway.ts';
import { INGRESS_CLASS } from '../../machinery/meta/ingress.ts';
import {
  isTotalLoss,
  REGISTRY_PREFIX,
  SETTINGS_KEY,
  ShardAbsentError,
  StorageLostError,
  UnavailableError,
} from '../../protocol/storage/keyspace.ts';
import { clusterKey, eachRecord, readCluster } from '../lifecycle/objects.ts';
import { ifGivenUp, type ShardOwner, unlessGivenUp } from '../shards/availability.ts';
import { refusal } from './recreate.ts';

/** Where the management API's definitions and their APIService are. */
const API_GROUPS = ['apiextensions.k8s.io', 'apiregistration.k8s.io'];
/** What the server adds to a new cluster by itself, beside the bootstrap objects. */
const INCIDENTAL = ['events', 'leases', 'ipaddresses'];
const SIMULATED = ['minions', 'csinodes', 'storageclasses'];
const CLASS_KEYS = [
  `/registry/ingressclasses/${INGRESS_CLASS}`,
  `/registry/${GATEWAY_GROUP}/gatewayclasses/${GATEWAY_CLASS}`,
];
const GATEWAY_API_KEYS = [
  ...GATEWAY_DEFINITIONS.map((name) => `/registry/apiextensions.k8s.io/customresourcedefinitions/${name}`),
  ...['v1', 'v1beta1'].map((version) => `/registry/apiregistration.k8s.io/apiservices/${version}.${GATEWAY_GROUP}`),
];

const keysOfSettings = ({ ingress, gatewayApi }: Config): string[] => [
  ...(ingress === 'off' ? [] : CLASS_KEYS),
  ...(gatewayApi ? GATEWAY_API_KEYS : []),
];

export interface MissingStorage {
  includesMain: boolean;
  /** The voters of `main`, if that shard is the lost one. */
  members: number[] | undefined;
  /** Whether the cluster was deleted. Its replicas never serve again. */
  isPurged?: boolean;
}

/**
 * Undefined if every shard serves, or can be given up beside a `main` that does. Throws if a replica of another may still
 * have its data.
 */
export async function missingStorage({ system }: Deployment, tenant: Tenant): Promise<MissingStorage | undefined> {
  let missing: MissingStorage | undefined;
  for (const shard of [undefined, ...tenant.source.shards]) {
    const includesMain = shard === undefined;
    const key = includesMain ? SETTINGS_KEY : prefixesOf(shard)[0]!;
    try {
      const { policyRevision } = await tenant.keyspace().get([key], { type: 'linearizable' });
      // Nothing has been stored yet: a rebuild may have ended just after it founded the group.
      if (includesMain && policyRevision === 0) missing = { includesMain, members: undefined };
    } catch (error) {
      if (includesMain && error instanceof ShardDeletedError)
        return { includesMain, members: undefined, isPurged: true };
      const loss = error instanceof StorageLostError ? error.loss : undefined;
      const isTotal = loss !== undefined && isTotalLoss(loss);
      if (isTotal || error instanceof ShardAbsentError)
        missing ??= { includesMain, members: loss && includesMain ? [...loss.missing] : undefined };
      else if (includesMain || missing !== undefined) throw error;
      else await ifGivenUp({ tenant, cluster: await readCluster(system.keyspace(), tenant.ref.name) }, shard)(error);
    }
  }
  return missing;
}

/** A rebuild stops the cluster, so it must not begin beside a shard that can be neither cleared nor replaced. */
export async function requireUsableShards(owner: ShardOwner): Promise<void> {
  const { tenant } = owner;
  for (const shard of shardsOf(tenant.source, await tenant.settings())) {
    const probe = (): Promise<unknown> => tenant.keyspace().get([prefixesOf(shard)[0]!], { type: 'linearizable' });
    await unlessGivenUp(owner, shard, probe).catch((error: unknown) => {
      throw error instanceof UnavailableError ? refusal(tenant.ref.name, error.message) : error;
    });
  }
}

/** The key of an object that a new cluster does not have, if there is one. */
export async function firstUserObject(tenant: Tenant): Promise<string | undefined> {
  if (tenant.source.needsRecord && (await tenant.settings()) === undefined) return undefined;
  const config = await tenant.config();
  const objects = bootstrapObjects({
    config,
    now: new Date(0),
    identity: await identityOf(tenant.ref.uid),
    withLoopResults: true,
  });
  const own = new Set([...objects.map(keyOfEntry), ...BUILT_IN_CLUSTERS.map(clusterKey), ...keysOfSettings(config)]);
  const resources = [...INCIDENTAL, ...(config.simulatedNodes > 0 ? SIMULATED : [])];
  const isOwn = (key: string): boolean =>
    own.has(key) ||
    resources.includes(key.split('/')[2]!) ||
    (API_GROUPS.includes(key.split('/')[2]!) && key.endsWith(`.${TENANCY_GROUP}`));
  // The other shards hold only incidental objects.
  for await (const { key } of eachRecord(tenant.withShards([]).keyspace(), { prefix: REGISTRY_PREFIX, keysOnly: true }))
    if (!isOwn(key)) return key;
  return undefined;
}
