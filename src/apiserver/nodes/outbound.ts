/** Sends calls to kubelets, pods and Services through the agents of a cluster's nodes, where it has any. */

import type { KeyspaceView } from '../../keyspace/shared/view.ts';
import type { TenantUid } from '../../machinery/api/identity.ts';
import { serviceUnavailable } from '../../machinery/status/status.ts';
import type { Bindings } from '../../protocol/bindings.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import { type AgentIdentity, type CallOptions, callPath, NOT_CONNECTED } from '../../protocol/services/tunnel.ts';
import type { Config } from '../config/index.ts';
import { egressOutbound } from '../outbound/egress.ts';
import { NO_EGRESS, outboundOf } from '../outbound/index.ts';
import { CANCELED, OFFLINE, type Outbound, OutboundError, type OutboundRequest } from '../outbound/types.ts';
import { type PolicyBundle, policyFor } from '../policy/bundle.ts';
import { nodeCredentials } from '../policy/issued-credentials.ts';
import type { NodeAgent } from '../policy/node-agents.ts';
import { Tunnels, tunnelFailure } from './tunnel.ts';

interface RoutingDeps {
  config: Config;
  tunnels: Tunnels;
  keyspace: () => KeyspaceView;
  /** The egress service, or the platform's `fetch`. */
  direct: Outbound;
}

/** The call failed between the Worker and the agent. */
export class TunnelError extends OutboundError {}

/** The way out for all of a cluster's calls. */
export function clusterOutbound(env: Bindings, config: Config, keyspace: () => KeyspaceView): Outbound {
  if (config.offline) return (request) => Promise.reject(new OutboundError(request, OFFLINE));
  const deps = {
    config,
    keyspace,
    tunnels: new Tunnels(env, config.tenant.uid),
    direct: outboundOf(env, config.egress, config.tenant.uid),
  };
  return (request) => {
    const { via } = request;
    if (via === undefined) return deps.direct(request);
    return via === 'service' ? toService(deps, request) : toNode(deps, request, via);
  };
}

const agentsOf = ({ config, keyspace }: RoutingDeps): Promise<PolicyBundle> | undefined =>
  config.agents && policyFor(config.tenant.uid as TenantUid, keyspace());

export const isAuthorized = (bundle: PolicyBundle, { name }: NodeAgent): boolean =>
  nodeCredentials(bundle.credentials, name, new Date()).length > 0;

/** Throws 503 if the node has no working agent and no other path leads to it. */
async function toNode(
  deps: RoutingDeps,
  request: OutboundRequest,
  { node, isKubelet }: Exclude<OutboundRequest['via'], 'service' | undefined>,
): Promise<Response> {
  const unavailable = (reason: string): Error =>
    serviceUnavailable(`node ${JSON.stringify(node)} cannot be reached: ${reason}`);
  const bundle = await agentsOf(deps);
  const agent = bundle?.agents.get(node);
  if (bundle === undefined || agent === undefined)
    return deps.direct(request).catch((error: unknown) => {
      const isUnroutable = error instanceof OutboundError && error.reason === NO_EGRESS;
      throw isUnroutable ? unavailable('it has no agent, and the deployment has no egress service') : error;
    });
  if (!isAuthorized(bundle, agent)) throw unavailable('the credential of its agent was revoked or has expired');
  return throughAgent(deps.tunnels, agent, request, { identity: isKubelet && 'kubelet' }).catch((error: unknown) => {
    throw error instanceof TunnelError ? unavailable(error.reason) : error;
  });
}

async function toService(deps: RoutingDeps, request: OutboundRequest): Promise<Response> {
  const bundle = await agentsOf(deps);
  if (bundle === undefined || bundle.agents.size === 0) return deps.direct(request);
  const marked = [...bundle.agents.values()].filter((agent) => agent.serviceTraffic && isAuthorized(bundle, agent));
  if (marked.length === 0)
    return directly(deps, request, 'no node is marked for Service traffic: see "gunwale node update"');
  const identity = identityFor(deps.config, request);
  if (identity === 'private') return directly(deps, request, 'a client key from the settings is never sent to a node');
  const first = Math.floor(Math.random() * marked.length);
  for (const agent of [...marked.slice(first), ...marked.slice(0, first)]) {
    // A streamed body can be sent only once.
    const probes = request.body instanceof ReadableStream && marked.length > 1;
    if (probes && !(await deps.tunnels.status(agent))?.connected) continue;
    try {
      return await throughAgent(deps.tunnels, agent, request, { identity });
    } catch (error) {
      if (!(error instanceof TunnelError)) throw error;
      if (error.reason !== NOT_CONNECTED || probes)
        throw new OutboundError(request, `node ${JSON.stringify(agent.name)} cannot be reached: ${error.reason}`);
    }
  }
  const names = marked.map(({ name }) => JSON.stringify(name)).join(', ');
  throw new OutboundError(request, `no agent is connected on the nodes marked for Service traffic: ${names}`);
}

/** An agent has a front proxy certificate of its own, but no substitute for any other key. */
function identityFor(config: Config, { identity }: OutboundRequest): AgentIdentity | 'private' | undefined {
  if (identity === undefined) return undefined;
  return identity.key === config.proxyClient?.key && config.proxyClientIssuer ? 'front-proxy' : 'private';
}

/** Adds to a failure why no agent was used. */
function directly({ direct }: RoutingDeps, request: OutboundRequest, why: string): Promise<Response> {
  return direct(request).catch((error: unknown) => {
    const isFinal = !(error instanceof OutboundError) || error.isTimeout || error.reason === CANCELED;
    throw isFinal ? error : new OutboundError(request, `${error.reason} (${why})`);
  });
}

export function throughAgent(
  tunnels: Tunnels,
  agent: NodeAgent,
  { identity: _privateKey, ...request }: OutboundRequest,
  options: CallOptions,
): Promise<Response> {
  async function fetch(_: unknown, init?: RequestInit): Promise<Response> {
    const response = await tunnels.fetch(agent, callPath(options), init).catch((error: unknown) => {
      if (!init?.signal?.aborted) logPlatformError('calling a tunnel', error);
      throw new TunnelError(request, 'its tunnel was interrupted');
    });
    const failure = tunnelFailure(response);
    if (failure !== undefined) throw new TunnelError(request, failure);
    return response;
  }
  return egressOutbound({ fetch })(request);
}
