/** The routes of `gunwale agent`. The credential alone decides which node a request speaks for. */

import * as v from 'valibot';
import { offeredProtocols } from '../../apiserver/authn/websocket-protocol.ts';
import type { RequestContext } from '../../apiserver/context/context.ts';
import { readJson, respondJson } from '../../apiserver/context/json-body.ts';
import { applicationTunnelOf, type Tunnels } from '../../apiserver/nodes/tunnel.ts';
import type { RequestPolicy } from '../../apiserver/policy/guard.ts';
import type { NodeAgent } from '../../apiserver/policy/node-agents.ts';
import { switchingProtocols } from '../../apiserver/proxy/bridge.ts';
import { isWebSocket } from '../../apiserver/request/client-request.ts';
import type { AppDeps, PathHandler } from '../../apiserver/routes/deps.ts';
import { badRequest, forbiddenPath, noSuchResource, StatusError, unauthorized } from '../../machinery/status/status.ts';
import { logPlatformError, repeatIfRetryable } from '../../protocol/platform-errors.ts';
import { APPLICATIONS_PARAMETER, TUNNEL_PROTOCOL } from '../../protocol/services/tunnel.ts';
import { within } from '../../protocol/within.ts';
import { join, listNodes, renew, replaceTunnel } from '../nodes/store.ts';
import { nodeName } from '../nodes/subresource.ts';

const CONNECT_MS = 3_000;

function tunnelsOf({ tunnels }: AppDeps): Tunnels {
  if (tunnels === undefined) throw noSuchResource();
  return tunnels;
}

function storeOf({ now }: RequestContext, policy: RequestPolicy, deps: AppDeps): Parameters<typeof join>[0] {
  return { config: deps.config, tunnels: tunnelsOf(deps), keyspace: policy.bare, now: now() };
}

function nodeOf({ issued }: RequestPolicy): string {
  if (issued?.node === undefined) throw forbiddenPath("this is not the credential of a node's agent");
  return issued.node;
}

function agentOf(policy: RequestPolicy): NodeAgent {
  const agent = policy.bundle.agents.get(nodeOf(policy));
  if (agent === undefined) throw unauthorized();
  return agent;
}

const isForApplications = ({ searchParams }: URL): boolean => searchParams.has(APPLICATIONS_PARAMETER);

export const serveJoin: PathHandler = async (ctx, policy, deps) => {
  const { issued } = policy;
  if (issued?.join === undefined) throw forbiddenPath('this is not a join token: create one with "gunwale node token"');
  const { name } = await readJson(ctx.request, v.object({ name: nodeName }));
  return respondJson(await join(storeOf(ctx, policy, deps), issued, issued.join, name), 201);
};

export const serveCredential: PathHandler = async (ctx, policy, deps) =>
  respondJson(await renew(storeOf(ctx, policy, deps), policy.issued!, nodeOf(policy)), 201);

export const serveSettings: PathHandler = async ({ request }, policy, { config }) => {
  await policy.confirm();
  const agent = agentOf(policy);
  const { publicKey } = await readJson(request, v.object({ publicKey: v.string() }));
  return respondJson(
    await (await import('../../apiserver/nodes/certificates.ts')).agentSettings(config, agent, publicKey),
  );
};

export const serveTunnel: PathHandler = async (ctx, policy, deps) => {
  const { request } = ctx;
  await policy.confirm();
  const agent = agentOf(policy);
  if (!isWebSocket(request)) throw badRequest('Upgrade request required');
  if (!offeredProtocols(request.headers).includes(TUNNEL_PROTOCOL))
    throw badRequest(`this server speaks ${TUNNEL_PROTOCOL}: run the agent of the same release`);
  const connect = (to: NodeAgent): Promise<Response> => upgrade(tunnelsOf(deps), to, 'connect');
  // It is never the reason to replace the node's objects, because visitors can overload it.
  if (isForApplications(ctx.url)) return repeatIfRetryable(() => connect(applicationTunnelOf(agent)));
  try {
    return await within(
      CONNECT_MS,
      repeatIfRetryable(() => connect(agent)),
    );
  } catch (error) {
    if (error instanceof StatusError) throw error;
    logPlatformError('connecting a tunnel', error);
    return connect(await replaceTunnel(storeOf(ctx, policy, deps), agent));
  }
};

/** The policy is not confirmed: a ticket comes only from a call that has just checked the credential. */
export const serveAgentStream: PathHandler = async ({ request, url }, policy, deps) => {
  const agent = agentOf(policy);
  if (!isWebSocket(request)) throw badRequest('Upgrade request required');
  const ticket = url.searchParams.get('ticket') ?? '';
  const tunnel = isForApplications(url) ? applicationTunnelOf(agent) : agent;
  return upgrade(tunnelsOf(deps), tunnel, `stream?${new URLSearchParams({ ticket })}`);
};

/** `/gunwale/nodes`, which any user with a rule for it may read. */
export const serveNodes: PathHandler = async ({ now }, policy, deps) =>
  respondJson(await listNodes(policy.bundle, tunnelsOf(deps), now()));

async function upgrade(tunnels: Tunnels, agent: NodeAgent, path: string): Promise<Response> {
  const response = await tunnels.fetch(agent, path, { headers: { upgrade: 'websocket' } });
  if (!response.webSocket) throw badRequest('no call of this node waits for that ticket');
  return switchingProtocols(response);
}
