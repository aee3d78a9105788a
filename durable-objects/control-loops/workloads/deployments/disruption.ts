/** Keeps the status of PodDisruptionBudgets, and resets the DisruptionTarget condition of pods that were not deleted. */
import { builtinRow } from '../../../../src/admission/lookup.ts';
import { at, mapOf } from '../../../../src/api/fields.ts';
import { matchesLabelSelector, requirementsOf } from '../../../../src/api/label-selector.ts';
import { deepCopy, isObject, type JsonObject, type KubeObject } from '../../../../src/api/object.ts';
import { isServed } from '../../../../src/config/served-apis.ts';
import { setPodCondition } from '../../../../src/registry/subresources/binding.ts';
import { budgetTerm } from '../../../../src/resources/controlled.ts';
import { budgetWork, disruptionTargetSince } from '../../../../src/resources/workload-triggers/deployments.ts';
import { parseLabelSubject } from '../../../../src/resources/workload-triggers/types.ts';
import type { Cluster, Filter } from '../../cluster.ts';
import { ApiError } from '../../connection.ts';
import { inform, warn } from '../../events.ts';
import { againIn, type Outcome } from '../../outcome.ts';
import { pods } from '../pods.ts';
import { budgetStatus, failedStatus, needsScale, printSelector, renewed, Tally } from './budget-status.ts';
import { expectedScale } from './expected-scale.ts';

const budgets = builtinRow('policy/v1', 'poddisruptionbudgets');
const component = 'controllermanager';
const STALE_AFTER_MS = 120_000;
/** Of the pods with the same labels, so many are told of overlapping budgets. */
const WARNED_PODS = 10;

function selecting(namespace: string, selector: JsonObject): Filter {
  return { namespace, selector: { labels: requirementsOf(selector) ?? [], fields: [] } };
}

async function reportPods(cluster: Cluster, budget: KubeObject, tally: Tally): Promise<void> {
  const { namespace, name } = budget.metadata;
  if (tally.pods === 0)
    await inform(cluster, budget, { component, reason: 'NoPods', message: 'No matching pods found' });
  if (tally.hasUnmanaged && needsScale(budget)) {
    const selector = printSelector(mapOf(at(budget, 'spec', 'selector')));
    const message = `Pods selected by this PodDisruptionBudget (selector: ${selector}) were found to be unmanaged. As a result, the status of the PDB cannot be calculated correctly, which may result in undefined behavior. To account for these pods please set ".spec.minAvailable" field of the PDB to an integer value.`;
    await warn(cluster, budget, { component, reason: 'UnmanagedPods', message });
  }
  const message = `Pod was expected by PDB ${namespace}/${name} to be deleted but it wasn't`;
  for (const pod of tally.notDeleted) await warn(cluster, pod, { component, reason: 'NotDeleted', message });
}

/** A missing owner or scale lasts until the pods or the budget change. Only an outage is tried again. */
async function reportFailure(cluster: Cluster, budget: KubeObject, error: ApiError): Promise<Outcome> {
  const message = `Failed to calculate the number of expected pods: ${error.message}`;
  await warn(cluster, budget, { component, reason: 'CalculateExpectedPodCountFailed', message });
  return error.code >= 429 ? 'failed' : 'done';
}

async function syncBudget(cluster: Cluster, namespace: string, name: string): Promise<Outcome> {
  const budget = await cluster.get(budgets, namespace, name);
  if (budget === undefined) return 'done';
  const tally = new Tally(budget, cluster.now);
  const selector = at(budget, 'spec', 'selector');
  if (isObject(selector)) await cluster.each(pods, selecting(namespace, selector), (pod) => tally.add(pod));
  const scale = needsScale(budget)
    ? await expectedScale(cluster, namespace, tally).catch((error: unknown) =>
        error instanceof ApiError ? error : Promise.reject(error),
      )
    : 0;
  const now = cluster.connection.now();
  const status =
    scale instanceof ApiError ? failedStatus(budget, scale.message, now) : budgetStatus(budget, tally, scale, now);
  // The first release stored budgets without the index term, so pods do not wake them until they are written again.
  if (!(await cluster.names(budgets, { namespace, term: budgetTerm(budget) })).includes(name)) {
    await cluster.updateStatus(budgets, budget, renewed(status, now));
    return { again: 1000 };
  }
  await cluster.updateStatus(budgets, budget, status);
  if (scale instanceof ApiError) return reportFailure(cluster, budget, scale);
  await reportPods(cluster, budget, tally);
  return againIn(tally.due - cluster.now);
}

async function wakeBudgets(cluster: Cluster, subject: string): Promise<Outcome> {
  const { namespace, labels } = parseLabelSubject(subject);
  const names: string[] = [];
  await cluster.enqueueFor(budgets, { namespace }, (budget) => {
    if (!matchesLabelSelector(at(budget, 'spec', 'selector'), labels)) return [];
    names.push(budget.metadata.name!);
    return [budgetWork(budget)];
  });
  if (names.length < 2) return 'done';
  let warned = 0;
  await cluster.some(pods, selecting(namespace, { matchLabels: labels }), async (pod) => {
    if (Object.keys(pod.metadata.labels ?? {}).length !== Object.keys(labels).length) return false;
    const message = `Pod "${namespace}"/"${pod.metadata.name}" matches multiple PodDisruptionBudgets.  Chose "${names[0]}" arbitrarily.`;
    await warn(cluster, pod, { component, reason: 'MultiplePodDisruptionBudgets', message });
    return ++warned === WARNED_PODS;
  });
  return 'done';
}

async function resetDisruptionTarget(cluster: Cluster, namespace: string, name: string): Promise<Outcome> {
  const pod = await cluster.get(pods, namespace, name);
  const wait = disruptionTargetSince(pod) + STALE_AFTER_MS - cluster.now;
  if (pod === undefined || wait > 0) return againIn(wait);
  const reset = deepCopy(pod);
  const observedGeneration = pod.metadata.generation;
  setPodCondition(reset, { type: 'DisruptionTarget', observedGeneration, status: 'False' }, cluster.connection.now());
  await cluster.updateStatus(pods, pod, mapOf(reset.status));
  return 'done';
}

/** Items are `budget/NAMESPACE/NAME`, `pod/NAMESPACE/NAME`, or `labels/` and a label subject. */
export async function syncDisruption(cluster: Cluster, item: string): Promise<Outcome> {
  const [type = '', namespace = '', name = ''] = item.split('/');
  if (!isServed(cluster.connection.config, 'policy/v1', 'poddisruptionbudgets')) return 'done';
  if (type === 'labels') return wakeBudgets(cluster, item.slice(type.length + 1));
  return (type === 'pod' ? resetDisruptionTarget : syncBudget)(cluster, namespace, name);
}
