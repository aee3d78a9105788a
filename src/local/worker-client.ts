import { type IncomingMessage, type RequestOptions, request } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { LauncherMessage } from '../protocol/launcher.ts';

const TIMEOUT_MS = 2_000;
const READ_TIMEOUT_MS = 30_000;
const RETRY_MS = 500;

/** The launcher's own requests to the API process. */
export class WorkerClient {
  readonly #socketPath: string;
  readonly #cfHeader: string;

  constructor(socketPath: string, cfHeader: string) {
    this.#socketPath = socketPath;
    this.#cfHeader = cfHeader;
  }

  /** `cf` identifies the client. */
  async isReady(cf: string): Promise<boolean> {
    return (await this.#status({ path: '/readyz' }, cf)) === 200;
  }

  /** An API object, or undefined if it does not exist. */
  async get(path: string, token: string): Promise<unknown> {
    const headers = { authorization: `Bearer ${token}`, 'user-agent': 'gunwale' };
    const response = await this.#request({ path, headers, timeout: READ_TIMEOUT_MS }, '{}');
    if (response?.statusCode === 200) return json(response);
    if (response?.resume().statusCode === 404) return undefined;
    throw new Error(`GET ${path}: ${response?.statusCode ?? 'no response'}`);
  }

  /** Returns whether the Worker has carried the message out. */
  async send(message: LauncherMessage, limits?: Pick<RequestOptions, 'signal' | 'timeout'>): Promise<boolean> {
    return (await this.#status({ method: 'POST', ...limits }, '{"launcher":true}', JSON.stringify(message))) === 204;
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
        socketPath: this.#socketPath,
        agent: false,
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
