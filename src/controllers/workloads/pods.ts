/** Pods as the controllers of workloads see, create and delete them. */

import { isDeleting, isReady, isTerminal, nodeNameOf, phaseOf } from '../../apiserver/resources/controlled.ts';
import { at, condition, int, mapOf, objects, text } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import { stringifyJson } from '../../machinery/codec/json/json.ts';
import { isRejection } from '../runtime/api-error.ts';
import { type Cause, type ControllerClient, core } from '../runtime/client.ts';
import { pathOf } from '../runtime/connection.ts';
import { type EventText, inform } from '../runtime/events.ts';
import type { JointCommit, Send } from '../runtime/joint-commit.ts';
import { attemptAll, type Rejected } from '../runtime/write.ts';
import { controllerReference } from './adoption.ts';
import { resourceOf, type SlowStart, slowStart, specGuard } from './writes.ts';

export const pods = core('pods');
/** Pods created or deleted in one run. Their writes wake the controller for the rest. */
export const BURST = 500;
/** Of the pods that one run prepares and sends. */
const BURST_BYTES = 8 << 20;
/** A run holds a summary of each of its workload's pods, in memory that other clusters share. */
const MAX_PODS = 10_000;
/** Like client-go's event filter: a large scale-up does not double its writes. */
export const EVENTS_PER_RUN = 10;
export const DELETION_COST = 'controller.kubernetes.io/pod-deletion-cost';

/** How many pods one run creates: fewer than {@link BURST} from a large template. */
export const burstOf = ({ spec }: KubeObject): number =>
  Math.min(BURST, Math.ceil(BURST_BYTES / stringifyJson(spec ?? {}).length));

/** A pod without its bulk. The functions here and in `controlled.ts` take it like a whole pod. */
export function slimPod(pod: KubeObject): KubeObject {
  const { managedFields: _, annotations, ...metadata } = pod.metadata;
  const cost = annotations?.[DELETION_COST];
  const restartCount = Math.max(
    0,
    ...objects(at(pod, 'status', 'containerStatuses')).map((one) => int(one.restartCount)),
  );
  const ready = readyCondition(pod);
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { ...metadata, ...(cost !== undefined && { annotations: { [DELETION_COST]: cost } }) },
    spec: { nodeName: nodeNameOf(pod) },
    status: { phase: phaseOf(pod), conditions: ready ? [ready] : [], containerStatuses: [{ restartCount }] },
  };
}

const readyCondition = (pod: KubeObject): JsonObject | undefined => condition(at(pod, 'status', 'conditions'), 'Ready');

export const isActive = (pod: KubeObject): boolean => !isTerminal(pod) && !isDeleting(pod);
export const isTerminating = (pod: KubeObject): boolean => !isTerminal(pod) && isDeleting(pod);

export const readySince = (pod: KubeObject): number => Date.parse(text(readyCondition(pod)?.lastTransitionTime));

/** When a pod counts as available: Infinity while it is not ready. */
export function availableAt(pod: KubeObject, minReadySeconds: number): number {
  if (!isReady(pod)) return Infinity;
  return minReadySeconds === 0 ? 0 : readySince(pod) + minReadySeconds * 1000 || Infinity;
}

/** The time until the next ready pod becomes available; Infinity if none will. */
export const untilAvailable = (all: readonly KubeObject[], minReadySeconds: number, now: number): number =>
  all
    .map((pod) => availableAt(pod, minReadySeconds) - now)
    .reduce((least, ms) => (ms > 0 ? Math.min(least, ms) : least), Infinity);

/** A pod from the owner's template, controlled by it. It shares the template's spec. */
export function podFromTemplate(owner: KubeObject, template = mapOf(at(owner, 'spec', 'template'))): KubeObject {
  const { labels = {}, annotations, finalizers } = mapOf(template.metadata) as KubeObject['metadata'];
  const metadata = {
    generateName: `${owner.metadata.name}-`,
    labels: { ...labels },
    ...(annotations && { annotations: { ...annotations } }),
    ...(finalizers && { finalizers: [...finalizers] }),
    ownerReferences: [controllerReference(owner)],
  };
  return { apiVersion: 'v1', kind: 'Pod', metadata, spec: template.spec };
}

