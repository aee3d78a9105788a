/** Follows one Cluster with a watch until its controller is done. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import { CLUSTERS_PATH, type ClusterObject, isReady } from '../../apiserver/tenants/cluster-resource.ts';
import { conditionOf, failureOf, isSettled, nodesWait, progressOf } from '../../apiserver/tenants/conditions.ts';
import { oneLine } from '../../local/terminal.ts';
import { UsageError } from '../../local/usage.ts';
import { withTimeoutFlag } from '../shared/busy.ts';
import { BlockedError, type Client, hasStatus, RequestError } from '../shared/client.ts';
import { say } from '../shared/output.ts';
import { watchEvents } from '../shared/watch.ts';

export interface WaitFlags {
  wait: boolean;
  /** Seconds. */
  timeout: number;
}

export interface WaitOptions {
  /** Seconds. */
  timeout: number;
  /** How long the controller may retry before its error ends the wait. */
  failureGraceMs?: number;
  signal?: AbortSignal | undefined;
  /** Prints no progress. */
  isQuiet?: boolean;
}

/** Undefined: the cluster is gone. */
type State = ClusterObject | undefined;

const RECONNECT_MS = 200;
/** A short wait prints nothing. */
const QUIET_MS = 1000;

export function withWaitFlags(command: Command): Command {
  return withTimeoutFlag(command.option('--no-wait', 'return once the request is accepted'), 'how long to wait');
}

/** The status as of the spec that the controller last reported on, if that is the spec of `since` or a later one. */
function asReported(state: ClusterObject, since: ClusterObject): ClusterObject {
  const generation = conditionOf(state, 'Reconciled')?.observedGeneration ?? 0;
  return generation >= (since.metadata.generation ?? Infinity)
    ? { ...state, metadata: { ...state.metadata, generation } }
    : state;
}

/** Resolves when the cluster is ready and this spec or a later one is in force, even if the spec keeps changing. */
export function untilSettled(system: Client, cluster: ClusterObject, options: WaitOptions): Promise<ClusterObject> {
  return untilReached(system, cluster, (state) => isSettled(asReported(state, cluster)) || isPaused(state), options);
}

/** The reasons of the condition `NodesReady` that waiting does not cure. */
const HOPELESS: readonly string[] = ['Failed', 'Offline'];

/**
 * As {@link untilSettled}, and until the nodes of `spec.nodes` are Ready. With `needsHost` it does not wait for a host
 * that has the cluster to make room.
 */
export function untilNodesReady(
  system: Client,
  cluster: ClusterObject,
  options: WaitOptions & { needsHost?: boolean },
): Promise<ClusterObject> {
  const isReached = (state: ClusterObject): boolean => {
    if (!isSettled(state)) return isPaused(state);
    const { reason = '', message } = nodesWait(state) ?? {};
    if (HOPELESS.includes(reason) || (options.needsHost && reason === 'NoHost' && state.status?.nodeHost))
      throw new UsageError(`The nodes of cluster ${state.metadata.name} are not Ready: ${oneLine(message!)}`);
    return message === undefined;
  };
  return untilReached(system, cluster, isReached, options);
}

/** A move or a failing step need not end first. */
export function untilSuspended(system: Client, cluster: ClusterObject, options: WaitOptions): Promise<ClusterObject> {
  return untilReached(system, cluster, isSuspended, options);
}

function isSuspended(cluster: ClusterObject): boolean {
  const condition = conditionOf(cluster, 'Suspended');
  return condition?.status === 'True' && condition.observedGeneration === cluster.metadata.generation;
}

/** Suspended before it became ready. */
const isPaused = (cluster: ClusterObject): boolean => !isReady(cluster) && isSuspended(cluster);

async function untilReached(
  system: Client,
  cluster: ClusterObject,
  isReached: (state: ClusterObject) => boolean,
  options: WaitOptions,
): Promise<ClusterObject> {
  const deleted = (state: ClusterObject): boolean => Boolean(state.metadata.deletionTimestamp);
  const last = await until(system, cluster, (state) => deleted(state) || isReached(state), options);
  if (last === undefined || deleted(last))
    throw new UsageError(`Cluster ${cluster.metadata.name} was deleted or has expired.`);
  return last;
}

