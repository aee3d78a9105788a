import { type Agent, type IncomingMessage, type RequestOptions, request } from 'node:http';
import { json, text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { statusHasCause } from '../../machinery/status/server-causes.ts';
import type { LauncherMessage } from '../../protocol/services/launcher.ts';
import { statusOf } from '../data/version-report.ts';
import { agentFor, type Endpoint } from '../transport/endpoint.ts';
import { UsageError } from '../usage.ts';

const TIMEOUT_MS = 2_000;
const READ_TIMEOUT_MS = 30_000;
const RETRY_MS = 500;
const LAUNCHER = '{"launcher":true}';

type Limits = Pick<RequestOptions, 'signal' | 'timeout'>;

const bodyOf = async (response: IncomingMessage | undefined): Promise<string> =>
  response === undefined ? '' : text(response).catch(() => '');

/** The launcher's own requests to the API process. */
export class WorkerClient {
  readonly #agent: Agent;
  readonly #cfHeader: string;

  constructor(endpoint: Endpoint, cfHeader: string) {
    this.#agent = agentFor(endpoint);
    this.#cfHeader = cfHeader;
  }

  /** `cf` identifies the client. */
  async readiness(cf: string): Promise<'ready' | 'suspended' | undefined> {
    const response = await this.#request({ path: '/readyz' }, cf);
    const body = await bodyOf(response);
    if (response?.statusCode === 200) return 'ready';
    return statusHasCause(statusOf(body), 'ClusterSuspended') ? 'suspended' : undefined;
  }

  /** Whether the process responds at all, however long that takes. A process of replicas does so with an error. */
  async responds(limits: Limits = { timeout: 0 }): Promise<boolean> {
    return (await this.#status({ method: 'POST', ...limits }, LAUNCHER, '{"type":"ping"}')) !== undefined;
  }

  /** Returns false if it should be repeated. Throws UsageError if a cluster cannot be suspended. */
  async suspend(names: string[], signal?: AbortSignal): Promise<boolean> {
    const message: LauncherMessage = { type: 'suspend', names };
    const options = { method: 'POST', timeout: READ_TIMEOUT_MS, signal };
    const response = await this.#request(options, LAUNCHER, JSON.stringify(message));
    const body = await bodyOf(response);
    const isStorageLost = statusHasCause(statusOf(body), 'StorageLost');
    if (isStorageLost || ([403, 404, 422].includes(response?.statusCode ?? 0) && body !== ''))
      throw new UsageError(`--suspend: ${JSON.parse(body).message}`);
    return response?.statusCode === 204;
  }

  /** An API object, or undefined if it does not exist. */
  async get(path: string, token: string, signal?: AbortSignal): Promise<unknown> {
    const headers = { authorization: `Bearer ${token}`, 'user-agent': 'gunwale' };
    const response = await this.#request({ path, headers, timeout: READ_TIMEOUT_MS, signal }, '{}');
    if (response?.statusCode === 200) return json(response);
    if (response?.resume().statusCode === 404) return undefined;
    throw new Error(`GET ${path}: ${response?.statusCode ?? 'no response'}`);
  }

  /** Returns whether the Worker has carried the message out. */
  async send(message: LauncherMessage, limits?: Limits): Promise<boolean> {
    return (await this.#status({ method: 'POST', ...limits }, LAUNCHER, JSON.stringify(message))) === 204;
  }

  /** Retries for as long as the message is current. */
  async deliver(message: LauncherMessage, isCurrent: () => boolean): Promise<void> {
    while (isCurrent() && !(await this.send(message))) await sleep(RETRY_MS, undefined, { ref: false });
  }

  async #status(options: RequestOptions, cf: string, body?: string): Promise<number | undefined> {
    return (await this.#request(options, cf, body))?.resume().statusCode;
  }

  #request(options: RequestOptions, cf: string, body?: string): Promise<IncomingMessage | undefined> {
    const headers = { ...options.headers, host: 'localhost', [this.#cfHeader]: cf };
    return new Promise((resolve) => {
      const outgoing = request({
        timeout: TIMEOUT_MS,
        ...options,
        agent: this.#agent,
        headers,
      });
      outgoing
        .on('timeout', () => outgoing.destroy())
        .on('response', resolve)
        .on('error', () => resolve(undefined))
        .end(body);
    });
  }
}
