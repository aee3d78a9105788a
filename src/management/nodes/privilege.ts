/**
 * Who may put nodes on the server's machine. A pod on a node is root there, so that takes `escalate`. Another user may ask
 * for nodes that the operator has given a host for. The cluster is then marked, so that it never falls back to the server.
 */
import type { Attributes, RequestContext } from '../../apiserver/context/context.ts';
import { CLUSTER_RESOURCE, type ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { LOCAL_HOST, NODES_ASKED_BY_ANNOTATION } from '../../apiserver/tenants/node-hosts.ts';
import { forbidden } from '../../machinery/status/status.ts';
import { mayEscalate } from '../lifecycle/guards/privileges.ts';
import { differs } from '../lifecycle/guards/validation.ts';
import { annotatedOwner } from '../lifecycle/objects.ts';
import { covers, grantsOf, isLeftTo, LOCAL_GRANT, localHostRemedy } from './placement.ts';

/** Describes a change that starts nodes, or lets the writer run pods on them. */
function nodeChange({ spec }: ClusterObject, old: ClusterObject | undefined): string | undefined {
  if (spec.nodes! > (old?.spec.nodes ?? 0)) return 'asking for nodes';
  if (old?.spec.suspended && !spec.suspended) return 'resuming a cluster with nodes';
  // The settings decide who is an administrator.
  return differs(spec.settings, old?.spec.settings) ? 'changing spec.settings of a cluster with nodes' : undefined;
}

function requireOtherHost(
  ctx: RequestContext,
  cluster: ClusterObject,
  old: ClusterObject | undefined,
  change: string,
): Promise<void> {
  return ctx.policy.decide((bundle) => {
    const hasOther = grantsOf(bundle, ctx.now()).some((grant) => isLeftTo(grant, cluster));
    if (hasOther && old?.status?.nodeHost?.name !== LOCAL_HOST) return;
    const why = `${change} on the server's machine requires the verb "escalate" on the cluster`;
    throw forbidden(CLUSTER_RESOURCE, cluster.metadata.name, why);
  });
}

/** The value of the mark after this write. An empty value asks to remove it. */
async function askedBy(
  ctx: RequestContext,
  cluster: ClusterObject,
  old: ClusterObject | undefined,
): Promise<string | undefined> {
  if (!cluster.spec.nodes || !covers(LOCAL_GRANT, cluster)) return undefined;
  const [sent, earlier] = [cluster, old].map((one) => one?.metadata.annotations?.[NODES_ASKED_BY_ANNOTATION]);
  const { name } = cluster.metadata;
  if (old?.spec.nodes && !covers(LOCAL_GRANT, old) && sent !== '') {
    ctx.warnings.push(`the previous owner's nodes do not move to the server's machine. ${localHostRemedy(name)}`);
    return annotatedOwner(old);
  }
  const change = nodeChange(cluster, old);
  if (change === undefined && sent !== '') return earlier;
  if (await mayEscalate(ctx, name)) return sent === '' ? undefined : earlier;
  await requireOtherHost(ctx, cluster, old, change ?? 'allowing nodes');
  return ctx.user.name;
}

/** `object` has annotations and a spec with its defaults, whose fields may have any type. */
export async function admitNodes({ ctx, object, old }: Attributes): Promise<void> {
  const user = await askedBy(ctx, object as unknown as ClusterObject, old as ClusterObject | undefined);
  if (user === undefined) delete object!.metadata.annotations![NODES_ASKED_BY_ANNOTATION];
  else object!.metadata.annotations![NODES_ASKED_BY_ANNOTATION] = user;
}
