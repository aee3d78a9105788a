/** Reads a Deployment and its ReplicaSets, and carries out the plan. */

import { isServed } from '../../../apiserver/config/served-apis.ts';
import { inNamespace } from '../../../apiserver/resources/change.ts';
import { controllerOf, isTerminal } from '../../../apiserver/resources/controlled.ts';
import { isEnabled } from '../../../machinery/api/features.ts';
import { at, int, mapOf } from '../../../machinery/api/fields.ts';
import { deepEqual, type JsonObject, type KubeObject } from '../../../machinery/api/object.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import { backoff } from '../../../util/delay.ts';
import { failedAs, isRejection } from '../../runtime/api-error.ts';
import { type ControllerClient, pathTo } from '../../runtime/client.ts';
import { pathOf, unlessMissing } from '../../runtime/connection.ts';
import { backOff, inform, warn } from '../../runtime/events.ts';
import { againIn, type Outcome } from '../../runtime/outcome.ts';
import { Pace } from '../../runtime/pace.ts';
import { readView } from '../../runtime/views.ts';
import { attemptAll, reportError, tryWrite, writeAll } from '../../runtime/write.ts';
import { apps, claim } from '../adoption.ts';
import { pods } from '../pods.ts';
import { specGuard, together } from '../writes.ts';
import { awaitsOldPods, type Plan, plan } from './plan.ts';
import { classify, collisionsOf, REVISION, type SetSummary, summarize } from './revisions.ts';
import { type Rollback, requestedRollback, rolledBack } from './rollback.ts';
import { differsInTallyOnly, isComplete, type Tally, tallyOf, withProgress, withTally } from './status.ts';

const deployments = apps('deployments');
const replicaSets = apps('replicasets');
const component = 'deployment-controller';
/** More collisions than this are no accident. */
const PROMPT_COLLISIONS = 3;
const MAX_COLLISION_DELAY_MS = 3_600_000;
/** The counts of a larger Deployment are paced. */
const MAX_UNPACED_REPLICAS = 100;
/** By uid. */
const statusPace = new Pace<{ stored: Tally; latest: Tally }>();

async function hasLivePods(
  cluster: ControllerClient,
  namespace: string,
  sets: readonly SetSummary[],
): Promise<boolean> {
  if (sets.some((set) => set.replicas + int(set.status.replicas) > 0)) return true;
  for (const { uid } of sets) {
    const live = await readView(cluster, {
      name: 'live pods',
      resource: pods,
      filter: { namespace, term: `owner:${uid}` },
      summarize: (pod) => (controllerOf(pod)?.uid === uid && !isTerminal(pod)) || undefined,
    });
    if (live.size > 0) return true;
  }
  return false;
}

async function reportScaling(
  cluster: ControllerClient,
  owner: KubeObject,
  name: string,
  from: number,
  to: number,
): Promise<void> {
  if (from === to) return;
  const message = `Scaled ${to > from ? 'up' : 'down'} replica set ${name} from ${from} to ${to}`;
  await inform(cluster, owner, { component, reason: 'ScalingReplicaSet', message });
}

/** Counts a collision, which changes the hash. A webhook that edits templates causes one for each new set, hence the delay. */
async function avoidCollision(cluster: ControllerClient, deployment: KubeObject, name: string): Promise<Outcome> {
  const taken = await cluster.get(replicaSets, deployment.metadata.namespace!, name);
  if (taken === undefined) return { again: 0 };
  const { created, hasTemplate } = summarize(deployment, taken);
  const owner = controllerOf(taken);
  const collisions = collisionsOf(deployment);
  if (owner?.uid === deployment.metadata.uid) {
    if (hasTemplate) return 'later';
    const wait = created + backoff(1000, collisions, MAX_COLLISION_DELAY_MS) - cluster.now;
    if (collisions >= PROMPT_COLLISIONS && wait > 0) return { again: wait };
  }
  await cluster.updateStatus(deployments, deployment, { ...mapOf(deployment.status), collisionCount: collisions + 1 });
  return { again: 0 };
}

