import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { isSettled, progressOf } from '../../apiserver/tenants/conditions.ts';
import { UsageError } from '../../local/usage.ts';
import { initialReadState } from '../../management/snapshots/format.ts';
import type { RestoreStatus } from '../../management/snapshots/restore-record.ts';
import { DEFAULT_TIMEOUT_SECONDS, whenIdle } from '../shared/busy.ts';
import { type Client, hasStatus, RequestError } from '../shared/client.ts';
import { clusterPath } from '../shared/management.ts';
import { say } from '../shared/output.ts';
import { retry } from '../shared/retry.ts';
import { partsOf, progressPrinter, type SnapshotSource } from './source.ts';

const RETRY_MS = 60_000;
const POLL_MS = { first: 50, longest: 1_000 };
/** A restore that is about to start has the same phase as one that waits, and may carry a warning. */
const QUIET_MS = 1_000;
/** How long the command waits without any progress. */
const STALL_MS = 30 * 60_000;

export const isTransient = (error: unknown): boolean =>
  hasStatus(error, 429, 500, 502, 503, 504) || (error instanceof RequestError && error.status === undefined);

export interface RestoreOptions {
  /** A clone is a new cluster, which the source's nodes do not know. */
  isClone?: boolean;
  /** Seconds to wait for another operation before the upload. */
  timeout?: number;
}

/** Returns when the cluster serves the snapshot's objects. */
export async function restoreSnapshot(
  system: Pick<Client, 'json'>,
  name: string,
  source: SnapshotSource,
  { isClone = false, timeout = DEFAULT_TIMEOUT_SECONDS }: RestoreOptions = {},
): Promise<void> {
  const { id } = await whenIdle(timeout * 1000, () =>
    system.json<RestoreStatus>('POST', clusterPath(name, 'restore') + (isClone ? '?clone=true' : '')),
  );
  const path = `${clusterPath(name, 'restore')}?id=${id}`;
  const call = (method: string, query = '', body?: Uint8Array): Promise<RestoreStatus> =>
    retry(RETRY_MS, () => system.json(method, path + query, body), isTransient);
  const undecided = `The server may still finish the restore: see "gunwale cluster get ${name}".`;
  const state = initialReadState();
  try {
    let index = 0;
    for await (const part of partsOf(source, state, 'Uploading')) await call('PUT', `&part=${index++}`, part);
  } catch (error) {
    const aborted = await system.json('DELETE', path).catch(() => undefined);
    const unchanged = aborted !== undefined || !state.complete || !isTransient(error);
    throw new UsageError(`${(error as Error).message}\n${unchanged ? 'Nothing was restored.' : undecided}`);
  }
  const { phase, message, lostShards } = await awaitEnd(() => call('GET')).catch((error: Error) => {
    throw new UsageError(`${error.message}\n${undecided}`);
  });
  if (phase === 'Aborted') throw new UsageError(`Nothing was restored: ${message}.`);
  if (message !== undefined) say(`Warning: ${message}.`);
  if (lostShards !== undefined) await awaitNewShards(system, name, lostShards);
  say(
    `Restored ${state.objects} objects of ${state.header!.cluster}, saved at ${state.header!.createdAt}, to ${name}.`,
  );
}

async function awaitNewShards(system: Pick<Client, 'json'>, name: string, lost: string[]): Promise<void> {
  const requireReplaced = async (): Promise<void> => {
    const cluster = await system.json<ClusterObject>('GET', clusterPath(name));
    if (isSettled(cluster) && !cluster.status?.shards?.some((shard) => lost.includes(shard.name))) return;
    throw new Error(progressOf(cluster));
  };
  await retry(RETRY_MS, requireReplaced).catch(({ message }: Error) =>
    say(`Warning: shard ${lost.join(', ')} is not replaced yet (${message}): see "gunwale cluster get ${name}".`),
  );
}

async function awaitEnd(poll: () => Promise<RestoreStatus>): Promise<RestoreStatus> {
  const progress = progressPrinter();
  let last = { line: '', at: 0 };
  let shown = '';
  for (let pause = POLL_MS.first; ; pause = Math.min(1.5 * pause, POLL_MS.longest)) {
    await sleep(pause);
    const status = await poll();
    if (status.phase === 'Done' || status.phase === 'Aborted') return status;
    const isWaiting = status.phase === 'Verified' && status.message !== undefined;
    const line = isWaiting
      ? `Waiting: ${status.message}`
      : `Restoring: ${status.partsWritten} of ${status.parts} parts written`;
    if (line !== last.line) last = { line, at: Date.now() };
    if (Date.now() - last.at > STALL_MS) throw new Error('The restore makes no progress.');
    if (!isWaiting) progress(line);
    else if (line !== shown && Date.now() - last.at > QUIET_MS) {
      say(line);
      shown = line;
    }
  }
}
