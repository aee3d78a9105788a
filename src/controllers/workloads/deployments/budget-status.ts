/** The status of a PodDisruptionBudget. */

import { controllerOf, isDeleting, isReady } from '../../../apiserver/resources/controlled.ts';
import { at, condition, int, mapOf, objects, present, text, texts } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject, OwnerReference } from '../../../machinery/api/object.ts';
import { formatTime } from '../../../machinery/api/time.ts';
import { scaledValue } from '../sets/budget.ts';

const ALLOWED = 'DisruptionAllowed';
/** How long an evicted pod that is not deleted counts as disrupted. */
const DELETION_TIMEOUT_MS = 120_000;

/** What a budget needs of a pod. */
export interface Counted {
  name: string;
  namespace: string;
  uid: string;
  owner: OwnerReference | undefined;
  isDeleting: boolean;
  isReady: boolean;
}

export function countedOf(pod: KubeObject): Counted {
  const { name = '', namespace = '', uid = '' } = pod.metadata;
  return { name, namespace, uid, owner: controllerOf(pod), isDeleting: isDeleting(pod), isReady: isReady(pod) };
}

/** Adds up the pods that a budget selects, one at a time. */
export class Tally {
  pods = 0;
  healthy = 0;
  hasUnmanaged = false;
  /** By UID, each with the name of one of its pods. */
  readonly owners = new Map<string, { owner: OwnerReference; pod: string }>();
  /** The entries of `disruptedPods` that still hold. */
  readonly disrupted = new Map<string, string>();
  /** Pods that outlived their entry. */
  readonly notDeleted: KubeObject[] = [];
  /** When the next entry expires. */
  due = Infinity;
  readonly #evictions: JsonObject;
  readonly #now: number;

  constructor(budget: KubeObject, now: number) {
    this.#evictions = mapOf(at(budget, 'status', 'disruptedPods'));
    this.#now = now;
  }

  add(pod: Counted): void {
    const { name, namespace, uid, owner } = pod;
    this.pods++;
    if (owner === undefined) this.hasUnmanaged = true;
    else if (!this.owners.has(owner.uid)) this.owners.set(owner.uid, { owner, pod: name });
    if (pod.isDeleting) return;
    const evicted = text(at(this.#evictions, name));
    const expiry = evicted === '' ? 0 : Date.parse(evicted) + DELETION_TIMEOUT_MS;
    if (expiry > this.#now) {
      this.disrupted.set(name, evicted);
      this.due = Math.min(this.due, expiry);
      return;
    }
    if (evicted !== '') this.notDeleted.push({ apiVersion: 'v1', kind: 'Pod', metadata: { name, namespace, uid } });
    if (pod.isReady) this.healthy++;
  }
}

/** Whether the budget refers to the replicas that the pods' owners want, and not to the pods that exist. */
export const needsScale = ({ spec }: KubeObject): boolean =>
  present(at(spec, 'maxUnavailable')) || typeof at(spec, 'minAvailable') === 'string';

function withAllowed(status: JsonObject, reason: string, message: string, now: Date): JsonObject {
  const conditions = objects(status.conditions);
  const before = condition(conditions, ALLOWED);
  const state = int(status.disruptionsAllowed) > 0 ? 'True' : 'False';
  const next = {
    type: ALLOWED,
    status: state,
    observedGeneration: status.observedGeneration,
    lastTransitionTime: before?.status === state ? before.lastTransitionTime : formatTime(now),
    reason,
    message,
  };
  return { ...status, conditions: before ? conditions.with(conditions.indexOf(before), next) : [...conditions, next] };
}

/** `scale` matters only if {@link needsScale}. */
export function budgetStatus(budget: KubeObject, tally: Tally, scale: number, now: Date): JsonObject {
  const { minAvailable, maxUnavailable } = mapOf(budget.spec);
  const expectedPods = needsScale(budget) ? scale : present(minAvailable) ? tally.pods : 0;
  const desiredHealthy = present(maxUnavailable)
    ? Math.max(0, expectedPods - Math.ceil(scaledValue(maxUnavailable, expectedPods)))
    : Math.ceil(scaledValue(minAvailable, expectedPods));
  const disruptionsAllowed = expectedPods > 0 ? Math.max(0, tally.healthy - desiredHealthy) : 0;
  const status = {
    observedGeneration: budget.metadata.generation,
    disruptedPods: tally.disrupted.size > 0 ? Object.fromEntries(tally.disrupted) : undefined,
    disruptionsAllowed,
    currentHealthy: tally.healthy,
    desiredHealthy,
    expectedPods,
    conditions: at(budget, 'status', 'conditions'),
  };
  return withAllowed(status, disruptionsAllowed > 0 ? 'SufficientPods' : 'InsufficientPods', '', now);
}

/** A budget that cannot be worked out allows nothing. */
export const failedStatus = (budget: KubeObject, cause: string, now: Date): JsonObject =>
  withAllowed({ ...mapOf(budget.status), disruptionsAllowed: 0 }, 'SyncFailed', cause, now);

/** The status with its condition set anew, so that writing it is a change. */
export const renewed = (status: JsonObject, now: Date): JsonObject => ({
  ...status,
  conditions: objects(status.conditions).map((one) =>
    one.type === ALLOWED ? { ...one, lastTransitionTime: formatTime(now) } : one,
  ),
});

/** A selector as Go prints the struct. */
export function printSelector(selector: JsonObject): string {
  const labels = Object.entries(mapOf(selector.matchLabels)).map(([key, value]) => `${key}: ${value},`);
  const expressions = objects(selector.matchExpressions).map(
    ({ key, operator, values }) =>
      `LabelSelectorRequirement{Key:${key},Operator:${operator},Values:[${texts(values).join(' ')}],},`,
  );
  return `&LabelSelector{MatchLabels:map[string]string{${labels.join('')}},MatchExpressions:[]LabelSelectorRequirement{${expressions.join('')}},}`;
}