/** Returns an outcome if the set was not created. */
async function createSet(
  cluster: ControllerClient,
  deployment: KubeObject,
  set: KubeObject,
): Promise<Outcome | undefined> {
  const name = set.metadata.name!;
  await specGuard(cluster, deployment)();
  try {
    await cluster.api.create(pathOf(replicaSets, deployment.metadata.namespace!), set);
  } catch (error) {
    if (failedAs(error, 'exists')) return avoidCollision(cluster, deployment, name);
    if (!isRejection(error)) throw error;
    const text = {
      reason: 'ReplicaSetCreateError',
      message: `Failed to create new replica set "${name}": ${error.message}`,
    };
    const now = cluster.connection.now();
    const status = withProgress(deployment, mapOf(deployment.status), { status: 'False', ...text }, now);
    await tryWrite(cluster, deployment, component, () => cluster.updateStatus(deployments, deployment, status));
    return backOff(cluster, deployment, { component, ...text });
  }
  await reportScaling(cluster, deployment, name, 0, int(at(set, 'spec', 'replicas')));
  return undefined;
}

/** The updates of one set, in order. */
async function updateSet(cluster: ControllerClient, deployment: KubeObject, updates: Plan['updates']): Promise<void> {
  const guard = specGuard(cluster, deployment);
  let resourceVersion: string | undefined = updates[0]!.from.resourceVersion;
  for (const { from, to } of updates) {
    const { name, uid, annotations, replicas, minReadySeconds } = to;
    await guard();
    const set: KubeObject = await cluster.api.patched(pathOf(replicaSets, deployment.metadata.namespace!, name), {
      metadata: { uid, resourceVersion, annotations },
      spec: { replicas, minReadySeconds },
    });
    resourceVersion = set.metadata.resourceVersion;
    await reportScaling(cluster, deployment, name, from.replicas, replicas);
  }
}

/** Only sets that are still as they were read, and so have no pods. */
function deleteSets(cluster: ControllerClient, deployment: KubeObject, sets: readonly SetSummary[]): Promise<void> {
  const { namespace = '' } = deployment.metadata;
  const guard = specGuard(cluster, deployment);
  return writeAll(sets, async ({ name, uid, resourceVersion }) => {
    await guard();
    await cluster.delete(replicaSets, { metadata: { namespace, name } }, { preconditions: { uid, resourceVersion } });
  });
}

const isPaced = (deployment: KubeObject): boolean => int(at(deployment, 'spec', 'replicas')) > MAX_UNPACED_REPLICAS;

/** Progress is a difference from the last status, so a postponed one has to count as written. */
function withPostponedStatus(cluster: ControllerClient, deployment: KubeObject): KubeObject {
  const [postponed, status] = [statusPace.postponed(cluster, deployment.metadata.uid!), mapOf(deployment.status)];
  if (postponed === undefined || !deepEqual(postponed.stored, tallyOf(status))) return deployment;
  return { ...deployment, status: withTally(status, postponed.latest) };
}

/** The milliseconds for which this status can wait. Clients wait for a Deployment to be complete, so that never lags. */
function postponeStatus(cluster: ControllerClient, deployment: KubeObject, status: JsonObject): number {
  const stored = mapOf(deployment.status);
  if (!isPaced(deployment) || [stored, status].some((one) => isComplete(deployment, one))) return 0;
  if (!differsInTallyOnly(stored, status)) return 0;
  // The copy does not keep the text of the whole object alive.
  const tallies = structuredClone({ stored: tallyOf(stored), latest: tallyOf(status) });
  return statusPace.postpone(cluster, deployment.metadata.uid!, tallies);
}

/**
 * The revision is written with the status, since any other write of an annotation would raise the generation. Returns the
 * milliseconds until a postponed status is due.
 */
