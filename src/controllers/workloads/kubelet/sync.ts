/**
 * The kubelet of the simulated nodes. Items are `NAMESPACE/POD`, `NODE` for all its pods, or `NAMESPACE//NAME` for the pods
 * that wait for an object.
 */

import { isIP } from 'node:net';
import {
  claimNames,
  configMapNames,
  resourceClaimNames,
  secretNames,
} from '../../../apiserver/authz/node-relations.ts';
import { familiesOf } from '../../../apiserver/config/fields/pod-ranges.ts';
import { inNamespace, nameOf } from '../../../apiserver/resources/change.ts';
import {
  controllerOf,
  isDeleting,
  isTerminal,
  nodeNameOf,
  readinessOf,
} from '../../../apiserver/resources/controlled.ts';
import { awaitingTerm } from '../../../apiserver/resources/pod-warnings.ts';
import { isEnabled } from '../../../machinery/api/features.ts';
import { at, objects, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import {
  isSimulated,
  SIMULATE,
  simulatedNodeAddress,
  simulatedPodAddress,
  subnetOf,
} from '../../../machinery/meta/simulation.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { againIn, type Outcome } from '../../runtime/outcome.ts';
import { readView } from '../../runtime/views.ts';
import { nodes } from '../nodes/objects.ts';
import { withFreeAddress } from '../nodes/simulated-addresses.ts';
import { pods } from '../pods.ts';
import { type Admission, admit, resizeProblem } from './admission.ts';
import { historyOf } from './history.ts';
import { sandboxFailure } from './pod-checks.ts';
import { type Situation, stopTimeOf } from './pod-status.ts';
import { rejectedOwners, rejectPod } from './rejections.ts';
import { addressesOf, freeHosts, isAdmitted, type Resident, readResidents } from './residents.ts';
import { isResizing } from './resize.ts';
import { checkPod, skipsChecks, type Verdict } from './verdict.ts';
import { preemptPod, resumeKeptPod, runPod, writeStatus } from './writes.ts';

const NO_ADDRESS = sandboxFailure('no IP addresses available: a simulated node has 253');

function hostAddresses(node: KubeObject, families: readonly (4 | 6)[]): string[] {
  const internal = objects(at(node, 'status', 'addresses')).flatMap(({ type, address }) =>
    type === 'InternalIP' ? [text(address)] : [],
  );
  return families.map(
    (family) =>
      internal.find((address) => isIP(address) === family) ?? simulatedNodeAddress(family, subnetOf(node) ?? 0),
  );
}

/** With `waitsForRoom`, no write announces when the pod can go on. */
async function run(
  cluster: ControllerClient,
  pod: KubeObject,
  situation: Situation,
  waitsForRoom = false,
): Promise<Outcome> {
  const due = await runPod(cluster, pod, situation);
  return waitsForRoom ? 'later' : againIn(due - cluster.now);
}

/** A pod that came earlier and only awaits its rejection needs no room. */
async function decide(
  cluster: ControllerClient,
  pod: KubeObject,
  node: KubeObject,
  residents: readonly Resident[],
  { rejection }: Verdict,
): Promise<Admission> {
  if (rejection !== undefined) return { type: 'reject', problem: rejection };
  const beside = (others: readonly Resident[]): Promise<Admission> =>
    cluster.meter.measure(() => admit(pod, node, others, cluster.connection.config));
  const admission = await beside(residents);
  if (admission.type !== 'wait') return admission;
  const isRejected = await rejectedOwners(cluster);
  return beside(
    residents.filter(({ turn, owner }) => turn === undefined || owner === controllerOf(pod)?.uid || !isRejected(owner)),
  );
}

/** Undefined if the pod is admitted. */
async function enter(
  cluster: ControllerClient,
  pod: KubeObject,
  node: KubeObject,
  residents: readonly Resident[],
  situation: Situation,
): Promise<Outcome | undefined> {
  if (isAdmitted(pod) || skipsChecks(pod)) return undefined;
  const admission = await decide(cluster, pod, node, residents, situation.verdict);
  if (admission.type === 'wait') return 'later';
  if (admission.type === 'reject') return rejectPod(cluster, pod, admission.problem);
  for (const victim of admission.victims) await preemptPod(cluster, victim, situation);
  return undefined;
}

/** Admits the pod and gives it an address, after one read of the node's pods. */
function start(cluster: ControllerClient, pod: KubeObject, node: KubeObject, situation: Situation): Promise<Outcome> {
  const { verdict, podIPs } = situation;
  const [families, subnet] = [familiesOf(cluster.connection.config), subnetOf(node)!];
  const addressesAt = (host: number): string[] => families.map((family) => simulatedPodAddress(family, subnet, host));
  const needsAddress = podIPs.length === 0 && verdict.holds.length === 0;
  let residents: Resident[] = [];
  const free = async (): Promise<Iterable<number>> => {
    residents = await readResidents(cluster, pod);
    return needsAddress ? freeHosts(residents, addressesAt) : [];
  };
  return withFreeAddress(cluster, { pool: `node/${nameOf(node)}`, free }, async (host) => {
    const refusal = await enter(cluster, pod, node, residents, situation);
    if (refusal !== undefined) return refusal;
    if (needsAddress && host === undefined)
      return run(cluster, pod, { ...situation, verdict: { ...verdict, holds: [NO_ADDRESS] } }, true);
    return run(cluster, pod, host === undefined ? situation : { ...situation, podIPs: addressesAt(host) });
  });
}

async function syncPod(cluster: ControllerClient, pod: KubeObject, node: KubeObject): Promise<Outcome> {
  if (isTerminal(pod)) return writeStatus(cluster, pod, undefined).then(() => 'done');
  const stopsIn = isDeleting(pod) ? stopTimeOf(pod) - cluster.now : 0;
  if (stopsIn > 0) return againIn(stopsIn);
  const { config } = cluster.connection;
  const hostIPs = hostAddresses(node, familiesOf(config));
  const verdict = await checkPod(cluster, pod, node);
  const situation: Situation = {
    hostIPs,
    podIPs: addressesOf(pod).length === 0 && at(pod, 'spec', 'hostNetwork') === true ? hostIPs : addressesOf(pod),
    verdict,
    reportsResources: isEnabled(config, 'InPlacePodLevelResourcesVerticalScaling'),
    ...(await historyOf(cluster, pod, verdict)),
  };
  if (isDeleting(pod)) return run(cluster, pod, situation);
  if (!isAdmitted(pod) || situation.podIPs.length === 0) return start(cluster, pod, node, situation);
  const resize =
    isResizing(pod) && !skipsChecks(pod) ? resizeProblem(pod, node, await readResidents(cluster, pod)) : undefined;
  return run(cluster, pod, { ...situation, resize }, resize?.reason === 'Deferred');
}

async function wakeWaiting(cluster: ControllerClient, namespace: string, name: string): Promise<void> {
  const waiting = await readView(cluster, {
    name: 'waiting-pods',
    resource: pods,
    filter: { term: awaitingTerm(namespace) },
    summarize: (pod) => ({
      id: inNamespace(pod),
      names: [
        ...new Set([
          ...secretNames(pod),
          ...configMapNames(pod),
          ...claimNames(pod),
          ...resourceClaimNames(pod),
          text(at(pod, 'spec', 'serviceAccountName')),
        ]),
      ],
    }),
  });
  const concerned = [...waiting.values()].filter(({ names }) => namespace === '' || names.includes(name));
  await cluster.enqueue(concerned.map(({ id }) => controllerWork('simulated-pod', id)));
}

export async function syncSimulatedPods(cluster: ControllerClient, item: string): Promise<Outcome> {
  const [namespace = '', name, referenced] = item.split('/');
  if (referenced !== undefined) return wakeWaiting(cluster, namespace, referenced).then(() => 'done');
  if (name === undefined) {
    await cluster.enqueueFor(pods, { term: `node:${item}` }, (pod) =>
      isTerminal(pod) && !isDeleting(pod) ? [] : [controllerWork('simulated-pod', inNamespace(pod))],
    );
    return 'done';
  }
  const pod = await cluster.get(pods, namespace, name);
  const node = pod && (await cluster.get(nodes, '', nodeNameOf(pod)));
  if (pod === undefined || node === undefined || !isSimulated(node)) return 'done';
  // The kubelet of an unreachable node does nothing, so its deleted pods stay Terminating.
  if (readinessOf(node) === 'Unknown') return 'done';
  if (isDeleting(pod)) return syncPod(cluster, pod, node);
  if (subnetOf(node) === undefined) return 'done';
  if (pod.metadata.annotations?.[SIMULATE] === 'keep') return resumeKeptPod(cluster, pod).then(() => 'done');
  return syncPod(cluster, pod, node);
}
