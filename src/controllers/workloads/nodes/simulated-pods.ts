/** The kubelet of the simulated nodes. Items are `NAMESPACE/POD`, or `NODE` for all its pods. */
import { builtinRow } from '../../../apiserver/admission/lookup.ts';
import { familiesOf } from '../../../apiserver/config/fields/pod-ranges.ts';
import { inNamespace } from '../../../apiserver/resources/change.ts';
import {
  isDeleting,
  isShutDown,
  isTerminal,
  nodeNameOf,
  readinessOf,
} from '../../../apiserver/resources/controlled.ts';
import { controllerOf } from '../../../apiserver/resources/workload-triggers/types.ts';
import { at, mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import {
  isSimulated,
  simulatedIndex,
  simulatedNodeAddress,
  simulatedPodAddress,
} from '../../../machinery/meta/simulation.ts';
import { controllerWork } from '../../../protocol/controller-work.ts';
import { type Cluster, core } from '../../cluster.ts';
import { againIn, type Outcome } from '../../outcome.ts';
import { readView } from '../../views.ts';
import { tryWrite } from '../../write.ts';
import { KUBELET, nodes, timeOf } from './objects.ts';
import { simulatedStatus } from './pod-status.ts';
import { withFreeAddress } from './simulated-addresses.ts';

const pods = core('pods');
const jobs = builtinRow('batch/v1', 'jobs');
/** 2 to 254. */
const HOSTS = Array.from({ length: 253 }, (_, i) => i + 2);
const OUT_OF_PODS = { phase: 'Failed', reason: 'OutOfpods', message: 'Pod was rejected: the node has no free address' };

const addressesOf = (pod: KubeObject): string[] => objects(at(pod, 'status', 'podIPs')).map(({ ip }) => text(ip));

/** The addresses that finished pods still show come last. */
async function freeHosts(
  cluster: Cluster,
  node: string,
  addresses: (host: number) => string[],
): Promise<Iterable<number>> {
  const view = await readView(cluster, {
    name: 'simulated-addresses',
    resource: pods,
    filter: { term: `node:${node}` },
    summarize: (pod) => ({ shown: addressesOf(pod), isFinished: isTerminal(pod) }),
  });
  const [taken, released] = [new Set<string>(), new Set<string>()];
  for (const { shown, isFinished } of view.values()) for (const one of shown) (isFinished ? released : taken).add(one);
  return (function* (): Generator<number> {
    const reusable: number[] = [];
    for (const host of HOSTS) {
      const own = addresses(host);
      if (own.some((one) => taken.has(one))) continue;
      if (own.some((one) => released.has(one))) reusable.push(host);
      else yield host;
    }
    yield* reusable;
  })();
}

/** When the pod's Job was created, or else the pod. */
async function submittedAt(cluster: Cluster, pod: KubeObject): Promise<number> {
  const owner = controllerOf(pod);
  if (owner?.kind !== jobs.kind) return timeOf(pod.metadata.creationTimestamp);
  // A pod that only starts does not finish yet anyway.
  if (at(pod, 'status', 'startTime') === undefined || isDeleting(pod)) return 0;
  return timeOf((await cluster.get(jobs, pod.metadata.namespace!, owner.name))?.metadata.creationTimestamp);
}

/** Returns `due`, when the pod is to be looked at again. */
async function report(
  cluster: Cluster,
  pod: KubeObject,
  status: JsonObject | undefined,
  due = Infinity,
): Promise<number> {
  await tryWrite(cluster, pod, KUBELET, async () => {
    try {
      if (status !== undefined) await cluster.updateStatus(pods, pod, status);
    } catch (error) {
      // A finalizer's owner waits for the final status. Otherwise a rejected status must not keep the pod.
      if (!isDeleting(pod) || pod.metadata.finalizers?.length) throw error;
    }
    if (isDeleting(pod) && !isShutDown(pod)) await cluster.delete(pods, pod, { gracePeriodSeconds: 0 });
  });
  return due;
}

async function syncPod(cluster: Cluster, pod: KubeObject, index: number): Promise<number> {
  if (isTerminal(pod)) return report(cluster, pod, undefined);
  const families = familiesOf(cluster.connection.config);
  const host = families.map((family) => simulatedNodeAddress(family, index));
  const since = await submittedAt(cluster, pod);
  const run = async (addresses: string[]): Promise<number> => {
    const { status, due } = simulatedStatus(pod, { host, pod: addresses }, since, cluster.now);
    return report(cluster, pod, status, due);
  };
  if (addressesOf(pod).length > 0 || isDeleting(pod)) return run(addressesOf(pod));
  if (at(pod, 'spec', 'hostNetwork') === true) return run(host);
  const node = nodeNameOf(pod);
  const addresses = (number: number): string[] => families.map((family) => simulatedPodAddress(family, index, number));
  return withFreeAddress(cluster, { pool: node, free: () => freeHosts(cluster, node, addresses) }, (number) =>
    number === undefined ? report(cluster, pod, { ...mapOf(pod.status), ...OUT_OF_PODS }) : run(addresses(number)),
  );
}

export async function syncSimulatedPods(cluster: Cluster, item: string): Promise<Outcome> {
  const [namespace = '', name] = item.split('/');
  if (name === undefined) {
    await cluster.enqueueFor(pods, { term: `node:${item}` }, (pod) =>
      isTerminal(pod) && !isDeleting(pod) ? [] : [controllerWork('simulated-pod', inNamespace(pod))],
    );
    return 'done';
  }
  const pod = await cluster.get(pods, namespace, name);
  const index = pod && simulatedIndex(nodeNameOf(pod));
  if (pod === undefined || index === undefined) return 'done';
  const node = await cluster.get(nodes, '', nodeNameOf(pod));
  // The node lifecycle controller has the last word on the pods of an unreachable node.
  if (node === undefined || !isSimulated(node) || (readinessOf(node) === 'Unknown' && !isDeleting(pod))) return 'done';
  return againIn((await syncPod(cluster, pod, index)) - cluster.now);
}
