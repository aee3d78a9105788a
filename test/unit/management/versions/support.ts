import type { UpdateOptions } from '../../../../src/apiserver/tenants/tenant.ts';
import type { KubeObject } from '../../../../src/machinery/api/object.ts';
import type { Release } from '../../../../src/machinery/api/releases.ts';
import { StatusError } from '../../../../src/machinery/status/status.ts';
import type { TestCluster } from '../../../support/snapshots.ts';

export const HPAS = '/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers';

/** 1.36 refuses `minReplicas: 0`. */
export const autoscaler = (name: string, minReplicas = 0): object => ({
  metadata: { name },
  spec: {
    scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name },
    minReplicas,
    maxReplicas: 2,
    metrics: [{ type: 'External', external: { metric: { name: 'queue' }, target: { type: 'Value', value: '1' } } }],
  },
});

export const node = (name: string, kubeletVersion: string): object => ({
  metadata: { name },
  status: { nodeInfo: { kubeletVersion } },
});

export const change = (
  { tenant }: TestCluster,
  kubernetesVersion: Release,
  options?: UpdateOptions,
): Promise<unknown> => tenant.updateSettings((stored) => ({ ...stored, kubernetesVersion }), [], options);

/** The causes of a 422; none if the work succeeds. */
export function blockersOf(work: Promise<unknown>): Promise<string[]> {
  return work.then(
    () => [],
    (error: unknown) => {
      if (!(error instanceof StatusError) || error.status.code !== 422) throw error;
      return error.status.details!.causes!.map(({ message }) => message!.replace('Forbidden: ', ''));
    },
  );
}

export const minorOf = async (cluster: TestCluster): Promise<unknown> => (await cluster.api('/version')).minor;

export async function patch({ tenant }: TestCluster, path: string, body: object): Promise<KubeObject> {
  const init = {
    method: 'PATCH',
    headers: { 'content-type': 'application/merge-patch+json' },
    body: JSON.stringify(body),
  };
  const response = await tenant.api(new Request(`https://test${path}`, init));
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}
