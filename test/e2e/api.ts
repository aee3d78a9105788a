import { readFileSync } from 'node:fs';
import { Agent, type AgentOptions, request } from 'node:https';
import { networkInterfaces } from 'node:os';
import { URL } from 'node:url';
import { parse } from 'yaml';
import { pollUntil } from '../support/poll.ts';

/** A JSON tree whose shape the test knows better than a type would. */
// biome-ignore lint/suspicious/noExplicitAny: answers are looked into, not worked on
export type Tree = any;

/** What a request came back with. */
export interface Answer {
  code: number;
  headers: Record<string, string | string[] | undefined>;
  body: Buffer;
  text: string;
  /** The body as JSON; undefined when it is none. */
  json: Tree;
  /** The texts of the Warning headers. */
  warnings: string[];
}

/** Body and headers of a request; a string or bytes go out as they are. */
export interface Sent {
  body?: unknown;
  type?: string;
  accept?: string;
  headers?: Record<string, string>;
}

/** One event of a watch. */
export interface Event {
  type: string;
  object: Tree;
}

/** An open watch. */
export interface Watch {
  code: number;
  headers: Record<string, string | string[] | undefined>;
  events: Event[];
  /** Resolves when that many events came; rejects after a minute. */
  count(n: number): Promise<Event[]>;
  /** Resolves with all events when the server ended the stream; rejects when it broke. */
  ended: Promise<Event[]>;
  /** Cuts the connection. */
  cut(): void;
}

export const MERGE = 'application/merge-patch+json';
export const STRATEGIC = 'application/strategic-merge-patch+json';
export const JSON_PATCH = 'application/json-patch+json';
export const APPLY = 'application/apply-patch+yaml';
export const YAML = 'application/yaml';

/** An address of this machine that others could reach too: proxies refuse loopback ones. Undefined where it has none. */
export const ownAddress = Object.values(networkInterfaces())
  .flat()
  .find((one) => one?.family === 'IPv4' && !one.internal)?.address;

const WAIT_MS = 60_000;

/** Speaks to a cluster as the user of a kubeconfig does, one connection per watch. */
export class Api {
  readonly #server: URL;
  readonly #tls: AgentOptions;
  readonly #agent: Agent;
  readonly #credentials: Record<string, string>;

  constructor(kubeconfig: string) {
    const { server, tls, token } = connectionOf(kubeconfig);
    this.#credentials = token === undefined ? {} : { Authorization: `Bearer ${token}` };
    this.#server = server;
    this.#tls = tls;
    this.#agent = new Agent({ ...this.#tls, keepAlive: true, maxSockets: 16 });
  }

  get = (path: string, sent?: Sent) => this.send('GET', path, sent);
  post = (path: string, body: unknown, sent?: Sent) => this.send('POST', path, { ...sent, body });
  put = (path: string, body: unknown, sent?: Sent) => this.send('PUT', path, { ...sent, body });
  merge = (path: string, body: unknown) => this.send('PATCH', path, { body, type: MERGE });
  patch = (path: string, type: string, body: unknown) => this.send('PATCH', path, { body, type });
  delete = (path: string, body?: unknown) => this.send('DELETE', path, body === undefined ? {} : { body });

  /** Applies an object as a field manager, without force. */
  apply = (path: string, manager: string, body: unknown) =>
    this.send('PATCH', `${path}${path.includes('?') ? '&' : '?'}fieldManager=${manager}`, { body, type: APPLY });

  /** One request and its whole answer. */
  send(method: string, path: string, sent: Sent = {}): Promise<Answer> {
    const { body } = sent;
    const bytes =
      body === undefined ? undefined : typeof body === 'string' || body instanceof Buffer ? body : JSON.stringify(body);
    const headers = {
      ...this.#credentials,
      'User-Agent': 'gunwale-test/1',
      Accept: sent.accept ?? 'application/json',
      ...(bytes === undefined
        ? {}
        : { 'Content-Type': sent.type ?? 'application/json', 'Content-Length': String(Buffer.byteLength(bytes)) }),
      ...sent.headers,
    };
    return new Promise((resolve, reject) => {
      const outgoing = request(new URL(path, this.#server), { method, headers, agent: this.#agent }, (incoming) => {
        const chunks: Buffer[] = [];
        incoming.on('data', (chunk: Buffer) => chunks.push(chunk));
        incoming.on('error', reject);
        incoming.on('end', () => {
          const whole = Buffer.concat(chunks);
          const text = whole.toString();
          const warnings = incoming.headersDistinct.warning ?? [];
          const code = incoming.statusCode ?? 0;
          resolve({ code, headers: incoming.headers, body: whole, text, json: jsonOf(text), warnings });
        });
      });
      outgoing.on('error', reject);
      outgoing.end(bytes);
    });
  }

