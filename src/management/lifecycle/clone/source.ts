/** The source of a clone: checked at admission and pinned by uid, so a later cluster of that name is never copied. */

import { refusal } from '../../../apiserver/admission/chain.ts';
import { requireAny } from '../../../apiserver/admission/permission.ts';
import type { Attributes } from '../../../apiserver/context/context.ts';
import {
  CLUSTER_KIND,
  type ClusterObject,
  isReady,
  OWNER_ANNOTATION,
  SOURCE_ANNOTATION,
  TENANCY_GROUP,
} from '../../../apiserver/tenants/cluster-resource.ts';
import type { Deployment, Tenant } from '../../../apiserver/tenants/tenant.ts';
import { isObject, type JsonObject } from '../../../machinery/api/object.ts';
import { causes, invalid, type StatusCause, type StatusError } from '../../../machinery/status/status.ts';
import type { Placement } from '../../../protocol/groups/placement.ts';
import { cloneRefusal } from '../../jurisdiction.ts';
import { nodesAskedBy } from '../../nodes/placement.ts';
import { type ManagedCluster, PermanentError } from '../../operations.ts';
import { haveSameOwner } from '../../quotas/operator-limits.ts';
import { RANGE_FIELD } from '../guards/validation.ts';
import { annotatedOwner, ownerOf, publishedTenant, readCluster } from '../objects.ts';
import { requireCopyAllowed } from './permission.ts';

/** Another user's pods would be root on the host of the clone's owner, so that owner has to ask for nodes. */
function inheritNodes({ ctx, object }: Attributes, spec: JsonObject, source: ClusterObject): void {
  const { nodes } = source.spec;
  if (!nodes || spec.nodes !== undefined) return;
  const clone = object as unknown as ClusterObject;
  // `default` is the operator's, whichever owner it names.
  const isOwn = haveSameOwner(source, clone) || ownerOf(source) === ownerOf(clone);
  const author = nodesAskedBy(source) ?? annotatedOwner(source);
  if (isOwn && nodesAskedBy(source) === undefined) spec.nodes = nodes;
  else
    ctx.warnings.push(
      `the clone gets no nodes, because the pods of ${JSON.stringify(author)} would be root on their host. If you trust them, ask with --nodes ${nodes} or spec.nodes`,
    );
}

/** Returns the source. Also gives the clone its source's Service range, since the copied Services keep their addresses. */
export async function admitClone(
  attributes: Attributes,
  spec: JsonObject,
  deployment: Deployment,
): Promise<ClusterObject | undefined> {
  const { from } = spec;
  if (typeof from !== 'string') return undefined;
  const { ctx, name, object } = attributes;
  const reject = (cause: StatusCause): StatusError => invalid(CLUSTER_KIND, name, [cause]);
  if (from === 'system') throw reject(causes.invalid('spec.from', from, 'this cluster cannot be cloned'));
  const source = await readCluster(ctx.keyspace, from);
  if (source === undefined) throw reject(causes.notFound('spec.from', from));
  if (source.metadata.annotations?.[OWNER_ANNOTATION] !== ctx.user.name) {
    const snapshot = { verb: 'get', group: TENANCY_GROUP, resource: 'clusters', subresource: 'snapshot', name: from };
    await requireAny(ctx, [snapshot], () =>
      refusal(attributes, `cloning "${from}" requires "get" on its clusters/snapshot`),
    );
  }
  if (source.metadata.deletionTimestamp !== undefined)
    throw reject(causes.invalid('spec.from', from, 'this cluster is being deleted'));
  const tenant = isReady(source) ? await publishedTenant(deployment, source, 'asLastRead') : undefined;
  if (tenant === undefined) throw reject(causes.invalid('spec.from', from, 'this cluster is not ready'));
  object!.metadata.annotations![SOURCE_ANNOTATION] = tenant.ref.uid;
  if (source.spec.jurisdiction !== undefined) spec.jurisdiction ??= source.spec.jurisdiction;
  const outside = cloneRefusal(deployment, source.spec.jurisdiction, spec.jurisdiction as Placement['jurisdiction']);
  if (outside !== undefined) throw reject(causes.forbidden('spec.jurisdiction', outside));
  spec.settings ??= {};
  if (!isObject(spec.settings)) return source;
  if (!spec.settings.simulatedNodes && spec.settings.offline !== true) inheritNodes(attributes, spec, source);
  const { serviceClusterIPRange: range, kubernetesVersion } = await tenant.config();
  spec.version ??= kubernetesVersion;
  spec.settings.serviceClusterIPRange ??= range;
  if (spec.settings.serviceClusterIPRange !== range)
    throw reject(causes.invalid(RANGE_FIELD, spec.settings.serviceClusterIPRange, `must be the source's, ${range}`));
  return source;
}

/** Call it before each slice of the copy. Throws unless the copy may go on. */
export async function sourceOf({ deployment, cluster }: ManagedCluster): Promise<Tenant> {
  const { metadata, spec } = cluster;
  const source = await deployment.find(spec.from!, 'asLastRead');
  if (source === undefined || source.ref.uid !== metadata.annotations?.[SOURCE_ANNOTATION])
    throw new PermanentError(`cluster "${spec.from}" was deleted before it was copied; delete this cluster`);
  const outside = cloneRefusal(deployment, source.ref.placement.jurisdiction, spec.jurisdiction);
  if (outside !== undefined) throw new PermanentError(`${outside}; delete this cluster`);
  await requireCopyAllowed(deployment, cluster);
  return source;
}
