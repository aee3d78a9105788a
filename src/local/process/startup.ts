import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { SYSTEM } from '../data/creations.ts';
import { lostQuorum } from '../data/lost-quorum.ts';
import type { FolderVersion } from '../data/version-change.ts';
import { processFlags } from '../flags/process.ts';
import { dataFlag } from '../kubeconfig/kubeconfig.ts';
import { type Options, UsageError } from '../options.ts';
import type { WorkerClient } from './worker-client.ts';

const READY_TIMEOUT_MS = 60_000;
const READY_POLL_MS = 10;
/** A start that takes longer asks the replicas whether they can form a quorum. */
const QUORUM_CHECK_MS = 3_000;
const DEFAULT_MAIN = 'default/main';

export interface Startup {
  options: Options;
  processCount: number;
  /** The shards whose creation is on record. */
  created: readonly string[];
  logFile: string;
  worker: WorkerClient;
  /** The `cf` blob of the administrator's certificate. */
  administrator: string;
  version: FolderVersion;
  stopping: AbortSignal | undefined;
  say(line: string): void;
  get(path: string): Promise<unknown>;
  /** The clusters of `--suspend` are suspended in storage now. */
  onSuspended(): void;
  certifyStoredService(): Promise<void>;
}

/** Resolves when the server is ready, or `stopping` is aborted. Without a quorum it must run all the same, for a recovery. */
export async function awaitStartup(startup: Startup): Promise<void> {
  const { options, created, logFile, worker, version, stopping, say, get } = startup;
  const { suspend = [], 'dry-run': isDryRun } = processFlags.values(options);
  const startedAt = performance.now();
  const reportLoss = async (entry: string): Promise<'lost' | undefined> => {
    const message = await lostQuorum(get, entry, performance.now() - startedAt, dataFlag(options.data));
    if (message !== undefined) say(message);
    return message === undefined ? undefined : 'lost';
  };
  const readiness = async (): Promise<'ready' | 'suspended' | 'lost' | undefined> => {
    const isSettled = await version.settle();
    const state = await worker.readiness(startup.administrator);
    if (state === 'ready' && !isSettled) return undefined;
    const isLate = performance.now() - startedAt > QUORUM_CHECK_MS && created.includes(DEFAULT_MAIN);
    return state ?? (isLate ? reportLoss(DEFAULT_MAIN) : undefined);
  };
  const warn = (what: string) => (error: Error) => {
    if (!stopping?.aborted) say(`${what}: ${error.message}`);
  };

  if (isDryRun) return version.untilSettled();
  if (suspend.length > 0 && (await ready(() => worker.suspend(suspend, stopping), logFile, stopping))) {
    startup.onSuspended();
    for (const name of suspend) say(`Cluster ${name} is suspended until "gunwale cluster resume ${name}".`);
  }
  const state = await ready(readiness, logFile, stopping);
  if (state !== undefined) version.warnIfUnsettled();
  for (const entry of created) if (entry !== DEFAULT_MAIN) void reportLoss(entry);
  if (state === 'suspended' && !suspend.includes('default')) say('Cluster default is suspended.');
  if (state !== 'ready') return;
  // Its first use creates `system`, which needs every replica. In separate processes, one may be down by then.
  if (startup.processCount > 2 && !created.includes(SYSTEM))
    await get('/clusters/system/version').catch(warn('Cluster system will be created on first use'));
  await startup.certifyStoredService().catch(warn('The certificate may lack the address of the kubernetes Service'));
}

/** Polls until the API process is ready or nobody waits. */
async function ready<T>(
  poll: () => Promise<T>,
  logFile: string,
  stopping: AbortSignal | undefined,
): Promise<T | undefined> {
  const deadline = performance.now() + READY_TIMEOUT_MS;
  while (performance.now() < deadline) {
    if (stopping?.aborted) return undefined;
    const result = await poll();
    if (result) return result;
    await sleep(READY_POLL_MS);
  }
  throw new UsageError(
    `The cluster was not ready within ${READY_TIMEOUT_MS / 1000} s; ${readFileSync(logFile, 'utf8').trim().slice(-500) || 'its log is empty'}`,
  );
}