export async function untilGone(system: Client, cluster: ClusterObject, options: WaitOptions): Promise<void> {
  await until(system, cluster, () => false, options);
}

async function until(
  system: Client,
  cluster: ClusterObject,
  done: (state: ClusterObject) => boolean,
  options: WaitOptions,
): Promise<State> {
  const progress = new Progress(cluster.metadata.name, options);
  try {
    for (; !progress.signal.aborted; await sleep(RECONNECT_MS)) {
      try {
        for await (const state of statesOf(system, cluster, progress.signal)) {
          if (state === undefined || state.metadata.uid !== cluster.metadata.uid) return undefined;
          if (done(state)) return state;
          progress.observe(state);
        }
      } catch (error) {
        if (!(error instanceof RequestError) || error instanceof BlockedError || hasStatus(error, 400, 401, 403, 404))
          throw error;
        if (!progress.signal.aborted) progress.report(error.message);
      }
    }
    throw progress.signal.reason;
  } finally {
    progress.stop();
  }
}

/** The current state and each later one, until the watch ends. */
async function* statesOf(system: Client, { metadata }: ClusterObject, signal: AbortSignal): AsyncGenerator<State> {
  const path = `${CLUSTERS_PATH}?fieldSelector=metadata.name%3D${metadata.name}`;
  const list = await system.json<{ metadata: { resourceVersion: string }; items: ClusterObject[] }>('GET', path);
  yield list.items[0];
  const watch = `${path}&watch=true&resourceVersion=${list.metadata.resourceVersion}`;
  try {
    for await (const { type, object } of watchEvents<ClusterObject>(system, watch, signal))
      yield type === 'DELETED' ? undefined : object;
  } catch (error) {
    // Otherwise the connection broke or idled out. The caller lists again, which reports a lasting cause.
    if (error instanceof RequestError) throw error;
  }
}

/** Prints what the controller reports. Aborts at the timeout, or when a failure lasts. */
class Progress {
  readonly #abort = new AbortController();
  readonly signal: AbortSignal;
  readonly #isQuiet: boolean;
  readonly #name: string;
  readonly #graceMs: number;
  readonly #startedAt = Date.now();
  readonly #timeout: NodeJS.Timeout;
  #grace: NodeJS.Timeout | undefined;
  #message = 'no response';

  constructor(name: string, { timeout, failureGraceMs = 5000, signal, isQuiet = false }: WaitOptions) {
    this.signal = AbortSignal.any([this.#abort.signal, signal ?? []].flat());
    this.#isQuiet = isQuiet;
    this.#name = name;
    this.#graceMs = failureGraceMs;
    this.#timeout = this.#failAfter(timeout * 1000, `is not done after ${timeout} s`);
  }

  observe(cluster: ClusterObject): void {
    const failure = failureOf(cluster);
    this.report(failure ?? progressOf(cluster));
    if (failure !== undefined) this.#grace ??= this.#failAfter(this.#graceMs, 'failed');
    else {
      clearTimeout(this.#grace);
      this.#grace = undefined;
    }
  }

  report(message: string): void {
    if (!this.#isQuiet && message !== this.#message && Date.now() - this.#startedAt > QUIET_MS)
      say(`${this.#name}: ${message}`);
    this.#message = message;
  }

  stop(): void {
    clearTimeout(this.#timeout);
    clearTimeout(this.#grace);
  }

  #failAfter(ms: number, outcome: string): NodeJS.Timeout {
    const advice = `The controller keeps trying: see gunwale cluster get ${this.#name}.`;
    return setTimeout(
      () => this.#abort.abort(new UsageError(`Cluster ${this.#name} ${outcome}: ${oneLine(this.#message)}\n${advice}`)),
      ms,
    );
  }
}