/** A rejected write. Pass it to `backOff`, after updating the status. */
export interface Failure extends EventText {
  /** The API's own message. */
  cause: string;
  /** Those whose write failed. */
  pods?: KubeObject[];
}

/** Refuses further pods to a workload that has so many, unless the cluster's controllers have no limit. */
export function tooManyPods(
  { connection }: ControllerClient,
  component: string,
  existing: number,
): Failure | undefined {
  if (existing < MAX_PODS || (connection.config.limits?.controllerWritesPerHour ?? Infinity) === Infinity)
    return undefined;
  const cause = `the built-in controllers create no more pods for a workload that has ${MAX_PODS}`;
  return podFailure(component, 'create', cause);
}

const FAILED = {
  create: { reason: 'FailedCreate', prefix: 'Error creating' },
  delete: { reason: 'FailedDelete', prefix: 'Error deleting' },
} as const;

export function podFailure(component: string, verb: keyof typeof FAILED, cause: string): Failure {
  const { reason, prefix } = FAILED[verb];
  return { component, reason, message: `${prefix}: ${cause}`, cause };
}

function failureOf(
  rejected: readonly Rejected<KubeObject>[],
  component: string,
  verb: keyof typeof FAILED,
): Failure | undefined {
  if (rejected.length === 0) return undefined;
  const cause = rejected.find(({ error }) => isRejection(error))?.error.message;
  // A lost race or throttling says nothing about the workload.
  if (cause === undefined) throw rejected[0]!.error;
  return { ...podFailure(component, verb, cause), pods: rejected.map(({ item }) => item) };
}

/** With a `commit`, a write counts as made once it is admitted, and a later error is the commit's. */
interface Joint {
  commit?: JointCommit;
}

const write = (cluster: ControllerClient, { commit }: Joint, send: Send): Promise<unknown> =>
  commit === undefined ? send(cluster) : commit.add(send);

/**
 * Creates up to {@link BURST} pods, in a {@link slowStart}. A terminating namespace is no failure. Throws a
 * conflict if a slow run finds the owner's spec changed.
 */
export async function createPods(
  cluster: ControllerClient,
  owner: KubeObject,
  component: string,
  wanted: readonly KubeObject[],
  options: SlowStart & Joint = {},
): Promise<Failure | undefined> {
  const guard = specGuard(cluster, owner);
  const path = pathOf(pods, owner.metadata.namespace!);
  const create = async (pod: KubeObject, i: number): Promise<void> => {
    await guard();
    await write(cluster, options, async ({ api }) => {
      if (i >= EVENTS_PER_RUN) return api.write('POST', path, pod);
      const { metadata } = await api.create(path, pod);
      await inform(cluster, owner, { component, reason: 'SuccessfulCreate', message: `Created pod: ${metadata.name}` });
    });
  };
  const rejected = await slowStart(cluster, wanted.slice(0, BURST), create, options);
  if (rejected.some(({ error }) => error.kind === 'terminating')) return undefined;
  return failureOf(rejected, component, 'create');
}

/**
 * Deletes up to {@link BURST} pods gracefully, each whatever becomes of the others. Returns the first rejection. Throws a
 * conflict if a slow run finds the owner's spec changed, or if `survivors` were not as unconfirmed reads showed them.
 */
export async function deletePods(
  cluster: ControllerClient,
  owner: KubeObject,
  component: string,
  surplus: readonly KubeObject[],
  { survivors = [], ...options }: { survivors?: readonly KubeObject[] } & Joint = {},
): Promise<Failure | undefined> {
  if (surplus.length === 0) return undefined;
  const guard = specGuard(cluster, owner);
  const causes: Cause[] = [[resourceOf(owner), owner], ...survivors.map((pod): Cause => [pods, pod])];
  const remove = async (pod: KubeObject, i: number): Promise<void> => {
    await guard();
    await write(cluster, options, async (client) => {
      await client.delete(pods, pod, {}, [...causes, [pods, pod]]);
      const message = `Deleted pod: ${pod.metadata.name}`;
      if (i < EVENTS_PER_RUN) await inform(cluster, owner, { component, reason: 'SuccessfulDelete', message });
    });
  };
  const rejected = await attemptAll(cluster, surplus.slice(0, BURST), remove, { maxPending: burstOf(owner) });
  return failureOf(rejected, component, 'delete');
}
