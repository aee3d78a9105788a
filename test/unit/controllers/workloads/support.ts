import { markerOperation, syncedFor } from '../../../../src/apiserver/bootstrap/marker.ts';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { PODS } from '../objects.ts';
import { Cluster } from '../support.ts';

export const APPS = '/apis/apps/v1/namespaces/default';
export const BATCH = '/apis/batch/v1/namespaces/default';

/** A cluster in memory with the workload controllers, and without nodes. */
export const workloadCluster = (settings: object = {}): Promise<Cluster> =>
  Cluster.make('all', undefined, { workloadControllers: true, ...settings });

export const template = (labels: Record<string, string> = { app: 'web' }, spec: JsonObject = {}) => ({
  metadata: { labels },
  spec: { containers: [{ name: 'c', image: 'i' }], ...spec },
});

// biome-ignore lint/suspicious/noExplicitAny: tests look into objects of every shape
export const items = async (cluster: Cluster, path: string): Promise<any[]> => (await cluster.find(path)).items;

/** Reports a pod as running, as a kubelet would. */
export function setReady(cluster: Cluster, name: string, ready = true): Promise<void> {
  const lastTransitionTime = `${cluster.connection.now().toISOString().slice(0, 19)}Z`;
  const conditions = [{ type: 'Ready', status: ready ? 'True' : 'False', lastTransitionTime }];
  return cluster.api.mergePatch(`${PODS}/${name}/status`, { status: { phase: 'Running', conditions } });
}

export const revisionOf = async (cluster: Cluster): Promise<number> =>
  (await cluster.keyspace.get([], { type: 'linearizable' })).revision;

/** Makes the controllers look at every object again, as after a handover. */
export async function lookAgain(cluster: Cluster): Promise<void> {
  const { workloads: _, ...synced } = syncedFor(cluster.connection.config);
  await cluster.keyspace.propose({ conditions: [], operations: [markerOperation(synced)] });
  await cluster.restart();
}
