import { recordsOf } from '../../../keyspace/shared/pages.ts';
import { isEnabled } from '../../../machinery/api/features.ts';
import { objectAt, objectsAt, text } from '../../../machinery/api/fields.ts';
import { SERVER_USER } from '../../../machinery/api/identity.ts';
import { matchesLabelSelector } from '../../../machinery/api/label-selector.ts';
import { deepCopy, type JsonObject, type KubeObject } from '../../../machinery/api/object.ts';
import { builtins, type Resource } from '../../../machinery/api/resource.ts';
import { formatTime } from '../../../machinery/api/time.ts';
import {
  badRequest,
  causes,
  conflict,
  forbidden,
  invalid,
  notFound,
  plainError,
  StatusError,
  tooManyRequests,
} from '../../../machinery/status/status.ts';
import { readObject } from '../../context/body.ts';
import type { RequestContext } from '../../context/context.ts';
import { type DeleteOptions, type RawDeleteOptions, validDeleteOptions, writeOptions } from '../../request/options.ts';
import { expectedOf } from '../../resources/endpoint.ts';
import { keyOf } from '../../resources/keys.ts';
import { managed } from '../../resources/managers.ts';
import { ensureNamespace, readConfirmed, type Scope, subject } from '../../resources/scope.ts';
import { deleteObject } from '../delete/delete.ts';
import { formOf, respondObject, toObject } from '../present.ts';
import { updateObject } from '../update.ts';
import { admitCall } from './admitted.ts';
import { setPodCondition } from './binding.ts';
import { success } from './success.ts';

/** Pods that a budget lets go before the disruption controller has seen them go; more are too many to keep account of. */
const MAX_DISRUPTED = 2000;
const ATTEMPTS = 20;

const BLOCKED = 'does not allow evicting pods currently';

const budgetCause = (budget: string, why: string) => ({
  reason: 'DisruptionBudget',
  message: `The disruption budget ${budget} ${why}`,
});

const refusal = (budget: string, why: string, retryAfterSeconds = 0) =>
  tooManyRequests("Cannot evict pod as it would violate the pod's disruption budget.", retryAfterSeconds, [
    budgetCause(budget, why),
  ]);

/** Whether a pod counts in no budget: it never ran, has ended, or is going already. */
function isUncounted(pod: KubeObject): boolean {
  const { phase } = objectAt(pod, 'status');
  return (
    phase === 'Succeeded' || phase === 'Failed' || phase === 'Pending' || pod.metadata.deletionTimestamp !== undefined
  );
}

const isReady = (pod: KubeObject) =>
  objectsAt(objectAt(pod, 'status'), 'conditions').some((c) => c.type === 'Ready' && c.status === 'True');

/** At most two of the budgets that select a pod: a second one is already an error. */
async function budgetsOf(ctx: RequestContext, pdbs: Resource, pod: KubeObject): Promise<KubeObject[]> {
  const labels = pod.metadata.labels ?? {};
  const prefix = `${pdbs.storage!.prefix}/${ctx.info.namespace}/`;
  const request = { prefix, limit: 0, consistency: { type: 'linearizable' } } as const;
  const budgets: KubeObject[] = [];
  for await (const record of recordsOf(ctx.keyspace, request, { signal: ctx.request.signal })) {
    const pdb = toObject(pdbs, record);
    if (matchesLabelSelector(objectAt(pdb, 'spec').selector, labels)) budgets.push(pdb);
    if (budgets.length > 1) break;
  }
  return budgets;
}

const ALLOWED = 'DisruptionAllowed';

/** Why a budget has no disruptions left. */
function exhausted(status: JsonObject): string {
  const [desired, healthy] = [Number(status.desiredHealthy ?? 0), Number(status.currentHealthy ?? 0)];
  const condition = objectsAt(status, 'conditions').find(({ type }) => type === ALLOWED);
  const said = condition?.status === 'False' && text(condition.message) !== '' ? condition : undefined;
  if (said?.reason === 'SyncFailed') return `${BLOCKED} because it failed sync: ${text(said.message)}`;
  if (healthy <= desired) return `needs ${desired} healthy pods and has ${healthy} currently`;
  return said === undefined ? BLOCKED : `${BLOCKED} (${text(said.reason)}): ${text(said.message)}`;
}

/** The conditions of a budget that has just spent its last disruption. */
function withoutDisruptions(status: JsonObject, now: Date): JsonObject[] {
  const conditions = objectsAt(status, 'conditions');
  const before = conditions.find(({ type }) => type === ALLOWED);
  const next: JsonObject = {
    type: ALLOWED,
    status: 'False',
    ...(status.observedGeneration === undefined ? {} : { observedGeneration: status.observedGeneration }),
    lastTransitionTime: before?.status === 'False' ? before.lastTransitionTime! : formatTime(now),
    reason: 'InsufficientPods',
    message: '',
  };
  return before === undefined ? [...conditions, next] : conditions.map((one) => (one === before ? next : one));
}