  /** Asks for something on a connection of its own and leaves `milliseconds` later, answered or not. */
  leave(path: string, milliseconds: number): Promise<void> {
    return new Promise((resolve) => {
      const outgoing = request(new URL(path, this.#server), { ...this.#tls, agent: false });
      const end = () => setTimeout(() => outgoing.destroy(), milliseconds);
      outgoing.on('socket', (socket) => socket.on('secureConnect', end));
      outgoing.on('response', (incoming) => incoming.resume().on('error', () => {}));
      outgoing.on('error', () => {}).on('close', () => resolve());
      outgoing.end();
    });
  }

  /** Opens a watch: `path` carries the parameters but for `watch=1`. Resolves with the answer's head. */
  watch(path: string, headers: Record<string, string> = {}): Promise<Watch> {
    const target = new URL(`${path}${path.includes('?') ? '&' : '?'}watch=1`, this.#server);
    const options = {
      ...this.#tls,
      agent: false,
      headers: { ...this.#credentials, Accept: 'application/json', ...headers },
    };
    return new Promise((resolve, reject) => {
      const outgoing = request(target, options, (incoming) => {
        const events: Event[] = [];
        let rest = '';
        incoming.setEncoding('utf8').on('data', (chunk: string) => {
          const lines = (rest + chunk).split('\n');
          rest = lines.pop() ?? '';
          for (const line of lines) events.push(JSON.parse(line));
        });
        const ended = new Promise<Event[]>((end, fail) => {
          incoming.on('end', () => end(events));
          incoming.on('error', fail);
        });
        ended.catch(() => {});
        const count = async (n: number) => {
          await until(
            () => events.length >= n,
            `${n} events`,
            () => JSON.stringify(events.map(({ type }) => type)),
          );
          return events;
        };
        const cut = () => outgoing.destroy();
        resolve({ code: incoming.statusCode ?? 0, headers: incoming.headers, events, count, ended, cut });
      });
      outgoing.on('error', reject);
      outgoing.end();
    });
  }

  /** Makes a namespace and returns its path. */
  async namespace(name: string): Promise<string> {
    await this.post('/api/v1/namespaces', { metadata: { name } });
    return `/api/v1/namespaces/${name}`;
  }

  /** Makes a definition and waits until its resource is served. */
  async define(definition: Tree): Promise<void> {
    const path = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
    const { code, text } = await this.post(path, definition);
    if (code !== 201 && code !== 409) throw new Error(text);
    await until(async () => {
      const { json } = await this.get(`${path}/${definition.metadata.name}`);
      const conditions: Tree[] = json.status?.conditions ?? [];
      return conditions.some(({ type, status }) => type === 'Established' && status === 'True');
    }, 'the definition to be established');
  }
}

/** Where a kubeconfig leads, and its certificates: in the file or in files that it names. */
export function connectionOf(kubeconfig: string): { server: URL; tls: AgentOptions; token: string | undefined } {
  const { clusters, users } = parse(readFileSync(kubeconfig, 'utf8'));
  const [{ cluster }, { user }] = [clusters[0], users[0]];
  const content = (from: Tree, field: string) =>
    from[`${field}-data`] === undefined
      ? from[field] && readFileSync(from[field])
      : Buffer.from(from[`${field}-data`], 'base64');
  const tls = {
    ca: content(cluster, 'certificate-authority'),
    cert: content(user, 'client-certificate'),
    key: content(user, 'client-key'),
    rejectUnauthorized: cluster['insecure-skip-tls-verify'] !== true,
  };
  return { server: new URL(cluster.server), tls, token: user.token };
}

/** Asks until the answer is yes; throws after a minute. */
export async function until(good: () => boolean | Promise<boolean>, what: string, seen = () => ''): Promise<void> {
  await pollUntil(() => `${what}; seen: ${seen()}`, good, { timeoutMs: WAIT_MS, intervalMs: 20 });
}

export const pause = (milliseconds: number) => new Promise((resolve) => setTimeout(resolve, milliseconds));

/** `[type, name, version]` of each event. */
export const brief = (events: Event[]) =>
  events.map(({ type, object }) => [type, object.metadata.name, object.metadata.resourceVersion]);

function jsonOf(text: string): Tree {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
