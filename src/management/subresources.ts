/** Operations on a cluster, served at `clusters/NAME/SUBRESOURCE` in `system`. */

import { readBody } from '../apiserver/context/body.ts';
import type { RequestContext } from '../apiserver/context/context.ts';
import { CLUSTER_RESOURCE, isReady } from '../apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../apiserver/tenants/tenant.ts';
import type { RequestInfo } from '../machinery/api/identity.ts';
import { badRequest, conflict, methodNotSupported, notFound } from '../machinery/status/status.ts';
import { mayIssueCredentials } from './credentials/permission.ts';
import { mayEscalate, requireEscalate, requireUnfrozen } from './lifecycle/guards/privileges.ts';
import { publishedTenant, readCluster } from './lifecycle/objects.ts';
import { beginningBy } from './operation-deadline.ts';
import type { Subresource } from './operations.ts';

/** Loaded on first use. */
const subresources: Record<string, () => Promise<Subresource>> = {
  snapshot: async () => (await import('./snapshots/download.ts')).snapshot,
  snapshots: async () => (await import('./snapshots/download.ts')).snapshots,
  restore: async () => (await import('./snapshots/upload.ts')).restore,
  rewrap: async () => (await import('./encryption/rewrap.ts')).rewrap,
  kubeconfig: async () => (await import('./credentials/subresources.ts')).kubeconfig,
  login: async () => (await import('./credentials/login.ts')).login,
  console: async () => (await import('./credentials/subresources.ts')).consoleLink,
  overview: async () => (await import('./overview.ts')).overview,
  rotate: async () => (await import('./rotation/subresource.ts')).rotate,
  credentials: async () => (await import('./credentials/subresources.ts')).credentials,
  hosts: async () => (await import('./nodes/hosts-subresource.ts')).hosts,
  nodes: async () => (await import('./nodes/subresource.ts')).nodes,
};

/** A list or watch may have a name from its selector, but no operation may be served under those verbs. */
export const isOperation = ({ route, verb, name, subresource }: RequestInfo): boolean =>
  route === `clusters/{name}/${subresource}` &&
  Object.hasOwn(subresources, subresource) &&
  name !== '' &&
  verb !== 'list' &&
  verb !== 'watch';

async function awaitBody({ request, info }: RequestContext): Promise<void> {
  if (request.method !== 'POST' && request.method !== 'PUT') return;
  const isPart = info.subresource === 'restore';
  await readBody(request, isPart ? (await import('./snapshots/format.ts')).MAX_LINE_BYTES : undefined);
}

/**
 * The read of the Cluster object also confirms the request's authorization. It follows the body, which a client could
 * otherwise hold back until its access has ended.
 */
export async function serveOperation(ctx: RequestContext, deployment: Deployment): Promise<Response> {
  const { request, url, user, info } = ctx;
  const handler = (await subresources[info.subresource]!())[request.method as keyof Subresource];
  if (handler === undefined)
    throw methodNotSupported({ ...CLUSTER_RESOURCE, name: `clusters/${info.subresource}` }, info.verb);
  if (url.searchParams.has('dryRun')) throw badRequest(`clusters/${info.subresource} does not support dryRun`);
  if (info.name === 'system') await requireEscalate(ctx, info.name, `clusters/${info.subresource}`);
  await awaitBody(ctx);
  const cluster = await readCluster(ctx.keyspace, info.name);
  if (cluster === undefined) throw notFound(CLUSTER_RESOURCE, info.name);
  if (cluster.metadata.deletionTimestamp !== undefined)
    throw conflict(CLUSTER_RESOURCE, info.name, 'the cluster is being deleted');
  if (request.method !== 'GET' || info.subresource === 'snapshot')
    await requireUnfrozen(ctx, cluster, `clusters/${info.subresource}`);
  if (!isReady(cluster)) throw conflict(CLUSTER_RESOURCE, info.name, 'the cluster is not ready yet');
  const tenant = await publishedTenant(deployment, cluster);
  // A cluster is published before it is ready, so it was deleted after its object was read.
  if (tenant === undefined) throw conflict(CLUSTER_RESOURCE, info.name, 'the cluster has been deleted');
  return handler({
    deployment,
    cluster,
    tenant: beginningBy(ctx.policy.deadline, tenant),
    deadline: ctx.policy.deadline,
    request,
    url,
    user,
    systemConfig: ctx.config,
    mayEscalate: () => mayEscalate(ctx, info.name),
    mayIssueCredentials: () => mayIssueCredentials(ctx, cluster),
  });
}
