import { afterEach, beforeEach, expect, vi } from 'vitest';
import { formatTime } from '../../src/api/time.ts';
import { CONTROLLER_HEADER } from '../../src/authn/loopback.ts';
import { resyncOperation } from '../../src/protocol/controller-work.ts';
import { PODS } from '../control-loops/objects.ts';
import type { Cluster } from '../control-loops/support.ts';
import { items, template } from './support.ts';

export const JOBS = '/apis/batch/v1/namespaces/default/jobs';
export const TRACKING = 'batch.kubernetes.io/job-tracking';
const CRASH = 'injected crash';

export const jobSpec = (spec: object = {}) => ({ template: template({}, { restartPolicy: 'Never' }), ...spec });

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
