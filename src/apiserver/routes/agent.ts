/** The routes of `gunwale agent`. The credential alone decides which node a request speaks for. */
import * as v from 'valibot';
import {
  badRequest,
  forbiddenPath,
  methodNotAllowed,
  noSuchResource,
  unauthorized,
} from '../../machinery/status/status.ts';
import { AGENT_PATH, TUNNEL_PROTOCOL } from '../../protocol/tunnel.ts';
import { offeredProtocols } from '../authn/websocket-protocol.ts';
import type { RequestContext } from '../context/context.ts';
import { readJson, respondJson } from '../management/json.ts';
import { join, listNodes, renew } from '../management/nodes/store.ts';
import { nodeName } from '../management/nodes/subresource.ts';
import type { Tunnels } from '../nodes/tunnel.ts';
import type { RequestPolicy } from '../policy/guard.ts';
import type { NodeAgent } from '../policy/node-agents.ts';
import { isWebSocket } from '../proxy/backend.ts';
import { switchingProtocols } from '../proxy/bridge.ts';
import type { AppDeps } from './deps.ts';

const METHODS: ReadonlyMap<string, string> = new Map([
  ['join', 'POST'],
  ['credential', 'POST'],
  ['settings', 'POST'],
  ['tunnel', 'GET'],
  ['stream', 'GET'],
]);

export async function serveAgent(ctx: RequestContext, policy: RequestPolicy, deps: AppDeps): Promise<Response> {
  const { request, info, url } = ctx;
  const { config, tunnels } = deps;
  const route = info.path.slice(AGENT_PATH.length + 1);
  if (!METHODS.has(route) || tunnels === undefined) throw noSuchResource();
  if (METHODS.get(route) !== request.method) throw methodNotAllowed();
  const { issued } = policy;
  const store = { config, tunnels, keyspace: policy.bare, now: ctx.now() };
  if (route === 'join') {
    if (issued?.join === undefined)
      throw forbiddenPath('this is not a join token: create one with "gunwale node token"');
    const { name } = await readJson(request, v.object({ name: nodeName }));
    return respondJson(await join(store, issued, issued.join, name), 201);
  }
  if (issued?.node === undefined) throw forbiddenPath("this is not the credential of a node's agent");
  if (route === 'credential') return respondJson(await renew(store, issued, issued.node), 201);
  // A ticket comes only from a call that has just checked the credential.
  if (route !== 'stream') await policy.confirm();
  const agent = policy.bundle.agents.get(issued.node);
  if (agent === undefined) throw unauthorized();
  if (route === 'settings') {
    const { publicKey } = await readJson(request, v.object({ publicKey: v.string() }));
    return respondJson(await (await import('../nodes/certificates.ts')).agentSettings(config, agent, publicKey));
  }
  if (!isWebSocket(request)) throw badRequest('Upgrade request required');
  if (route === 'tunnel') {
    if (!offeredProtocols(request.headers).includes(TUNNEL_PROTOCOL))
      throw badRequest(`this server speaks ${TUNNEL_PROTOCOL}: run the agent of the same release`);
    return upgrade(tunnels, agent, 'connect');
  }
  return upgrade(tunnels, agent, `stream?${new URLSearchParams({ ticket: url.searchParams.get('ticket') ?? '' })}`);
}

/** `/gunwale/nodes`, which any user with a rule for it may read. */
export async function serveNodes(
  { request, now }: RequestContext,
  policy: RequestPolicy,
  deps: AppDeps,
): Promise<Response> {
  if (deps.tunnels === undefined) throw noSuchResource();
  if (request.method !== 'GET') throw methodNotAllowed();
  return respondJson(await listNodes(policy.bundle, deps.tunnels, now()));
}

async function upgrade(tunnels: Tunnels, agent: NodeAgent, path: string): Promise<Response> {
  const response = await tunnels.fetch(agent, path, { headers: { upgrade: 'websocket' } });
  if (!response.webSocket) throw badRequest('no call of this node waits for that ticket');
  return switchingProtocols(response);
}