async function report(cluster: ControllerClient, deployment: KubeObject, { status, revision }: Plan): Promise<number> {
  const { annotations, uid = '' } = deployment.metadata;
  if (revision === undefined || revision === annotations?.[REVISION]) {
    const wait = postponeStatus(cluster, deployment, status);
    if (wait > 0) return wait;
    await cluster.updateStatus(deployments, deployment, status);
  } else {
    const metadata = { ...deployment.metadata, annotations: { ...annotations, [REVISION]: revision } };
    await cluster.api.update(pathTo(deployments, deployment, 'status'), { ...deployment, metadata, status });
  }
  if (isPaced(deployment)) statusPace.start(cluster, uid);
  else statusPace.forget(cluster, uid);
  return Infinity;
}

async function carryOut(cluster: ControllerClient, deployment: KubeObject, next: Plan): Promise<Outcome> {
  // The updates give up old pods for those of the new set.
  const failed = next.create && (await createSet(cluster, deployment, next.create));
  if (failed !== undefined) return failed;
  const bySet = [...Map.groupBy(next.updates, ({ to }) => to.name).values()];
  const errors = await attemptAll(bySet, (updates) => updateSet(cluster, deployment, updates));
  for (const { error } of errors) {
    // After a lost race the status would be outdated too.
    if (!isRejection(error)) throw error;
    await reportError(cluster, deployment, component, error);
  }
  const isRenumbered = !errors.some(({ item }) => item[0]!.to.hasTemplate);
  let wait = Infinity;
  await together(
    tryWrite(cluster, deployment, component, async () => {
      wait = await report(cluster, deployment, isRenumbered ? next : { ...next, revision: undefined });
    }),
    tryWrite(cluster, deployment, component, () => deleteSets(cluster, deployment, next.deletes)),
  );
  return againIn(Math.min(wait, Math.max(0, next.due - cluster.now)));
}

async function rollBack(
  cluster: ControllerClient,
  deployment: KubeObject,
  { target, ...text }: Rollback,
): Promise<Outcome> {
  const set = target && (await cluster.api.get(pathOf(replicaSets, deployment.metadata.namespace!, target.name)));
  await cluster.api.update(pathTo(deployments, deployment), rolledBack(deployment, set));
  await (set ? inform : warn)(cluster, deployment, { component, ...text });
  return { again: 0 };
}

async function sync(cluster: ControllerClient, deployment: KubeObject): Promise<Outcome> {
  const owned = await claim(cluster, deployment, {
    resource: replicaSets,
    summarize: (set) => summarize(deployment, set),
  });
  const rollback = requestedRollback(deployment, owned);
  if (rollback !== undefined) return rollBack(cluster, deployment, rollback);
  const sets = classify(owned);
  const hasOldPods =
    awaitsOldPods(deployment, sets) && (await hasLivePods(cluster, deployment.metadata.namespace!, sets.old));
  const countsTerminating = isEnabled(cluster.connection.config, 'DeploymentReplicaSetTerminatingReplicas');
  const now = cluster.connection.now();
  const latest = withPostponedStatus(cluster, deployment);
  return carryOut(cluster, deployment, plan({ deployment: latest, sets, hasOldPods, countsTerminating, now }));
}

async function wakeOwner(cluster: ControllerClient, namespace: string, name: string): Promise<void> {
  const set = await cluster.get(replicaSets, namespace, name);
  const owner = set && controllerOf(set);
  if (owner?.kind === 'Deployment')
    await cluster.enqueue([controllerWork('deployment', inNamespace(set!, owner.name))]);
}

/** Items are `NAMESPACE/NAME`, or `NAMESPACE//REPLICASET` for the owner of that set. */
export async function syncDeployment(cluster: ControllerClient, item: string): Promise<Outcome | undefined> {
  const [namespace = '', name = '', set = ''] = item.split('/');
  if (!['deployments', 'replicasets'].every((one) => isServed(cluster.connection.config, 'apps/v1', one)))
    return 'done';
  if (name === '') await wakeOwner(cluster, namespace, set);
  const deployment = await cluster.get(deployments, namespace, name);
  if (deployment === undefined) return 'done';
  let outcome: Outcome | undefined;
  await tryWrite(cluster, deployment, component, async () => {
    // The deletion of the Deployment or a set is work of its own.
    outcome = await unlessMissing(sync(cluster, deployment));
  });
  return outcome;
}
