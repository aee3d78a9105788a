import { type RequestOptions, request } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import type { LauncherMessage } from '../protocol/launcher.ts';

const TIMEOUT_MS = 2_000;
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

  /** Returns whether the Worker has carried the message out. */
  async send(message: LauncherMessage, limits?: Pick<RequestOptions, 'signal' | 'timeout'>): Promise<boolean> {
    return (await this.#status({ method: 'POST', ...limits }, '{"launcher":true}', JSON.stringify(message))) === 204;
  }

  /** Retries for as long as the message is current. */
  async deliver(message: LauncherMessage, isCurrent: () => boolean): Promise<void> {
    while (isCurrent() && !(await this.send(message))) await sleep(RETRY_MS, undefined, { ref: false });
  }

  #status(options: RequestOptions, cf: string, body?: string): Promise<number | undefined> {
    const headers = { host: 'localhost', [this.#cfHeader]: cf };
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
        .on('response', (response) => resolve(response.resume().statusCode))
        .on('error', () => resolve(undefined))
        .end(body);
    });
  }
}