/** The budget with one disruption less. Throws 429 when it has none, 403 when it keeps account of too many. */
function decremented(pdb: KubeObject, pod: string, ctx: RequestContext): KubeObject {
  const now = ctx.now();
  const name = pdb.metadata.name ?? '';
  const out = deepCopy(pdb);
  const status = objectAt(out, 'status');
  const allowed = Number(status.disruptionsAllowed ?? 0);
  const disrupted = objectAt(status, 'disruptedPods');
  if (Number(status.observedGeneration ?? 0) < (pdb.metadata.generation ?? 0)) {
    throw refusal(name, 'is still being processed by the server.', 10);
  }
  const forbid = (why: string, cause = why) => {
    const details = isEnabled(ctx.config, 'EvictionForbiddenCauses')
      ? [budgetCause(name, `${BLOCKED}: ${cause}`)]
      : undefined;
    return forbidden({ group: 'policy', name: 'poddisruptionbudget' }, name, why, details);
  };
  if (allowed < 0) throw forbid('pdb disruptions allowed is negative');
  if (Object.keys(disrupted).length > MAX_DISRUPTED) {
    throw forbid(
      'DisruptedPods map too big - too many evictions not confirmed by PDB controller',
      'too many pending evictions not confirmed by PDB controller',
    );
  }
  if (allowed === 0) throw refusal(name, exhausted(status));
  out.status = {
    ...status,
    disruptionsAllowed: allowed - 1,
    disruptedPods: { ...disrupted, [pod]: formatTime(now) },
    ...(allowed === 1 ? { conditions: withoutDisruptions(status, now) } : {}),
  };
  return out;
}

/**
 * Whether a budget lets a ready pod go; spends one of its disruptions. Answers the version that the pod must still have
 * where it is let go for not being ready.
 */
async function spend(scope: Scope, pdbs: Resource, pod: KubeObject): Promise<string | undefined> {
  const { ctx } = scope;
  const budgets = await budgetsOf(ctx, pdbs, pod);
  if (budgets.length > 1) {
    throw plainError(
      'This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.',
    );
  }
  const budget = budgets[0];
  if (budget === undefined) return undefined;
  const status = objectAt(budget, 'status');
  const desired = Number(status.desiredHealthy ?? 0);
  if (!isReady(pod)) {
    const always = objectAt(budget, 'spec').unhealthyPodEvictionPolicy === 'AlwaysAllow';
    if (always || (desired > 0 && Number(status.currentHealthy ?? 0) >= desired)) return pod.metadata.resourceVersion;
  }
  // Upstream updates the budget by a request of its own, which admission can reject. A dry run sends none.
  const asServer: RequestContext = { ...ctx, user: SERVER_USER, warnings: [] };
  const own: Scope = {
    ...scope,
    ctx: asServer,
    resource: pdbs,
    subresource: 'status',
    name: budget.metadata.name ?? '',
  };
  const transform = (pdb: KubeObject | undefined) =>
    managed(own, { fieldManager: 'kube-apiserver' }, pdb, decremented(pdb!, scope.name, ctx));
  await updateObject(own, { internal: scope.options.dryRun, transform });
  return undefined;
}

async function markDisrupted(scope: Scope, { preconditions }: DeleteOptions): Promise<void> {
  const { ctx, name } = scope;
  await updateObject(
    { ...scope, subresource: 'status' },
    {
      internal: true,
      transform: (existing) => {
        const pod = deepCopy(existing!);
        const { uid, resourceVersion } = preconditions ?? {};
        const fail = (part: string, asked: string, has: string | undefined, happened: string) =>
          conflict(
            { group: '', name: 'Pod' },
            name,
            `the ${part} in the precondition (${asked}) does not match the ${part} in record (${has}). The object might have been ${happened}`,
          );
        if (uid !== undefined && uid !== pod.metadata.uid) {
          throw fail('UID', uid, pod.metadata.uid, 'deleted and then recreated');
        }
        if (resourceVersion !== undefined && resourceVersion !== pod.metadata.resourceVersion) {
          throw fail('ResourceVersion', resourceVersion, pod.metadata.resourceVersion, 'modified');
        }
        const condition = {
          type: 'DisruptionTarget',
          status: 'True',
          reason: 'EvictionByEvictionAPI',
          message: 'Eviction API: evicting',
        };
        setPodCondition(pod, condition, ctx.now());
        return pod;
      },
    },
  );
}

