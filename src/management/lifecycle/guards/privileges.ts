/** The changes of a Cluster that affect the operator or other users, and so need the verb `escalate`. */
import { Buffer } from 'node:buffer';
import { requireAny } from '../../../apiserver/admission/permission.ts';
import { isSuperuser } from '../../../apiserver/authz/index.ts';
import type { RequestContext } from '../../../apiserver/context/context.ts';
import {
  CLUSTER_RESOURCE,
  type ClusterObject,
  type ClusterSpec,
  isBuiltIn,
  KEEP_SNAPSHOTS_ANNOTATION,
  LOST_REPLICAS_ANNOTATION,
  OWNER_ANNOTATION,
  SUSPENDED_BY_ANNOTATION,
  TENANCY_GROUP,
} from '../../../apiserver/tenants/cluster-resource.ts';
import { demandOf, limitsOf, raisesLimits } from '../../../apiserver/tenants/limits.ts';
import { at, list, mapOf } from '../../../machinery/api/fields.ts';
import type { JsonObject } from '../../../machinery/api/object.ts';
import { forbidden, StatusError } from '../../../machinery/status/status.ts';
import { traitsOfName } from '../../../protocol/cluster-traits.ts';

/** Every list and watch of Clusters carries the whole object, and every change stays in the history of `system`. */
const MAX_OBJECT_BYTES = 256 << 10;
/** More than the server adds to an object after admission. */
const SERVER_BYTES = 16 << 10;

/** Settings whose cost no limit counts. */
const BOUNDED_SETTINGS: [what: string, most: number, measure: (settings: JsonObject) => number][] = [
  ['authorization.authorizers', 16, (settings) => list(at(settings, 'authorization', 'authorizers')).length],
  ['hstsDirectives', 16, (settings) => list(settings.hstsDirectives).length],
  [
    'admission.EventRateLimit (sum of cacheSize)',
    16_384,
    (settings) =>
      list(at(settings, 'admission', 'EventRateLimit', 'limits')).reduce(
        (sum: number, limit) => sum + Number(mapOf(limit).cacheSize ?? 4096),
        0,
      ),
  ],
];

export function requireEscalate(ctx: RequestContext, name: string, action: string): Promise<void> {
  return requireAny(ctx, [{ verb: 'escalate', group: TENANCY_GROUP, resource: 'clusters', name }], () =>
    forbidden(CLUSTER_RESOURCE, name, `${action} requires the verb "escalate" on the cluster`),
  );
}

export async function mayEscalate(ctx: RequestContext, name: string): Promise<boolean> {
  if (isSuperuser(ctx.user)) return true;
  try {
    await requireEscalate(ctx, name, 'this');
    return true;
  } catch (error) {
    if (error instanceof StatusError && error.status.code === 403) return false;
    throw error;
  }
}

/** The operator's suspension freezes a cluster. Once it is being deleted, finalizers can still be removed. */
export async function requireUnfrozen(ctx: RequestContext, { metadata }: ClusterObject, action: string): Promise<void> {
  const by = metadata.annotations?.[SUSPENDED_BY_ANNOTATION];
  if (by === undefined || metadata.deletionTimestamp !== undefined || isSuperuser(ctx.user)) return;
  await requireEscalate(ctx, metadata.name, `the cluster is suspended by ${JSON.stringify(by)}, so ${action}`);
}

const objectBytes = ({ metadata, spec }: ClusterObject): number => Buffer.byteLength(JSON.stringify([metadata, spec]));

/** An object that is already far above the bound was stored by the operator or an earlier release. */
function outgrowsBound(cluster: ClusterObject, old: ClusterObject | undefined): boolean {
  const before = old === undefined ? 0 : objectBytes(old);
  return before <= MAX_OBJECT_BYTES + SERVER_BYTES && objectBytes(cluster) > Math.max(before, MAX_OBJECT_BYTES);
}

/** Describes the first privileged change of the object, apart from those of {@link costlyChange}. */
export function privilegedChange(
  cluster: ClusterObject,
  old: ClusterObject | undefined,
  userName: string,
): string | undefined {
  const { metadata, spec } = cluster;
  const [before, earlier] = [old?.spec ?? {}, old?.metadata.annotations ?? {}];
  if (metadata.annotations?.[OWNER_ANNOTATION] !== (earlier[OWNER_ANNOTATION] ?? userName))
    return 'setting another owner';
  if (earlier[SUSPENDED_BY_ANNOTATION] !== undefined && spec.suspended !== true)
    return `lifting the suspension by ${JSON.stringify(earlier[SUSPENDED_BY_ANNOTATION])}`;
  if (earlier[KEEP_SNAPSHOTS_ANNOTATION] === 'false' && metadata.annotations?.[KEEP_SNAPSHOTS_ANNOTATION] !== 'false')
    return `changing the annotation ${KEEP_SNAPSHOTS_ANNOTATION}`;
  if (metadata.annotations?.[LOST_REPLICAS_ANNOTATION] !== earlier[LOST_REPLICAS_ANNOTATION])
    return 'declaring replicas lost';
  if (isBuiltIn(metadata.name) && spec.version !== before.version) return 'changing the version of a built-in cluster';
  const allowed = new Set(before.egress?.allow);
  if (spec.egress?.allow?.some((destination) => !allowed.has(destination))) return 'adding to spec.egress';
  if (traitsOfName(metadata.name).trusted && before.egress?.allow !== undefined && spec.egress?.allow === undefined)
    return 'removing spec.egress of a built-in cluster';
  if (spec.settings?.ingress === 'public' && before.settings?.ingress !== 'public')
    return 'making its Ingresses public';
  if (outgrowsBound(cluster, old)) return `a Cluster object of more than ${MAX_OBJECT_BYTES >> 10}Ki`;
  return undefined;
}

/** Describes the first rise of a limit or of a bounded setting. What was stored may stay, and may be lowered. */
export function costlyChange(name: string, before: ClusterSpec, after: ClusterSpec): string | undefined {
  const isOperators = !traitsOfName(name).limitedByDefault;
  const [limits, asked, askedBefore] = [limitsOf(before, isOperators), demandOf(after), demandOf(before)];
  if (asked.simulatedNodes > Math.max(askedBefore.simulatedNodes, limits.simulatedNodes))
    return `more than ${limits.simulatedNodes} simulated nodes (spec.limits.simulatedNodes)`;
  if (asked.snapshotsPerDay > Math.max(askedBefore.snapshotsPerDay, limits.snapshotsPerDay))
    return `more than ${limits.snapshotsPerDay} snapshots a day (spec.limits.snapshotsPerDay)`;
  const defaultsOf = ({ limits: _, ...spec }: ClusterSpec) => limitsOf(spec, isOperators);
  if (raisesLimits(before.limits, after.limits, defaultsOf(before), defaultsOf(after))) return 'raising spec.limits';
  const [from, to] = [(before.settings ?? {}) as JsonObject, (after.settings ?? {}) as JsonObject];
  for (const [what, most, measure] of BOUNDED_SETTINGS)
    if (measure(to) > Math.max(most, measure(from))) return `more than ${most} in spec.settings.${what}`;
  const formatOf = (settings: JsonObject) => at(settings, 'auditLogOptions', 'format') ?? 'json';
  if (formatOf(to) !== formatOf(from)) return "changing the format of the operator's audit log";
  return undefined;
}
