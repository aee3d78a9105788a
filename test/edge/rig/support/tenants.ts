/** Creates, reaches and deletes clusters on a rig through the management API. */

import {
  CLUSTERS_PATH,
  type ClusterObject,
  type ClusterSpec,
  TENANCY_VERSION,
} from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { isSettled } from '../../../../src/apiserver/tenants/conditions.ts';
import { tenantUidOf } from '../../../../src/protocol/groups/placement.ts';
import { pollUntil } from '../../../support/poll.ts';
import type { FetchOptions } from '../platform/index.ts';
import type { Rig } from '../rig.ts';

/** Paths are relative to the cluster. */
export type ClusterClient = Pick<Rig, 'fetch' | 'json'>;

export interface RigCluster extends ClusterClient {
  name: string;
  /** The prefix of its Durable Objects' names. */
  uid: string;
  /** An administrator's. */
  token: string;
  /** As of when it became ready. */
  object: ClusterObject;
}

const TIMEOUT_MS = 90_000;
const POLL_MS = 50;

export function clusterClient(rig: Rig, name: string, token: string | null): ClusterClient {
  return {
    fetch: (path, options) => rig.fetch(`/clusters/${name}${path}`, { token, ...options }),
    json: <T>(path: string, options?: FetchOptions) => rig.json<T>(`/clusters/${name}${path}`, { token, ...options }),
  };
}

export const systemOf = (rig: Rig): ClusterClient => clusterClient(rig, 'system', rig.operatorToken);

/** Resolves when the cluster is ready. */
export async function createCluster(rig: Rig, name: string, spec: ClusterSpec = {}): Promise<RigCluster> {
  await systemOf(rig).json(CLUSTERS_PATH, {
    body: { apiVersion: TENANCY_VERSION, kind: 'Cluster', metadata: { name }, spec },
  });
  return openCluster(rig, name);
}

export async function openCluster(rig: Rig, name: string): Promise<RigCluster> {
  const object = await awaitCluster(rig, name);
  const { token } = await systemOf(rig).json<{ token: string }>(`${CLUSTERS_PATH}/${name}/kubeconfig`, { body: {} });
  return {
    name,
    uid: tenantUidOf(object.metadata.uid!, object.spec.jurisdiction),
    token,
    object,
    ...clusterClient(rig, name, token),
  };
}

/** Sends a merge patch of the spec and waits until it is in force. */
export async function updateCluster(rig: Rig, name: string, spec: object): Promise<ClusterObject> {
  await systemOf(rig).json(`${CLUSTERS_PATH}/${name}`, { method: 'PATCH', body: { spec } });
  return awaitCluster(rig, name);
}

/** Resolves when the object is gone. */
export async function deleteCluster(rig: Rig, name: string): Promise<void> {
  await systemOf(rig).json(`${CLUSTERS_PATH}/${name}`, { method: 'DELETE' });
  await poll(rig, name, (status) => status === 404);
}

export function awaitCluster(
  rig: Rig,
  name: string,
  done: (cluster: ClusterObject) => boolean = isSettled,
): Promise<ClusterObject> {
  return poll(rig, name, (status, cluster) => status === 200 && done(cluster));
}

function poll(rig: Rig, name: string, done: (status: number, body: ClusterObject) => boolean): Promise<ClusterObject> {
  let body: ClusterObject;
  const what = (): string =>
    [`cluster ${name}: ${JSON.stringify(body)}`, ...rig.logs.slice(-5).map(({ message }) => message)].join('\n');
  const attempt = async (): Promise<ClusterObject | false> => {
    const response = await systemOf(rig).fetch(`${CLUSTERS_PATH}/${name}`, { isolate: 0 });
    body = await response.json<ClusterObject>();
    return done(response.status, body) && body;
  };
  return pollUntil(what, attempt, { timeoutMs: TIMEOUT_MS, intervalMs: POLL_MS });
}
