/** Counts the failing workloads for the Cluster object, so that a list of clusters need not ask each of them. */
import { builtinRow } from '../../apiserver/admission/lookup.ts';
import { inNamespace, nameOf } from '../../apiserver/resources/change.ts';
import { workloadOf } from '../../apiserver/resources/pod-warnings.ts';
import { countWork, FAILING, failsFrom } from '../../apiserver/resources/workload-triggers/health.ts';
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
/** The count that was last reported. */
const NOTE = 'failing workloads';
/** Pods that fail together are counted together. */
const MIN_WAIT_MS = 5_000;

const summarize = (object: KubeObject): [workload: string, from: number] => [
  inNamespace(object, object.kind === pods.kind ? workloadOf(object) : `${object.kind}/${nameOf(object)}`),
  failsFrom(object) ?? 0,
];

export async function countFailingWorkloads(cluster: ControllerClient, item: string): Promise<Outcome> {
  const failing = new Set<string>();
  const later: [workload: string, from: number][] = [];
  for (const resource of RESOURCES)
    for (const [workload, from] of await readList(cluster, {
      name: FAILING,
      resource,
      filter: { term: FAILING },
      summarize,
    }))
      if (from <= cluster.now) failing.add(workload);
      else later.push([workload, from]);
  if (item === 'compare') {
    if ((await cluster.notes.get(NOTE)) !== failing.size) await cluster.enqueue([countWork(cluster.now)]);
    return 'done';
  }
  await cluster.connection.reportFailing(failing.size);
  await cluster.notes.set(NOTE, failing.size || undefined);
  const due = later.reduce(
    (first, [workload, from]) => (failing.has(workload) ? first : Math.min(first, from)),
    Infinity,
  );
  return againIn(Math.max(MIN_WAIT_MS, due - cluster.now));
}
