import { afterEach, beforeEach, expect, vi } from 'vitest';
import { CONTROLLER_HEADER } from '../../../../src/apiserver/authn/loopback.ts';
import type { ServerRequest } from '../../../../src/apiserver/request/direct.ts';
import { formatTime } from '../../../../src/machinery/api/time.ts';
import { resyncOperation } from '../../../../src/protocol/services/controller-work.ts';
import { PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { items, template } from './support.ts';

export const JOBS = '/apis/batch/v1/namespaces/default/jobs';
export const TRACKING = 'batch.kubernetes.io/job-tracking';
const CRASH = 'injected crash';

export const jobSpec = (spec: object = {}) => ({ template: template({}, { restartPolicy: 'Never' }), ...spec });
/** Part of a Job's spec. Its pods are on a node, so they terminate gracefully. */
export const BOUND = { template: template({}, { restartPolicy: 'Never', nodeName: 'n' }) };

/** A status that the API rejects is only logged and retried. */
export function failOnLoopErrors(): void {
  beforeEach(() => {
    vi.spyOn(console, 'error').mockImplementation(() => undefined);
  });
  afterEach(() => {
    const logged = vi.mocked(console.error).mock.calls.filter((call) => !call.join().includes(CRASH));
    vi.restoreAllMocks();
    expect(logged).toEqual([]);
  });
}

export const activePods = async (cluster: Cluster) =>
  (await items(cluster, PODS)).filter(
    ({ metadata, status }) => !metadata.deletionTimestamp && !['Succeeded', 'Failed'].includes(status.phase),
  );

/** Reports the end of a pod, as a kubelet would. */
export function exit(cluster: Cluster, name: string, exitCode = 0, more: object = {}): Promise<void> {
  const state = { terminated: { exitCode, finishedAt: formatTime(cluster.connection.now()) } };
  const containerStatuses = [{ name: 'c', image: 'i', imageID: '', ready: false, restartCount: 0, state }];
  const status = { phase: exitCode === 0 ? 'Succeeded' : 'Failed', containerStatuses, ...more };
  return cluster.api.mergePatch(`${PODS}/${name}/status`, { status });
}

/** Lets the controllers' writes that pass the test take effect, and answers them with 504. Returns how to end that. */
export function timeOut(cluster: Cluster, test: (request: ServerRequest) => boolean): () => void {
  const { api } = cluster.connection;
  cluster.connection.api = async (request) => {
    const isLost = request.headers.has(CONTROLLER_HEADER) && test(request);
    const response = await api(request);
    return isLost ? Response.json({ reason: 'Timeout', message: 'timed out' }, { status: 504 }) : response;
  };
  return () => {
    cluster.connection.api = api;
  };
}

/** The number of records that the server and its loops list during an action. */
export async function recordsListed({ keyspace }: Cluster, action: () => Promise<unknown>): Promise<number> {
  const spy = vi.spyOn(keyspace, 'list');
  await action();
  const pages = await Promise.all(spy.mock.results.map(({ value }) => value));
  spy.mockRestore();
  return pages.reduce((sum, { records }) => sum + records.length, 0);
}

/**
 * Runs a scenario once for each write of the controllers, which die right after it. `settle` restarts them.
 * Returns the number of writes.
 */
export async function crashAtEveryWrite(
  cluster: Cluster,
  scenario: (settle: () => Promise<void>) => Promise<void>,
): Promise<number> {
  const { api } = cluster.connection;
  for (let fatal = 1; ; fatal++) {
    let writes = 0;
    let isDown = false;
    cluster.connection.api = async (request) => {
      if (!request.headers.has(CONTROLLER_HEADER)) return api(request);
      if (isDown) throw new Error(CRASH);
      const isFatal = ++writes === fatal;
      isDown = isFatal;
      const response = await api(request);
      if (isFatal) throw new Error(CRASH);
      return response;
    };
    await scenario(async () => {
      await cluster.settle();
      if (!isDown) return;
      isDown = false;
      cluster.evict();
      // A real crash would have stored no backoff. A start makes every item due.
      await cluster.keyspace.propose({ conditions: [], operations: [resyncOperation()] });
      await cluster.settle();
    });
    if (writes < fatal) return writes;
  }
}
