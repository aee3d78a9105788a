/** `clusters/NAME/nodes`: join tokens, and the nodes that have used one. */
import * as v from 'valibot';
import { chosen } from '../../apiserver/config/admission/order.ts';
import { advertisesLoopback } from '../../apiserver/config/agents.ts';
import { hostPort } from '../../apiserver/config/fields/network.ts';
import type { Config } from '../../apiserver/config/index.ts';
import { readJson, respondJson } from '../../apiserver/context/json-body.ts';
import { Tunnels } from '../../apiserver/nodes/tunnel.ts';
import { currentPolicy } from '../../apiserver/policy/bundle.ts';
import type { JoinToken } from '../../apiserver/tenants/nodes.ts';
import { dnsSubdomainErrors } from '../../machinery/meta/names.ts';
import { simulatedIndex } from '../../machinery/meta/simulation.ts';
import { badRequest, notFound } from '../../machinery/status/status.ts';
import { revokeCredentials } from '../credentials/store.ts';
import { issueFor, lifetimeSchema } from '../credentials/subresources.ts';
import type { Subresource, SubresourceRequest } from '../operations.ts';
import { listNodes, markForServiceTraffic } from './store.ts';

/** Has no rights of its own. */
export const JOIN_USER = 'gunwale:node-join';
const HOUR_SECONDS = 3600;
export const CREDENTIAL_SECONDS: number = 30 * 24 * HOUR_SECONDS;

/** An agent with a generated name would get the credentials of the simulated node's pods. */
export const nodeName = v.pipe(
  v.string(),
  v.check(
    (name) => dnsSubdomainErrors(name).length === 0,
    'must be a node name: up to 253 lowercase letters, digits, hyphens and dots',
  ),
  v.check((name) => simulatedIndex(name) === undefined, 'is reserved for simulated nodes: choose another node name'),
);

const tokenRequest = v.strictObject({
  node: v.optional(nodeName),
  serviceTraffic: v.optional(v.boolean(), false),
  expirationSeconds: v.optional(lifetimeSchema, HOUR_SECONDS),
  credentialSeconds: v.optional(lifetimeSchema, CREDENTIAL_SECONDS),
});

function warningsOf({ admissionPlugins, authorization }: Config): string[] {
  const types = authorization.authorizers.map(({ type }) => type);
  const warnings: string[] = [];
  if (types.includes('AlwaysAllow')) warnings.push('the cluster allows every request, so each node may do anything');
  else if (!types.includes('Node')) warnings.push('the Node authorizer is off, so kubelets need other permissions');
  if (!chosen(admissionPlugins).includes('NodeRestriction'))
    warnings.push('the NodeRestriction plugin is off, so a node may change other nodes and their pods');
  return warnings;
}

async function createToken(call: SubresourceRequest): Promise<JoinToken> {
  const { request, tenant } = call;
  const { expirationSeconds, ...join } = await readJson(request, tokenRequest);
  if (tenant.ref.name === 'system') throw badRequest('cluster "system" manages the others and takes no nodes');
  const config = await tenant.config();
  if (config.clusterSigning === undefined)
    throw badRequest(`the cluster has no CA to sign for agents: set clusterSigning in ${tenant.source.description}`);
  if (config.agents === undefined) await tenant.updateSettings((stored) => ({ ...stored, nodeAgents: true }));
  const { id, token, expiresAt } = await issueFor(call, { user: JOIN_USER, groups: [], join }, expirationSeconds);
  const advertisedUrl = advertisesLoopback(config)
    ? undefined
    : `https://${hostPort(config.advertiseAddress, config.securePort)}`;
  return { id, token, expiresAt, advertisedUrl, warnings: warningsOf(config) };
}

function selectedNode({ searchParams }: URL): string {
  const [name, ...others] = searchParams.getAll('node');
  if (!name || others.length > 0) throw badRequest('select one node with node=NAME');
  return name;
}

export const nodes: Subresource = {
  async GET({ tenant, deployment }) {
    const bundle = await currentPolicy(tenant.ref.uid, tenant.view());
    return respondJson(await listNodes(bundle, new Tunnels(deployment.env, tenant.ref.uid), deployment.now()));
  },
  POST: async (request) => respondJson(await createToken(request), 201),
  async PUT({ request, url, tenant, deployment }) {
    const name = selectedNode(url);
    const { serviceTraffic } = await readJson(request, v.strictObject({ serviceTraffic: v.boolean() }));
    const tunnels = new Tunnels(deployment.env, tenant.ref.uid);
    const store = { config: await tenant.config(), keyspace: tenant.view(), tunnels, now: deployment.now() };
    await markForServiceTraffic(store, name, serviceTraffic);
    return respondJson({ name, serviceTraffic });
  },
  async DELETE({ url, tenant, deployment }) {
    const name = selectedNode(url);
    const revocation = await revokeCredentials(
      tenant,
      ({ node, join }) => (node ?? join?.node) === name,
      deployment.now(),
      new Tunnels(deployment.env, tenant.ref.uid),
    );
    if (revocation.items.length > 0 || (await currentPolicy(tenant.ref.uid, tenant.view())).agents.has(name))
      return respondJson(revocation);
    throw notFound({ group: '', name: 'nodes' }, name);
  },
};
