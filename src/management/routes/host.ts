/** The routes of `gunwale node host`. The credential alone decides which clusters a host may serve. */

import * as v from 'valibot';
import { isSuperuser } from '../../apiserver/authz/index.ts';
import type { RequestContext } from '../../apiserver/context/context.ts';
import { readJson, respondJson } from '../../apiserver/context/json-body.ts';
import { Tunnels } from '../../apiserver/nodes/tunnel.ts';
import type { RequestPolicy } from '../../apiserver/policy/guard.ts';
import type { AppDeps, PathHandler } from '../../apiserver/routes/deps.ts';
import { CLUSTER_NAME, CLUSTER_RESOURCE, type ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import {
  type HostGrant,
  type HostInfo,
  NODE_STATES,
  type NodeToken,
  type NodeTokenRequest,
} from '../../apiserver/tenants/node-hosts.ts';
import type { Deployment, Tenant } from '../../apiserver/tenants/tenant.ts';
import { CONTAINER_NODE_GROUP, containerNodeName, isContainerNode } from '../../machinery/meta/container-nodes.ts';
import { badRequest, conflict, forbidden, forbiddenPath, noSuchResource } from '../../machinery/status/status.ts';
import { revokeCredentials } from '../credentials/store.ts';
import { issueFor } from '../credentials/subresources.ts';
import { OPERATOR, publishedTenant, readCluster } from '../lifecycle/objects.ts';
import { isExpired } from '../lifecycle/runs/expiry.ts';
import { installAddons, registerNode } from '../nodes/addons.ts';
import { OFFLINE_NODES } from '../nodes/conditions.ts';
import { awaitChange, syncHost } from '../nodes/host-sync.ts';
import { grantsOf, isClaimedBy, LOCAL_GRANT, serves } from '../nodes/placement.ts';
import { CREDENTIAL_SECONDS, JOIN_USER } from '../nodes/subresource.ts';
import { beginningBy } from '../operation-deadline.ts';
import { readObject } from '../tenant-api.ts';

const MAX_CAPACITY = 1_000;
const MAX_MESSAGE_LENGTH = 2_000;
const TOKEN_SECONDS = 600;

const count = (most: number): v.GenericSchema<number> =>
  v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(most));
const shortText = v.pipe(v.string(), v.nonEmpty(), v.maxLength(64));

// Not strict, so that a newer host can add fields.
const syncSchema = v.object({
  id: shortText,
  capacity: count(MAX_CAPACITY),
  reports: v.array(
    v.object({
      uid: shortText,
      nodes: count(MAX_CAPACITY),
      version: shortText,
      settingsDigest: v.optional(shortText),
      state: v.picklist(NODE_STATES),
      message: v.pipe(
        v.string(),
        v.transform((text) => text.slice(0, MAX_MESSAGE_LENGTH)),
      ),
    }),
  ),
  isStopping: v.optional(v.boolean()),
});

const tokenSchema = v.object({
  id: shortText,
  cluster: v.pipe(v.string(), v.regex(CLUSTER_NAME, 'must be a cluster name')),
  uid: shortText,
  node: v.pipe(count(MAX_CAPACITY), v.minValue(1)),
});

function hostOf(
  { user }: RequestContext,
  { issued }: RequestPolicy,
  { deployment }: AppDeps,
): { deployment: Deployment; grant: HostGrant } {
  if (deployment === undefined) throw noSuchResource();
  const grant = issued?.host ?? (user.name === OPERATOR && isSuperuser(user) ? LOCAL_GRANT : undefined);
  if (grant === undefined)
    throw forbiddenPath('this is not the credential of a node host: create one with "gunwale node host-kubeconfig"');
  return { deployment, grant };
}

export const serveHost: PathHandler = async (...args) => {
  const { deployment, grant } = hostOf(...args);
  const system = await readCluster(deployment.system.keyspace(), 'system');
  return respondJson({ ...grant, deployment: system!.metadata.uid! } satisfies HostInfo);
};

export const serveHostSync: PathHandler = async (ctx, policy, deps) => {
  const { deployment, grant } = hostOf(ctx, policy, deps);
  const sync = await readJson(ctx.request, syncSchema);
  await policy.confirm();
  const preferred = grant === LOCAL_GRANT ? grantsOf(policy.bundle, deployment.now()) : [];
  return respondJson(await syncHost(deployment, { ...grant, preferred }, sync));
};

export const serveHostChanges: PathHandler = async (ctx, policy, deps) => {
  const { deployment, grant } = hostOf(ctx, policy, deps);
  const after = ctx.url.searchParams.get('after') ?? '';
  if (!/^\d{1,15}$/.test(after)) throw badRequest('after must be a revision');
  return respondJson(await awaitChange(deployment.system.keyspace(), grant, Number(after), ctx.request.signal));
};

const runsNode = (grant: HostGrant, { id, uid, node }: NodeTokenRequest, cluster: ClusterObject): boolean =>
  cluster.metadata.uid === uid &&
  cluster.metadata.deletionTimestamp === undefined &&
  !cluster.spec.suspended &&
  node <= (cluster.spec.nodes ?? 0) &&
  serves(grant, cluster) &&
  isClaimedBy(grant, id, cluster);

/** Joining with the token ends the node's earlier credentials, so two containers never act as one node. */
export const serveHostToken: PathHandler = async (ctx, policy, deps) => {
  const { deployment, grant } = hostOf(ctx, policy, deps);
  const request = await readJson(ctx.request, tokenSchema);
  const node = containerNodeName(request.node);
  const requireTenant = async (): Promise<Tenant> => {
    const [cluster] = await Promise.all([readCluster(deployment.system.keyspace(), request.cluster), policy.confirm()]);
    const isDue = cluster !== undefined && runsNode(grant, request, cluster) && !isExpired(deployment, cluster);
    const published = isDue ? await publishedTenant(deployment, cluster, 'asLastRead') : undefined;
    if (published !== undefined) return published;
    throw forbidden(CLUSTER_RESOURCE, request.cluster, `this host does not run its node ${node}`);
  };
  const found = await requireTenant();
  const [config, existing] = await Promise.all([found.config(), readObject(found, `/api/v1/nodes/${node}`)]);
  const tenant = beginningBy(policy.deadline, found);
  const refuse = (why: string): Error => conflict(CLUSTER_RESOURCE, request.cluster, why);
  if (config.offline) throw refuse(OFFLINE_NODES);
  if (config.clusterSigning === undefined) throw refuse('it has no CA to sign for agents: set clusterSigning');
  if (existing !== undefined && !isContainerNode(existing)) throw refuse(`another node is named ${node}: delete it`);
  const join = { node, serviceTraffic: true, credentialSeconds: CREDENTIAL_SECONDS, groups: [CONTAINER_NODE_GROUP] };
  const parent = policy.issued?.host && { id: policy.issued.id, expiresAt: policy.issued.expiresAt };
  const [{ id, token }] = await Promise.all([
    issueFor({ tenant, deployment, user: ctx.user }, { user: JOIN_USER, groups: [], join, parent }, TOKEN_SECONDS),
    installAddons(tenant, config, deployment.now()),
    existing ?? registerNode(tenant, node),
  ]);
  // A revocation, a transfer or the node's removal may have finished before the token was stored, and so has missed it.
  await requireTenant().catch(async (error: unknown) => {
    await revokeCredentials(
      tenant,
      (one) => one.id === id,
      deployment.now(),
      new Tunnels(deployment.env, tenant.ref.uid),
    );
    throw error;
  });
  return respondJson({ token, featureGates: config.featureGates } satisfies NodeToken, 201);
};
