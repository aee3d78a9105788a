/** The Kubernetes version of an existing data folder. The cluster stores it, so only its Worker can read or change it. */

import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { VERSION_PATH } from '../../apiserver/tenants/management.ts';
import { operatorToken } from '../../apiserver/tenants/root-key.ts';
import type { Release } from '../../machinery/api/releases.ts';
import { warningTexts } from '../../util/warning-header.ts';
import { chosenRelease } from '../flags/release.ts';
import { acceptingRelease } from '../flags/release-check.ts';
import type { Options } from '../options.ts';
import { type Settings, validateSettings } from '../settings.ts';
import { agentFor, type Endpoint } from '../transport/endpoint.ts';
import { UsageError } from '../usage.ts';
import { hasCluster, lastRelease, updateRecord } from './data-folder.ts';
import {
  CHANGE_TIMEOUT_MS,
  changeBetween,
  changeText,
  rejectionText,
  statusOf,
  type VersionChange,
} from './version-report.ts';

const READ_TIMEOUT_MS = 2_000;
const WAIT_MS = 60_000;
const POLL_MS = 200;

/** Marks the options of a folder that has a cluster already. */
export const forDataFolder = (options: Options, exists = hasCluster(options.data)): Options => ({
  ...options,
  existing: exists ? 'unknown' : undefined,
});

export interface VersionServer {
  /** Of the Worker's own listener. */
  address: Endpoint;
  rootKey: string;
  signal?: AbortSignal | undefined;
}

interface Reply {
  code: number;
  warnings: string[];
  body: string;
}

const reasonOf = (reply: Reply | undefined): string =>
  reply ? (statusOf(reply.body)?.message ?? `HTTP ${reply.code}`) : 'no response';

/** Applies `--kubernetes-version`, or with `--dry-run` only checks it. */
export class FolderVersion {
  readonly #server: VersionServer;
  readonly #options: Options;
  readonly #settings: Settings;
  readonly #say: (line: string) => void;
  #isSettled = false;
  #reason = 'no response';

  /** `options`: from {@link forDataFolder}. */
  constructor(server: VersionServer, options: Options, settings: Settings, say: (line: string) => void) {
    this.#server = server;
    this.#options = options;
    this.#settings = settings;
    this.#say = say;
  }

  /** False while the Worker cannot tell the version. Throws UsageError if the change is rejected or the flags do not fit. */
  async settle(): Promise<boolean> {
    if (this.#isSettled) return true;
    const stored = this.#options.existing === undefined ? acceptingRelease(this.#options) : await this.#read();
    if (stored === undefined) return false;
    const release = acceptingRelease({ ...this.#options, existing: stored });
    if (release !== this.#settings.kubernetesVersion)
      validateSettings({ ...this.#settings, kubernetesVersion: release });
    const change = changeBetween(stored, release);
    const dryRun = this.#options.values['dry-run'] === true;
    if (change !== undefined) await this.#change(change, dryRun);
    if (dryRun) printDryRun(change ? `can be ${changeText(change)}` : `would stay at Kubernetes ${stored}`);
    else {
      if (lastRelease(this.#options.data) !== release) updateRecord(this.#options.data, { kubernetesVersion: release });
      if (change !== undefined) this.#say(`Cluster default is ${changeText(change)}.`);
    }
    this.#isSettled = true;
    return true;
  }

  /** Repeats {@link settle} for a while. Only a dry run fails if the Worker never tells. */
  async untilSettled(): Promise<void> {
    for (const deadline = performance.now() + WAIT_MS; performance.now() < deadline; await sleep(POLL_MS))
      if (this.#server.signal?.aborted || (await this.settle())) return;
    if (this.#options.values['dry-run']) throw new UsageError(`The cluster's version cannot be read: ${this.#reason}`);
    this.warnIfUnsettled();
  }

  /** For a server that must run although its cluster does not. */
  warnIfUnsettled(): void {
    if (!this.#isSettled && chosenRelease(this.#options) !== undefined)
      this.#say(`Warning: --kubernetes-version is not applied: ${this.#reason}`);
  }

  async #read(): Promise<Release | undefined> {
    const reply = await this.#send('GET', READ_TIMEOUT_MS);
    if (reply?.code === 200) return (JSON.parse(reply.body) as { kubernetesVersion: Release }).kubernetesVersion;
    this.#reason = reasonOf(reply);
    return undefined;
  }

  async #change(change: VersionChange, dryRun: boolean): Promise<void> {
    const reply = await this.#send('PUT', CHANGE_TIMEOUT_MS, { kubernetesVersion: change.to, dryRun });
    for (const warning of reply?.warnings ?? []) this.#say(`Warning: ${warning}`);
    if (reply?.code === 200) return;
    const status = reply?.code === 422 && statusOf(reply.body);
    if (status) throw new UsageError(rejectionText('default', change, status));
    throw new UsageError(
      `The change to Kubernetes ${change.to} did not finish, and can be repeated: ${reasonOf(reply)}`,
    );
  }

  async #send(method: string, timeoutMs: number, body?: object): Promise<Reply | undefined> {
    const { address, rootKey, signal: stopping } = this.#server;
    const headers = {
      authorization: `Bearer ${await operatorToken(rootKey)}`,
      'content-type': 'application/json',
      'user-agent': 'gunwale',
    };
    const signal = AbortSignal.any([AbortSignal.timeout(timeoutMs), ...(stopping ? [stopping] : [])]);
    const outgoing = request({ method, path: VERSION_PATH, headers, agent: agentFor(address), signal });
    try {
      outgoing.on('error', () => {}).end(body && JSON.stringify(body));
      const [response] = (await once(outgoing, 'response')) as [IncomingMessage];
      const warnings = warningTexts(response.headers.warning);
      return { code: response.statusCode!, warnings, body: await text(response) };
    } catch {
      return undefined;
    }
  }
}

export function printDryRun(outcome: string): void {
  process.stdout.write(`Dry run: cluster default ${outcome}.\n`);
}
