/** Bounds how often a user without `escalate` has all of a cluster read or written. The storage limit bounds each time. */

import { isSuperuser } from '../../apiserver/authz/index.ts';
import type { Attributes } from '../../apiserver/context/context.ts';
import {
  CLUSTER_RESOURCE,
  type ClusterObject,
  type ClusterSpec,
  versionOf,
} from '../../apiserver/tenants/cluster-resource.ts';
import { DAY_MS, limitCause, limitsOf } from '../../apiserver/tenants/limits.ts';
import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import type { UserInfo } from '../../machinery/api/identity.ts';
import { forbidden, tooManyRequests } from '../../machinery/status/status.ts';
import { traitsOfName } from '../../protocol/cluster-traits.ts';
import { atRevision } from '../../protocol/storage/at-revision.ts';
import { parseJson, putJson } from '../../protocol/storage/json-record.ts';
import { ownerId } from '../lifecycle/guards/owners.ts';
import { mayEscalate } from '../lifecycle/guards/privileges.ts';
import { differs } from '../lifecycle/guards/validation.ts';
import { readCluster } from '../lifecycle/objects.ts';

const ATTEMPTS = 64;

/** A cluster without snapshots can still be maintained. */
const KINDS = {
  download: { least: 0, title: 'snapshot downloads' },
  change: { least: 4, title: 'restores, moves, re-encryptions and version checks' },
};

interface Caller {
  deployment: Deployment;
  cluster: ClusterObject;
  user: UserInfo;
  mayEscalate(): Promise<boolean>;
}

/** A leaky bucket. It is empty after a day, when its record expires. */
interface Bucket {
  used: number;
  at: number;
}

/** Counts one operation, or throws 403. Each user has their own count, so that nobody can spend the owner's. */
export async function admitOperation(caller: Caller, kind: keyof typeof KINDS): Promise<void> {
  const { deployment, cluster, user } = caller;
  if (isSuperuser(user)) return;
  const { name, uid } = cluster.metadata;
  const limit = Math.max(
    KINDS[kind].least,
    limitsOf(cluster.spec, !traitsOfName(name).limitedByDefault).snapshotsPerDay,
  );
  if (limit === Infinity) return;
  const keyspace = deployment.system.keyspace();
  const key = `/gunwale/quotas/operations/${uid}/${kind}/${await ownerId(user.name)}`;
  let [record] = (await keyspace.get([key], { type: 'linearizable' })).records;
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const at = deployment.now().getTime();
    const last = parseJson<Bucket>(record) ?? { used: 0, at };
    const used = Math.max(0, Math.min(last.used, limit) - (Math.max(0, at - last.at) * limit) / DAY_MS) + 1;
    if (used > limit) {
      if (await caller.mayEscalate()) return;
      const wait = limit > 0 ? `try again in ${Math.ceil(((used - limit) * DAY_MS) / limit / 60_000)} min, or ` : '';
      const message = `the cluster allows ${limit} ${KINDS[kind].title} a day (spec.limits.snapshotsPerDay): ${wait}have the operator raise the limit`;
      throw forbidden(CLUSTER_RESOURCE, name, message, limitCause('snapshotsPerDay'));
    }
    const put = { ...putJson(key, { used, at } satisfies Bucket), ttlSeconds: DAY_MS / 1000 };
    const result = await keyspace.propose({ conditions: [atRevision(key, record?.modRevision)], operations: [put] });
    if (result.ok) return;
    if ('current' in result) record = result.current;
  }
  throw tooManyRequests(`too many concurrent ${KINDS[kind].title}, please try again`, 1);
}

/** Admission runs again after a conflict. */
const counted = new WeakSet<object>();

const layoutOf = ({ replicas, locations, shards = [], encryption }: ClusterSpec): unknown => [
  shards.toSorted(),
  replicas,
  locations,
  encryption?.keyVersion ?? 1,
];

/** For a write of a Cluster. A version is checked in a dry run too, and a clone's against its source. */
export async function admitBulkChange({ ctx, object, old, dryRun }: Attributes, deployment: Deployment): Promise<void> {
  if (isSuperuser(ctx.user) || counted.has(ctx.request)) return;
  const { spec } = object as unknown as ClusterObject;
  const cluster = (old as ClusterObject | undefined) ?? (spec.from && (await readCluster(ctx.keyspace, spec.from)));
  if (!cluster) return;
  const scans = spec.version !== (old ? cluster.spec.version : versionOf(cluster));
  const rewrites = old !== undefined && !dryRun && differs(layoutOf(spec), layoutOf(cluster.spec));
  if (!scans && !rewrites) return;
  const caller = { deployment, cluster, user: ctx.user, mayEscalate: () => mayEscalate(ctx, cluster.metadata.name) };
  await admitOperation(caller, 'change');
  counted.add(ctx.request);
}
