/** A node inside this process: the agent's end of a tunnel, and a loopback server in the place of a kubelet. */
import { once } from 'node:events';
import { createServer, type Server } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { devNull } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { type EgressTarget, TARGET_HEADER } from '../../../apiserver/outbound/egress-protocol.ts';
import type { JoinToken, NodeCredential } from '../../../apiserver/tenants/nodes.ts';
import { makeAuthority, makeLeaf } from '../../../apiserver/tenants/pki.ts';
import { AGENT_PATH, type CallHead } from '../../../protocol/services/tunnel.ts';
import { Calls } from '../../agent/calls.ts';
import { NodeIdentity } from '../../agent/identity.ts';
import type { AgentState } from '../../agent/state.ts';
import { keepTunnel, type TunnelOptions } from '../../agent/tunnel.ts';
import { Upstream } from '../../agent/upstream.ts';
import { clusterPath } from '../../shared/management.ts';
import type { TemporaryCluster } from './temporary-cluster.ts';

const NODE = 'doctor';
const HOST = 'doctor.invalid';
/** Leads to the stand-in through the tunnel. */
export const NODE_PROXY: string = `/api/v1/nodes/${NODE}/proxy/`;

/** Returns the kubelet's stand-in, without request handlers. */
export async function startNode(cluster: TemporaryCluster, resources: AsyncDisposableStack): Promise<Server> {
  const state = await join(cluster);
  const kubelet = await listen(state, resources);
  const { port } = kubelet.address() as AddressInfo;
  const status = {
    addresses: [{ type: 'Hostname', address: HOST }],
    daemonEndpoints: { kubeletEndpoint: { Port: port } },
  };
  await cluster.client.json('POST', '/api/v1/nodes', { metadata: { name: NODE }, status });
  await connect(cluster, state, port, resources);
  return kubelet;
}

async function join({ system, client, name, options: { secrets } }: TemporaryCluster): Promise<AgentState> {
  const { token } = await system.json<JoinToken>('POST', clusterPath(name, 'nodes'), { node: NODE });
  const credential = await client
    .withCredentials({ authorization: `Bearer ${secrets.add(token)}` })
    .json<NodeCredential>('POST', `${AGENT_PATH}/join`, { name: NODE });
  secrets.add(credential.token);
  const { server, authority = '', serverName = '' } = client.target;
  const nodeCA = await makeAuthority('gunwale-node-ca');
  return { version: 1, server, authority, serverName, node: NODE, joinedWith: '', credential, nodeCA };
}

async function listen({ nodeCA }: AgentState, resources: AsyncDisposableStack): Promise<Server> {
  const pair = await makeLeaf(nodeCA, [{ CN: [HOST] }], 'serverAuth', [HOST]);
  const server = createServer({ ...pair, ca: nodeCA.cert, requestCert: true });
  const sockets: Socket[] = [];
  server.on('connection', (socket: Socket) => sockets.push(socket));
  resources.defer(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return server;
}

/** The tunnel must not open the operator's machine and network to the server. */
export function isForStandIn({ identity, headers }: CallHead, port: number): boolean {
  try {
    const encoded = Object.fromEntries(headers)[TARGET_HEADER]!;
    const { url } = JSON.parse(Buffer.from(encoded, 'base64').toString()) as EgressTarget;
    return identity === 'kubelet' && new URL(url).origin === `https://${HOST}:${port}`;
  } catch {
    return false;
  }
}

async function connect(
  { options }: TemporaryCluster,
  state: AgentState,
  port: number,
  resources: AsyncDisposableStack,
): Promise<void> {
  const upstream = resources.adopt(new Upstream(state), (opened) => opened.reset());
  // The identity is never refreshed, so it writes no file.
  const calls = resources.adopt(new Calls(new NodeIdentity(devNull, state), upstream), (opened) => opened.close());
  await calls.start();
  const connected = Promise.withResolvers<true>();
  const tunnel: TunnelOptions = {
    dial: () => upstream.dialTunnel(state.credential.token),
    serve: (stream, head, reports) =>
      isForStandIn(head, port)
        ? void calls.serve(stream, head, reports)
        : stream.reset('this node serves only the doctor'),
    onConnect: () => connected.resolve(true),
    onUnauthorized: () => undefined,
    onSilence: () => upstream.reset(),
  };
  const stop = resources.adopt(new AbortController(), (controller) => controller.abort());
  const signal = AbortSignal.any([stop.signal, options.signal]);
  keepTunnel(tunnel, signal).catch(connected.reject);
  if (!(await Promise.race([connected.promise, sleep(options.timeoutMs, false, { signal })])))
    throw new Error(
      "an agent could not open its tunnel: turn on WebSockets in the zone's Network settings and in any proxy",
    );
}
