/**
 * Keeps the status of PodDisruptionBudgets, and resets the DisruptionTarget condition of pods that were not deleted.
 *
 * Unlike upstream, a budget is recounted when a built-in owner's `replicas` changes, and the `NotDeleted` event names
 * the budget.
 */

import { builtinRow } from '../../../apiserver/admission/lookup.ts';
import { isServed } from '../../../apiserver/config/served-apis.ts';
import { setPodCondition } from '../../../apiserver/registry/subresources/binding.ts';
import { budgetTerm } from '../../../apiserver/resources/controlled.ts';
import { budgetWork, disruptionTargetSince } from '../../../apiserver/resources/workload-triggers/deployments.ts';
import { parseLabelSubject } from '../../../apiserver/resources/workload-triggers/types.ts';
import { at, mapOf } from '../../../machinery/api/fields.ts';
import { matchesLabelSelector, requirementsOf } from '../../../machinery/api/label-selector.ts';
import { deepCopy, isObject, type JsonObject, type JsonValue, type KubeObject } from '../../../machinery/api/object.ts';
import { ApiError } from '../../runtime/api-error.ts';
import type { ControllerClient, Filter } from '../../runtime/client.ts';
import { inform, warn } from '../../runtime/events.ts';
import { againIn, type Outcome } from '../../runtime/outcome.ts';
import { readList, readView } from '../../runtime/views.ts';
import { pods } from '../pods.ts';
import { budgetStatus, countedOf, failedStatus, needsScale, printSelector, renewed, Tally } from './budget-status.ts';
import { expectedScale } from './expected-scale.ts';

const budgets = builtinRow('policy/v1', 'poddisruptionbudgets');
const component = 'controllermanager';
const STALE_AFTER_MS = 120_000;
/** Of the pods with the same labels, so many are told of overlapping budgets. */
const WARNED_PODS = 10;

function selecting(namespace: string, selector: JsonObject): Filter {
  return { namespace, selector: { labels: requirementsOf(selector) ?? [], fields: [] } };
}

async function reportPods(cluster: ControllerClient, budget: KubeObject, tally: Tally): Promise<void> {
  const { namespace, name } = budget.metadata;
  if (tally.pods === 0)
    await inform(cluster, budget, { component, reason: 'NoPods', message: 'No matching pods found' });
  if (tally.hasUnmanaged && needsScale(budget)) {
    const selector = printSelector(mapOf(at(budget, 'spec', 'selector')));
    const message = `Pods selected by this PodDisruptionBudget (selector: ${selector}) were found to be unmanaged. As a result, the status of the PDB cannot be calculated correctly, which may result in undefined behavior. To account for these pods please set ".spec.minAvailable" field of the PDB to an integer value.`;
    await warn(cluster, budget, { component, reason: 'UnmanagedPods', message, once: true });
  }
  const message = `Pod was expected by PDB ${namespace}/${name} to be deleted but it wasn't`;
  for (const pod of tally.notDeleted) await warn(cluster, pod, { component, reason: 'NotDeleted', message });
}

/** A missing owner or scale lasts until the pods or the budget change. Only an outage is tried again. */
async function reportFailure(cluster: ControllerClient, budget: KubeObject, error: ApiError): Promise<Outcome> {
  const message = `Failed to calculate the number of expected pods: ${error.message}`;
  await warn(cluster, budget, { component, reason: 'CalculateExpectedPodCountFailed', message, once: true });
  return error.isTransient ? 'failed' : 'done';
}

async function syncBudget(cluster: ControllerClient, namespace: string, name: string): Promise<Outcome> {
  const budget = await cluster.get(budgets, namespace, name);
  if (budget === undefined) return 'done';
  const tally = new Tally(budget, cluster.now);
  const selector = at(budget, 'spec', 'selector');
  if (isObject(selector)) {
    const view = { name: 'budget pods', resource: pods, filter: selecting(namespace, selector), summarize: countedOf };
    for (const pod of (await readView(cluster, view)).values()) tally.add(pod);
  }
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

interface Budget {
  reference: KubeObject;
  selector: JsonValue | undefined;
  needsScale: boolean;
}

async function budgetsIn(cluster: ControllerClient, namespace: string): Promise<Budget[]> {
  const summarize = (budget: KubeObject): Budget => ({
    reference: { metadata: { namespace, name: budget.metadata.name! } },
    selector: at(budget, 'spec', 'selector'),
    needsScale: needsScale(budget),
  });
  return readList(cluster, { name: 'budgets', resource: budgets, filter: { namespace }, summarize });
}

async function wakeScaled(cluster: ControllerClient, namespace: string): Promise<Outcome> {
  const scaled = (await budgetsIn(cluster, namespace)).filter((budget) => budget.needsScale);
  await cluster.enqueue(scaled.map(({ reference }) => budgetWork(reference)));
  return 'done';
}

async function wakeBudgets(cluster: ControllerClient, subject: string): Promise<Outcome> {
  const { namespace, labels } = parseLabelSubject(subject);
  const matching = (await budgetsIn(cluster, namespace)).filter(({ selector }) =>
    matchesLabelSelector(selector, labels),
  );
  await cluster.enqueue(matching.map(({ reference }) => budgetWork(reference)));
  if (matching.length < 2) return 'done';
  const alike = await readView(cluster, {
    name: 'pods with these labels only',
    resource: pods,
    filter: selecting(namespace, { matchLabels: labels }),
    summarize: ({ metadata: { name = '', uid = '', labels: own = {} } }) =>
      Object.keys(own).length === Object.keys(labels).length ? { namespace, name, uid } : undefined,
  });
  for (const metadata of [...alike.values()].slice(0, WARNED_PODS)) {
    const message = `Pod "${namespace}"/"${metadata.name}" matches multiple PodDisruptionBudgets.  Chose "${matching[0]!.reference.metadata.name}" arbitrarily.`;
    const event = { component, reason: 'MultiplePodDisruptionBudgets', message, once: true };
    await warn(cluster, { apiVersion: 'v1', kind: 'Pod', metadata }, event);
  }
  return 'done';
}

async function resetDisruptionTarget(cluster: ControllerClient, namespace: string, name: string): Promise<Outcome> {
  const pod = await cluster.get(pods, namespace, name);
  const wait = disruptionTargetSince(pod) + STALE_AFTER_MS - cluster.now;
  if (pod === undefined || wait > 0) return againIn(wait);
  const reset = deepCopy(pod);
  const observedGeneration = pod.metadata.generation;
  setPodCondition(reset, { type: 'DisruptionTarget', observedGeneration, status: 'False' }, cluster.connection.now());
  await cluster.updateStatus(pods, pod, mapOf(reset.status));
  return 'done';
}

/** Items are `budget/NAMESPACE/NAME`, `pod/NAMESPACE/NAME`, `scaled/NAMESPACE`, or `labels/` and a label subject. */
export async function syncDisruption(cluster: ControllerClient, item: string): Promise<Outcome> {
  const [type = '', namespace = '', name = ''] = item.split('/');
  if (!isServed(cluster.connection.config, 'policy/v1', 'poddisruptionbudgets')) return 'done';
  if (type === 'scaled') return wakeScaled(cluster, namespace);
  if (type === 'labels') return wakeBudgets(cluster, item.slice(type.length + 1));
  return (type === 'pod' ? resetDisruptionTarget : syncBudget)(cluster, namespace, name);
}
