/** Sends a path byte for byte. Clients that take a URL would normalize it first. */
import type { IncomingMessage } from 'node:http';
import { Agent, request as httpsRequest } from 'node:https';
import type { URL } from 'node:url';
import { WebSocket } from 'ws';
import { connectionOf, MERGE, type Tree } from '../../e2e/api.ts';
import type { Request } from './generator.ts';

export interface Response {
  /** 0 if the connection ended without a response. */
  status: number;
  /** The body or the WebSocket's messages, as far as they arrived. */
  text: Promise<string>;
}

export const ADMIN = 'administrator';
const TIMEOUT_MS = 30_000;

function responseOf(incoming: IncomingMessage): Response {
  let text = '';
  incoming.setEncoding('utf8').on('data', (chunk: string) => (text += chunk));
  return {
    status: incoming.statusCode!,
    text: new Promise((resolve) => incoming.on('close', () => resolve(text))),
  };
}

export class Client {
  /** By user name. A user without a token is anonymous. */
  readonly tokens = new Map<string, string>();
  readonly #server: URL;
  readonly #prefix: string;
  readonly #agent: Agent;

  /** Uses the kubeconfig's address and CA, but never its client certificate. */
  constructor(kubeconfig: string, { token, prefix }: { token?: string; prefix?: string } = {}) {
    const connection = connectionOf(kubeconfig);
    this.#server = connection.server;
    this.#prefix = prefix ?? connection.server.pathname.replace(/\/$/, '');
    this.#agent = new Agent({ ca: connection.tls.ca, keepAlive: true, timeout: TIMEOUT_MS });
    this.tokens.set(ADMIN, token ?? connection.token!);
  }

  /** Resolves as soon as the status is known. */
  send({ user, method, path, headers, body, protocols }: Request): Promise<Response> {
    const token = this.tokens.get(user);
    const all = { 'User-Agent': 'test', ...headers, ...(token && { Authorization: `Bearer ${token}` }) };
    if (protocols) return this.#openWebSocket(this.#prefix + path, all, protocols);
    return new Promise((resolve) => {
      const outgoing = httpsRequest(this.#server, {
        method,
        path: this.#prefix + path,
        headers: all,
        agent: this.#agent,
      });
      outgoing
        .on('response', (incoming) => {
          // A server may close the connection of a rejected upgrade without saying so.
          if (headers.Upgrade) outgoing.shouldKeepAlive = false;
          resolve(responseOf(incoming));
        })
        .on('upgrade', (_, socket) => {
          socket.destroy();
          resolve({ status: 101, text: Promise.resolve('') });
        })
        .on('timeout', () => outgoing.destroy(new Error('timed out')))
        .on('error', (error) => resolve({ status: 0, text: Promise.resolve(error.message) }))
        .end(body === undefined ? undefined : JSON.stringify(body));
    });
  }

  /** A well-formed request. PATCH is a merge patch. */
  async call(
    method: string,
    path: string,
    body?: Tree,
    user: string = ADMIN,
  ): Promise<{ status: number; text: string }> {
    const headers = { 'Content-Type': method === 'PATCH' ? MERGE : 'application/json' };
    const { status, text } = await this.send({ user, method, path, headers, body });
    return { status, text: await text };
  }

  /** Throws unless the request succeeds. */
  async json(method: string, path: string, body?: Tree, user: string = ADMIN): Promise<Tree> {
    const { status, text } = await this.call(method, path, body, user);
    if (status < 200 || status > 299) throw new Error(`${method} ${path} as ${user}: ${status} ${text}`);
    return JSON.parse(text);
  }

  #openWebSocket(path: string, headers: Record<string, string>, protocols: string[]): Promise<Response> {
    // The library refuses the slash in the protocol of port forwarding.
    const socket = new WebSocket(
      this.#server.origin,
      protocols.filter((name) => !name.includes('/')),
      {
        headers: { ...headers, ...(protocols.length > 0 && { 'Sec-WebSocket-Protocol': protocols.join() }) },
        origin: this.#server.origin,
        agent: this.#agent,
        perMessageDeflate: false,
        finishRequest: (outgoing) => Object.assign(outgoing, { path }).end(),
      },
    );
    const timer = setTimeout(() => socket.terminate(), TIMEOUT_MS);
    const messages: string[] = [];
    socket.on('message', (message) => messages.push(String(message))).on('close', () => clearTimeout(timer));
    const text = new Promise<string>((resolve) => socket.on('close', () => resolve(messages.join('\n'))));
    return new Promise((resolve) => {
      socket
        .on('upgrade', () => resolve({ status: 101, text }))
        .on('error', (error) => resolve({ status: 0, text: Promise.resolve(error.message) }))
        .on('unexpected-response', (outgoing, incoming) => {
          outgoing.shouldKeepAlive = false;
          resolve(responseOf(incoming.on('close', () => clearTimeout(timer))));
        });
    });
  }
}