/** Marks and deletes the pod on the conditions of the options, which count for the mark first. */
async function evict(scope: Scope, options: DeleteOptions): Promise<void> {
  if (options.dryRun) {
    await deleteObject(scope, options);
    return;
  }
  await markDisrupted(scope, options);
  const { resourceVersion: _, ...preconditions } = options.preconditions ?? {};
  await deleteObject(scope, { ...options, preconditions });
}

async function attempt(scope: Scope, options: DeleteOptions, pdbs: Resource, tries = 1): Promise<void> {
  const record = await readConfirmed(scope.ctx, keyOf(scope.resource, scope.namespace, scope.name));
  if (record === undefined) throw notFound(subject(scope), scope.name);
  const pod = toObject(scope.resource, record);
  // A pending pod counts in its budget as soon as it runs, so it may only go as it was read.
  const isPending = objectAt(pod, 'status').phase === 'Pending' && pod.metadata.deletionTimestamp === undefined;
  const ifPending = isPending ? pod.metadata.resourceVersion : undefined;
  const pinned = isUncounted(pod) ? ifPending : await spend(scope, pdbs, pod);
  const { uid = pod.metadata.uid, resourceVersion = pinned } = options.preconditions ?? {};
  if (resourceVersion === undefined) return evict(scope, options);
  await evict(scope, { ...options, preconditions: { ...options.preconditions, resourceVersion } }).catch(
    (error: unknown) => {
      const isConflict = error instanceof StatusError && error.status.reason === 'Conflict';
      const isOwnPrecondition = uid === pod.metadata.uid && options.preconditions?.resourceVersion === undefined;
      if (!isConflict || !isOwnPrecondition || tries === ATTEMPTS) throw error;
      return attempt(scope, options, pdbs, tries + 1);
    },
  );
}

/** The options of an eviction, checked. Throws 404 before 422: upstream looks at them once it has the pod. */
async function optionsOf(ctx: RequestContext, resource: Resource, raw: RawDeleteOptions): Promise<DeleteOptions> {
  try {
    return validDeleteOptions(raw);
  } catch (error) {
    const { namespace, name } = ctx.info;
    const pod = await readConfirmed(ctx, keyOf(resource, namespace, name));
    throw pod === undefined ? notFound({ group: resource.group, name: resource.resource }, name) : error;
  }
}

/** A list as Go prints it. */
const goList = (values: readonly string[]) => `[${values.join(' ')}]`;

/** POST of an Eviction: deletes a pod unless a disruption budget forbids it (429). */
export async function serveEviction(ctx: RequestContext, resource: Resource): Promise<Response> {
  formOf(ctx, resource, false);
  const options = writeOptions(ctx.url.searchParams, 'CreateOptions');
  const eviction = (await readObject(ctx, expectedOf(resource, 'eviction'), options.fieldValidation)) as KubeObject;
  const { name, namespace } = ctx.info;
  ensureNamespace({ resource, namespace }, eviction);
  if ((eviction.metadata?.name ?? '') !== name) throw badRequest('name in URL does not match name in Eviction object');
  const raw = objectAt(eviction, 'deleteOptions') as RawDeleteOptions;
  if (raw.ignoreStoreReadErrorWithClusterBreakingPotential === true) {
    const why = 'can not be set for pod eviction, try after removing the option';
    const field = 'deleteOptions.ignoreStoreReadErrorWithClusterBreakingPotential';
    throw invalid({ group: 'policy', name: 'Eviction' }, name, [causes.invalid(field, true, why)]);
  }
  const dryRuns = [ctx.url.searchParams.getAll('dryRun'), raw.dryRun ?? []];
  if (dryRuns.every((values) => values.length > 0) && String(dryRuns[0]) !== String(dryRuns[1]))
    throw plainError(`Non-matching dry-run options in request and content: ${dryRuns.map(goList).join(' and ')}`);
  const asked = await optionsOf(ctx, resource, raw);
  const deleteOptions: DeleteOptions = { ...asked, dryRun: asked.dryRun || options.dryRun };
  // the eviction is admitted, not the deletion that it is
  const scope: Scope = { ctx, resource, subresource: '', namespace, name, options: deleteOptions, deletion: 'own' };
  await admitCall({ ...scope, subresource: 'eviction', options }, eviction, async () => ctx.policy.confirmOnce());
  const pdbs = builtins.get('policy/v1')!.get('poddisruptionbudgets')!;
  await attempt(scope, deleteOptions, pdbs);
  return respondObject(ctx, resource, success(201), 201);
}
