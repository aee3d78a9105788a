/** Carries out the plan for a Deployment. Its writes of ReplicaSets and of its status commit together. */

import { controllerOf } from '../../../apiserver/resources/controlled.ts';
import { at, int, mapOf } from '../../../machinery/api/fields.ts';
import { deepEqual, type JsonObject, type KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { backoff } from '../../../util/delay.ts';
import { failedAs, isRejection } from '../../runtime/api-error.ts';
import { type ControllerClient, pathTo } from '../../runtime/client.ts';
import { pathOf } from '../../runtime/connection.ts';
import { backOff, inform } from '../../runtime/events.ts';
import { JointCommit } from '../../runtime/joint-commit.ts';
import { againIn, type Outcome } from '../../runtime/outcome.ts';
import { Pace } from '../../runtime/pace.ts';
import { attemptAll, reportError, tryWrite, writeAll } from '../../runtime/write.ts';
import { apps } from '../adoption.ts';
import { specGuard } from '../writes.ts';
import type { Plan, Update } from './plan.ts';
import { collisionsOf, REVISION, type SetSummary, summarize } from './revisions.ts';
import { differsInTallyOnly, isComplete, type Tally, tallyOf, withProgress, withTally } from './status.ts';

export const deployments: Resource = apps('deployments');
export const replicaSets: Resource = apps('replicasets');
export const component = 'deployment-controller';
/** More collisions than this are no accident. */
const PROMPT_COLLISIONS = 3;
const MAX_COLLISION_DELAY_MS = 3_600_000;
/** The counts of a larger Deployment are paced. Those of a smaller one only if they are transient or minor. */
const MAX_UNPACED_REPLICAS = 100;
/** By uid. */
const statusPace = new Pace<{ stored: Tally; latest: Tally }>();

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

/** Writes ReplicaSets through one joint commit. */
class SetWriter {
  readonly #cluster: ControllerClient;
  readonly #deployment: KubeObject;
  readonly #commit: JointCommit;
  readonly #guard: () => Promise<void>;
  /** By name, the sets that this run writes. The metadata arrives with the commit. */
  readonly #written = new Map<string, KubeObject['metadata']>();

  constructor(cluster: ControllerClient, deployment: KubeObject, commit: JointCommit) {
    [this.#cluster, this.#deployment, this.#commit] = [cluster, deployment, commit];
    this.#guard = specGuard(cluster, deployment);
  }

  async create(set: KubeObject): Promise<void> {
    const name = set.metadata.name!;
    this.#written.set(name, {});
    await this.#guard();
    await this.#commit.add(async ({ api }) => {
      const { metadata } = await api.create(pathOf(replicaSets, this.#deployment.metadata.namespace!), set);
      this.#written.set(name, metadata);
      await reportScaling(this.#cluster, this.#deployment, name, 0, int(at(set, 'spec', 'replicas')));
    });
  }

  /** It commits only if the writes that have been admitted so far do. */
  async update({ from, to }: Update): Promise<void> {
    const { name, annotations, replicas, minReadySeconds } = to;
    if (this.#written.has(name)) await this.#commit.flush();
    const { uid, resourceVersion } = this.#written.get(name) ?? from;
    this.#written.set(name, {});
    await this.#guard();
    await this.#commit.addDependent(async ({ api }) => {
      const { metadata } = await api.patched(pathOf(replicaSets, this.#deployment.metadata.namespace!, name), {
        metadata: { uid, resourceVersion, annotations },
        spec: { replicas, minReadySeconds },
      });
      this.#written.set(name, metadata);
      await reportScaling(this.#cluster, this.#deployment, name, from.replicas, replicas);
    });
  }
}

async function reportRejectedSet(cluster: ControllerClient, deployment: KubeObject, message: string): Promise<Outcome> {
  const text = { reason: 'ReplicaSetCreateError', message };
  const now = cluster.connection.now();
  const status = withProgress(deployment, mapOf(deployment.status), { status: 'False', ...text }, now);
  await tryWrite(cluster, deployment, component, () => cluster.updateStatus(deployments, deployment, status));
  return backOff(cluster, deployment, { component, ...text });
}

/** Only sets that are still as they were read, and so have no pods. */
function deleteSets(cluster: ControllerClient, deployment: KubeObject, sets: readonly SetSummary[]): Promise<void> {
  const { namespace = '' } = deployment.metadata;
  const guard = specGuard(cluster, deployment);
  return writeAll(cluster, sets, async ({ name, uid, resourceVersion }) => {
    await guard();
    await cluster.delete(replicaSets, { metadata: { namespace, name } }, { preconditions: { uid, resourceVersion } });
  });
}

const isPaced = (deployment: KubeObject): boolean => int(at(deployment, 'spec', 'replicas')) > MAX_UNPACED_REPLICAS;

/** Progress is a difference from the last status, so a postponed one has to count as written. */
export function withPostponedStatus(cluster: ControllerClient, deployment: KubeObject): KubeObject {
  const [postponed, status] = [statusPace.postponed(cluster, deployment.metadata.uid!), mapOf(deployment.status)];
  if (postponed === undefined || !deepEqual(postponed.stored, tallyOf(status))) return deployment;
  return { ...deployment, status: withTally(status, postponed.latest) };
}

/** The milliseconds for which this status can wait. Clients wait for a Deployment to be complete, so that never lags. */
function postponeStatus(cluster: ControllerClient, deployment: KubeObject, { status, isTransient }: Plan): number {
  const stored = mapOf(deployment.status);
  if ([stored, status].some((one) => isComplete(deployment, one)) || !differsInTallyOnly(stored, status)) return 0;
  const isMinor = !differsInTallyOnly({ ...stored, terminatingReplicas: status.terminatingReplicas }, status);
  if (!isPaced(deployment) && !isTransient && !isMinor) return 0;
  // The copy does not keep the text of the whole object alive.
  const tallies = structuredClone({ stored: tallyOf(stored), latest: tallyOf(status) });
  return statusPace.postpone(cluster, deployment.metadata.uid!, tallies);
}

/** The revision is written with the status, since any other write of an annotation would raise the generation. */
async function report(
  cluster: ControllerClient,
  deployment: KubeObject,
  status: JsonObject,
  newRevision: string | undefined,
): Promise<void> {
  const { annotations, uid = '' } = deployment.metadata;
  if (newRevision === undefined) await cluster.updateStatus(deployments, deployment, status);
  else {
    const metadata = { ...deployment.metadata, annotations: { ...annotations, [REVISION]: newRevision } };
    await cluster.api.update(pathTo(deployments, deployment, 'status'), { ...deployment, metadata, status });
  }
  if (isPaced(deployment) || !isComplete(deployment, status)) statusPace.start(cluster, uid);
  else statusPace.forget(cluster, uid);
}

/** Returns the sets whose updates were rejected. Those hold up no other set's. */
async function updateSets(
  cluster: ControllerClient,
  deployment: KubeObject,
  { updates }: Plan,
  writer: SetWriter,
): Promise<SetSummary[]> {
  const send = async (ofOneSet: readonly Update[]): Promise<void> => {
    for (const update of ofOneSet) await writer.update(update);
  };
  const errors = await attemptAll(cluster, [...Map.groupBy(updates, ({ to }) => to.name).values()], send);
  for (const { error } of errors) {
    // After a lost race the status would be outdated too.
    if (!isRejection(error)) throw error;
    await reportError(cluster, deployment, component, error);
  }
  return errors.map(({ item }) => item[0]!.to);
}

/** Returns the milliseconds until a postponed status is due, or an outcome if the new set was rejected. */
async function write(
  cluster: ControllerClient,
  deployment: KubeObject,
  next: Plan,
  commit: JointCommit,
): Promise<number | Outcome> {
  const writer = new SetWriter(cluster, deployment, commit);
  try {
    // The updates give up old pods for those of the new set.
    if (next.create !== undefined) await writer.create(next.create);
  } catch (error) {
    if (!isRejection(error)) throw error;
    const message = `Failed to create new replica set "${next.create?.metadata.name}": ${error.message}`;
    return reportRejectedSet(cluster, deployment, message);
  }
  const rejected = await updateSets(cluster, deployment, next, writer);
  const isRenumbered = !rejected.some(({ hasTemplate }) => hasTemplate);
  const isNew = isRenumbered && next.revision !== deployment.metadata.annotations?.[REVISION];
  const revision = isNew ? next.revision : undefined;
  // After a rejection, no next step is about to replace this status.
  const isTransient = next.isTransient && rejected.length === 0;
  const wait = revision === undefined ? postponeStatus(cluster, deployment, { ...next, isTransient }) : 0;
  if (wait > 0) return wait;
  await commit.addDependent((client) =>
    tryWrite(cluster, deployment, component, () => report(client, deployment, next.status, revision)),
  );
  return Infinity;
}

export async function carryOut(cluster: ControllerClient, deployment: KubeObject, next: Plan): Promise<Outcome> {
  const wait = await JointCommit.run(cluster, (commit) => write(cluster, deployment, next, commit)).catch(
    (error: unknown) => {
      if (next.create === undefined || !failedAs(error, 'exists')) throw error;
      return avoidCollision(cluster, deployment, next.create.metadata.name!);
    },
  );
  if (typeof wait !== 'number') return wait;
  await tryWrite(cluster, deployment, component, () => deleteSets(cluster, deployment, next.deletes));
  return againIn(Math.min(wait, Math.max(0, next.due - cluster.now)));
}
