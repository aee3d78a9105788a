/** Real agents on loopback, and mock kubelets for them. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import type { IncomingMessage, RequestListener } from 'node:http';
import { createServer, request, type Server, type ServerOptions } from 'node:https';
import { type AddressInfo, connect, createServer as createTcpServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { type WebSocket, WebSocketServer } from 'ws';
import { CHECKOUT } from '../runner/execute.ts';
import { authority } from './authority.ts';

const commandOf = (root: string): string => join(root, 'src/cli/gunwale.mjs');
const GUNWALE = commandOf(CHECKOUT);

export const gunwale = (deployment: { operatorKubeconfig: string }, ...args: string[]) =>
  new Promise<{ code: number | null; stdout: string; stderr: string }>((resolve) => {
    const env = { ...process.env, GUNWALE_KUBECONFIG: deployment.operatorKubeconfig };
    const child = spawn(process.execPath, [GUNWALE, ...args], { env, stdio: ['ignore', 'pipe', 'pipe'] });
    void Promise.all([once(child, 'exit'), text(child.stdout), text(child.stderr)]).then(([[code], stdout, stderr]) =>
      resolve({ code, stdout, stderr }),
    );
  });

export function buildCommand(): void {
  spawnSync(process.execPath, [GUNWALE, '--version']);
}

export interface TestAgent {
  dir: string;
  url: string;
  output(): string;
  token(): string;
  exited: Promise<number | null>;
  stop(): Promise<unknown>;
}

export function stateFolder(resources: AsyncDisposableStack): string {
  return resources.adopt(mkdtempSync(join(tmpdir(), 'gunwale-node-')), (dir) => rmSync(dir, { recursive: true }));
}

/** `args`: the words after `gunwale`, of the project in `root`. Resolves when the agent is ready. */
export async function startAgent(
  resources: AsyncDisposableStack,
  args: string[],
  dir = stateFolder(resources),
  root: string = CHECKOUT,
): Promise<TestAgent> {
  const child = spawn(process.execPath, [commandOf(root), ...args, '--state-dir', dir, '--listen', '127.0.0.1:0']);
  const exited = once(child, 'exit').then(([code]) => code as number | null);
  const stop = () => (child.kill() ? exited : Promise.resolve());
  resources.defer(async () => void (await stop()));
  let output = '';
  child.stderr.on('data', (bytes) => (output += bytes));
  const line = String(await Promise.race([once(child.stdout, 'data'), exited]));
  const url = /^Ready: .* (https:\S+)/.exec(line)?.[1];
  if (url === undefined) throw new Error(`The agent did not start: ${output}`);
  const token = () => readFileSync(join(dir, 'node.token'), 'utf8');
  return { dir, url, output: () => output, token, exited, stop };
}

/** A TCP proxy to a loopback URL. During a partition it drops all bytes, and those connections never recover. */
export async function startLink(resources: AsyncDisposableStack, target: string) {
  const sockets = new Set<Socket>();
  let isDown = false;
  const server = createTcpServer((client) => {
    const upstream = connect(Number(new URL(target).port), '127.0.0.1');
    for (const socket of [client, upstream]) sockets.add(socket.on('error', () => socket.destroy()));
    if (!isDown)
      client
        .pipe(upstream)
        .pipe(client)
        .on('close', () => isDown || upstream.destroy());
    upstream.on('error', () => isDown || client.destroy());
  });
  resources.defer(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `https://127.0.0.1:${(server.address() as AddressInfo).port}`,
    partition() {
      isDown = true;
      for (const socket of sockets) socket.unpipe();
    },
    heal() {
      isDown = false;
    },
  };
}

export interface MockServer {
  server: Server;
  port: number;
  requests: IncomingMessage[];
}

/** An HTTPS server on loopback that requests a client certificate. */
export async function mockServer(
  resources: AsyncDisposableStack,
  options: ServerOptions,
  handle: RequestListener,
  onSocket?: (socket: WebSocket, request: IncomingMessage) => void,
): Promise<MockServer> {
  const pair = options.cert ? {} : await (await authority('mock')).issue(['mock']);
  const requests: IncomingMessage[] = [];
  const server = createServer({ requestCert: true, ...pair, ...options }, (incoming, response) => {
    requests.push(incoming);
    handle(incoming, response);
  });
  new WebSocketServer({ server }).on('connection', (socket, incoming) => {
    socket.on('error', () => socket.terminate());
    resources.defer(() => socket.terminate());
    onSocket?.(socket, incoming);
  });
  resources.defer(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { server, port: (server.address() as AddressInfo).port, requests };
}

/** Registers the node as its kubelet would, through the agent, and binds pod `NODE` to it. */
export async function register(
  cluster: { json(path: string, options: { body: object }): Promise<unknown> },
  agent: TestAgent,
  name: string,
  port: number,
): Promise<void> {
  const status = {
    addresses: [{ type: 'Hostname', address: `${name}.invalid` }],
    daemonEndpoints: { kubeletEndpoint: { Port: port } },
  };
  const response = await throughAgent(agent, '/api/v1/nodes', {
    token: agent.token(),
    body: { metadata: { name }, status },
  });
  if (response.status !== 201) throw new Error(response.body);
  const spec = { nodeName: name, containers: [{ name: 'main', image: 'none' }] };
  await cluster.json('/api/v1/namespaces/default/pods', { body: { metadata: { name }, spec } });
}

interface AgentRequest {
  token?: string;
  method?: string;
  body?: object;
  headers?: Record<string, string>;
  /** Verifies the agent as a pod does. Default: as its kubelet does. */
  rootCA?: string;
}

export async function openThroughAgent(
  agent: TestAgent,
  path: string,
  { token, body, method, headers, rootCA }: AgentRequest = {},
) {
  const outgoing = request(agent.url, {
    path,
    agent: false,
    method: method ?? (body ? 'POST' : 'GET'),
    ca: rootCA ?? readFileSync(join(agent.dir, 'ca.crt')),
    servername: rootCA ? 'kubernetes.default.svc' : 'gunwale-agent',
    headers: { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }), ...headers },
  });
  const [response] = (await once(outgoing.end(body && JSON.stringify(body)), 'response')) as [IncomingMessage];
  return response;
}

export async function throughAgent(agent: TestAgent, path: string, options?: AgentRequest) {
  const response = await openThroughAgent(agent, path, options);
  return { status: response.statusCode!, body: await text(response) };
}
