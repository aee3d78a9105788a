import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { text } from 'node:stream/consumers';

const TIMEOUT_MS = 60_000;

export interface Response {
  status: number;
  body: string;
}

/** An administrator's JSON client for a kube-apiserver on loopback. */
export class Client {
  readonly #agent: Agent;
  readonly #token: string;

  constructor(port: number, ca: string, token: string) {
    this.#agent = new Agent({ port, ca, keepAlive: true });
    this.#token = token;
  }

  /** By default a GET, or a POST if there is a body. */
  async send(
    path: string,
    { accept = 'application/json', body, method }: { accept?: string; body?: unknown; method?: string } = {},
  ) {
    const outgoing = request({
      agent: this.#agent,
      host: '127.0.0.1',
      path,
      method: method ?? (body === undefined ? 'GET' : 'POST'),
      headers: { accept, authorization: `Bearer ${this.#token}`, 'content-type': 'application/json' },
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    outgoing.end(JSON.stringify(body));
    const [incoming] = (await once(outgoing, 'response')) as [IncomingMessage];
    return { status: incoming.statusCode!, body: await text(incoming) } satisfies Response;
  }

  /** Throws unless the status is 200. */
  async get<T>(path: string, accept?: string): Promise<T> {
    const response = await this.send(path, { accept });
    if (response.status !== 200) throw unexpected(`GET ${path}`, response);
    return JSON.parse(response.body) as T;
  }
}

export const unexpected = (request: string, { status, body }: Response): Error =>
  new Error(`${request} returned ${status}: ${body.slice(0, 600)}`);
