/** Joins nodes, renews their credentials, marks them for Service traffic and lists them. */

import { keys } from '../../apiserver/authn/stored.ts';
import { inBatches, type Tunnels } from '../../apiserver/nodes/tunnel.ts';
import type { PolicyBundle } from '../../apiserver/policy/bundle.ts';
import { type IssuedCredential, type JoinGrant, nodeCredentials } from '../../apiserver/policy/issued-credentials.ts';
import { agentKey, type NodeAgent } from '../../apiserver/policy/node-agents.ts';
import type { NodeCredential, NodeInfo, NodeList } from '../../apiserver/tenants/nodes.ts';
import {
  conflict,
  forbidden,
  notFound,
  serviceUnavailable,
  tooManyRequests,
  unauthorized,
} from '../../machinery/status/status.ts';
import { putJson } from '../../protocol/storage/json-record.ts';
import type { Operation } from '../../protocol/storage/keyspace.ts';
import { elapsedSince, isFromFuture } from '../../util/elapsed.ts';
import { deletion, expired, newCredential, type PolicyStore, updatePolicy, validity } from '../credentials/store.ts';

export interface NodeStore extends PolicyStore {
  tunnels: Tunnels;
}

const NODES = { group: '', name: 'nodes' };
/** Every isolate that serves the cluster holds a record and two credentials for each. */
const MAX_AGENTS = 1_000;
/** Each renewal changes the policy of the whole cluster, so a node may not repeat it at will. */
const RENEWAL_INTERVAL_MS = 60_000;

const putAgent = (agent: NodeAgent): Operation => putJson(agentKey(agent.name), agent);

async function issue(
  { config, now }: NodeStore,
  node: string,
  lifetimeMs: number,
  { issuedBy, groups, parent, derivedFrom }: Pick<IssuedCredential, 'issuedBy' | 'groups' | 'parent' | 'derivedFrom'>,
): Promise<{ credential: NodeCredential; operation: Operation }> {
  const times = validity(now, lifetimeMs);
  const info = { user: `system:node:${node}`, groups, ...times, issuedBy, node, parent, derivedFrom };
  const { token, operation } = await newCredential(config, info);
  return { credential: { token, ...times }, operation };
}

/** Exchanges a join token for the node's first credential. An earlier agent of that name loses its own. */
export async function join(
  store: NodeStore,
  token: IssuedCredential,
  grant: JoinGrant,
  name: string,
): Promise<NodeCredential> {
  const { keyspace, now } = store;
  if (grant.node !== undefined && grant.node !== name)
    throw forbidden(NODES, name, `the token is for node ${JSON.stringify(grant.node)}: pass that as --node-name`);
  // A revocation that has selected the token finds this credential by `derivedFrom`, if the join commits first.
  const holder = { ...token, groups: ['system:nodes', ...(grant.groups ?? [])], derivedFrom: [token.id] };
  const { credential, operation } = await issue(store, name, grant.credentialSeconds * 1000, holder);
  const agent = {
    name,
    tunnel: crypto.randomUUID(),
    serviceTraffic: grant.serviceTraffic,
    joinedAt: now.toISOString(),
  };
  let gone: string[] = [];
  const before = await updatePolicy(store, async (bundle) => {
    if (!bundle.credentials.has(token.id)) throw unauthorized();
    const previous = nodeCredentials(bundle.credentials, name, now);
    const lapsed = [...bundle.agents.keys()].filter((other) => !nodeCredentials(bundle.credentials, other, now).length);
    const { records } = await keyspace.records.get([name, ...lapsed].map(keys.node), { type: 'linearizable' });
    if (grant.node === undefined && (records[0] !== undefined || previous.length > 0))
      throw conflict(
        NODES,
        name,
        `the name is taken: choose another with --node-name, or create a token with --node ${name}`,
      );
    // A record outlives its credentials while the Node exists, so that calls to the node fail and name the cause.
    gone = lapsed.filter((other, i) => other !== name && records[i + 1] === undefined);
    if (!bundle.agents.has(name) && bundle.agents.size - gone.length >= MAX_AGENTS)
      throw forbidden(
        NODES,
        name,
        `the cluster has the maximum of ${MAX_AGENTS} agents: revoke and delete a node first`,
      );
    return [
      ...[...new Set([token.id, ...[...previous, ...expired(bundle, now)].map(({ id }) => id)])].map((id) =>
        deletion({ id }),
      ),
      ...gone.map((other): Operation => ({ type: 'delete', key: agentKey(other) })),
      putAgent(agent),
      operation,
    ];
  });
  // Without its record, nothing could close a tunnel later.
  await store.tunnels.disconnect([name, ...gone].flatMap((node) => before.agents.get(node) ?? []));
  return credential;
}

/** The credential in use stays valid, because the kubelet reads the new one only within a minute. Older ones end. */
export async function renew(store: NodeStore, current: IssuedCredential, node: string): Promise<NodeCredential> {
  const { now } = store;
  const lifetimeMs = Date.parse(current.expiresAt) - Date.parse(current.issuedAt);
  const { credential, operation } = await issue(store, node, lifetimeMs, current);
  await updatePolicy(store, (bundle) => {
    if (!bundle.credentials.has(current.id)) throw unauthorized();
    const own = nodeCredentials(bundle.credentials, node, now);
    const newest = Math.max(...own.map(({ issuedAt }) => Date.parse(issuedAt)));
    const waitMs = newest + Math.min(RENEWAL_INTERVAL_MS, lifetimeMs / 4) - now.getTime();
    if (waitMs > 0 && !isFromFuture(newest, now.getTime()))
      throw tooManyRequests('the credential was renewed a moment ago', Math.ceil(waitMs / 1000));
    return [...[...own.filter(({ id }) => id !== current.id), ...expired(bundle, now)].map(deletion), operation];
  });
  return credential;
}

/** Each replacement changes the policy. */
const TUNNEL_TENURE_MS = 60_000;

/** Gives an agent a new Tunnel object, which its next connection creates beside it. */
export async function replaceTunnel(store: NodeStore, { name, tunnel }: NodeAgent): Promise<NodeAgent> {
  const at = store.now.getTime();
  let next: NodeAgent | undefined;
  await updatePolicy(store, ({ agents }) => {
    const agent = agents.get(name);
    if (agent?.tunnel !== tunnel || elapsedSince(agent.replaced?.at ?? 0, at) < TUNNEL_TENURE_MS)
      throw serviceUnavailable("the node's Tunnel object cannot be reached");
    next = { ...agent, tunnel: crypto.randomUUID(), replaced: { tunnel, at } };
    return [putAgent(next)];
  });
  return next!;
}

export async function markForServiceTraffic(store: NodeStore, name: string, serviceTraffic: boolean): Promise<void> {
  await updatePolicy(store, ({ agents }) => {
    const agent = agents.get(name);
    if (agent === undefined) throw notFound(NODES, name);
    return [putAgent({ ...agent, serviceTraffic })];
  });
}

export async function listNodes({ agents, credentials }: PolicyBundle, tunnels: Tunnels, now: Date): Promise<NodeList> {
  const infoOf = async (agent: NodeAgent): Promise<NodeInfo> => {
    const { name, serviceTraffic, joinedAt } = agent;
    const expiries = nodeCredentials(credentials, name, now).map(({ expiresAt }) => expiresAt);
    const expiresAt = expiries.sort().at(-1);
    return { name, serviceTraffic, joinedAt, expiresAt, tunnel: await tunnels.status(agent) };
  };
  return { items: await inBatches([...agents.values()], infoOf) };
}
