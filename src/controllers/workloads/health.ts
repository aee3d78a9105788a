/** Counts the failing workloads for the Cluster object, so that a list of clusters need not ask each of them. */
import { builtinRow } from '../../apiserver/admission/lookup.ts';
import { inNamespace, nameOf } from '../../apiserver/resources/change.ts';
import { workloadOf } from '../../apiserver/resources/pod-warnings.ts';
import { FAILING, failsFrom } from '../../apiserver/resources/workload-triggers/health.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import type { ControllerClient } from '../runtime/client.ts';
import { againIn, type Outcome } from '../runtime/outcome.ts';
import { readList } from '../runtime/views.ts';
import { pods } from './pods.ts';

const RESOURCES = [
  pods,
  builtinRow('v1', 'replicationcontrollers'),
  ...['deployments', 'replicasets', 'statefulsets', 'daemonsets'].map((name) => builtinRow('apps/v1', name)),
  builtinRow('batch/v1', 'jobs'),
];
/** Pods that fail together are counted together. */
const MIN_WAIT_MS = 5_000;

const summarize = (object: KubeObject): [workload: string, from: number] => [
  inNamespace(object, object.kind === pods.kind ? workloadOf(object) : `${object.kind}/${nameOf(object)}`),
  failsFrom(object) ?? 0,
];

export async function countFailingWorkloads(cluster: ControllerClient): Promise<Outcome> {
  const failing = new Set<string>();
  let due = Infinity;
  for (const resource of RESOURCES)
    for (const [workload, from] of await readList(cluster, {
      name: FAILING,
      resource,
      filter: { term: FAILING },
      summarize,
    }))
      if (from <= cluster.now) failing.add(workload);
      else due = Math.min(due, from);
  await cluster.connection.reportFailing(failing.size);
  return againIn(Math.max(MIN_WAIT_MS, due - cluster.now));
}
