/** Annotations that record whether a change came from someone with `escalate`. */

import type { RequestContext } from '../../../apiserver/context/context.ts';
import {
  type ClusterObject,
  KEEP_SNAPSHOTS_ANNOTATION,
  LOST_REPLICAS_ANNOTATION,
  SUSPENDED_BY_ANNOTATION,
} from '../../../apiserver/tenants/cluster-resource.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { markFinalizers } from './finalizers.ts';
import { mayEscalate } from './privileges.ts';
import { differs } from './validation.ts';

const LAST_APPLIED = 'kubectl.kubernetes.io/last-applied-configuration';

function content({ spec, metadata: { labels, annotations, finalizers, ownerReferences } }: ClusterObject): unknown {
  const { [LAST_APPLIED]: _applied, [SUSPENDED_BY_ANNOTATION]: _by, ...rest } = annotations ?? {};
  return [spec, labels ?? {}, rest, finalizers ?? [], ownerReferences ?? []];
}

export const isChanged = (cluster: ClusterObject, old: ClusterObject): boolean =>
  differs(content(cluster), content(old));

/** Suspending a suspended cluster changes nothing, so such a write takes the suspension over from its owner. */
async function suspendedBy(
  ctx: RequestContext,
  cluster: ClusterObject,
  old: ClusterObject | undefined,
): Promise<string | undefined> {
  if (cluster.spec.suspended !== true) return undefined;
  const earlier = old?.metadata.annotations?.[SUSPENDED_BY_ANNOTATION];
  if (earlier !== undefined) return earlier;
  const suspends = old?.spec.suspended !== true || !isChanged(cluster, old);
  return suspends && (await mayEscalate(ctx, cluster.metadata.name)) ? ctx.user.name : undefined;
}

/** A cluster that has had a schedule keeps the terms under which its files were saved. */
async function keepSnapshots(
  ctx: RequestContext,
  { metadata, spec }: ClusterObject,
  old: ClusterObject | undefined,
): Promise<string | undefined> {
  const isFirstSchedule =
    spec.snapshots !== undefined && (old?.spec.snapshots ?? old?.status?.lastSnapshot) === undefined;
  const earlier = old?.metadata.annotations?.[KEEP_SNAPSHOTS_ANNOTATION];
  if (isFirstSchedule && !(await mayEscalate(ctx, metadata.name))) return 'false';
  return metadata.annotations?.[KEEP_SNAPSHOTS_ANNOTATION] ?? earlier;
}

/** `object` has annotations and a spec, whose fields may have any type. */
export async function setMarks(ctx: RequestContext, object: KubeObject, old: KubeObject | undefined): Promise<void> {
  const [cluster, before] = [object as unknown as ClusterObject, old as ClusterObject | undefined];
  const annotations = object.metadata.annotations!;
  const keep = await keepSnapshots(ctx, cluster, before);
  if (keep !== undefined) annotations[KEEP_SNAPSHOTS_ANNOTATION] = keep;
  // `kubectl replace` sends no annotations. An empty value withdraws the declaration.
  const lost = before?.metadata.annotations?.[LOST_REPLICAS_ANNOTATION];
  if (lost !== undefined) annotations[LOST_REPLICAS_ANNOTATION] ??= lost;
  await markFinalizers(ctx, cluster, before);
  const by = await suspendedBy(ctx, cluster, before);
  if (by === undefined) delete annotations[SUSPENDED_BY_ANNOTATION];
  else annotations[SUSPENDED_BY_ANNOTATION] = by;
}
