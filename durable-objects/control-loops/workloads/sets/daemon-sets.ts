/** The DaemonSet controller. */
import { at, int } from '../../../../src/api/fields.ts';
import type { KubeObject } from '../../../../src/api/object.ts';
import { controllerWork } from '../../../../src/protocol/controller-work.ts';
import { inNamespace, nameOf } from '../../../../src/resources/change.ts';
import { isDeleting, phaseOf } from '../../../../src/resources/controlled.ts';
import { ALL_DAEMON_SETS } from '../../../../src/resources/workload-triggers/sets.ts';
import { type Cluster, core, type Handler } from '../../cluster.ts';
import { backOff } from '../../events.ts';
import { againIn } from '../../outcome.ts';
import { apps, claim } from '../adoption.ts';
import { BURST, burstOf, createPods, deletePods, pods, slimPod, untilAvailable } from '../pods.ts';
import { COMPONENT, reportFinished, retryTimes } from './daemon-failures.ts';
import { daemonSetStatus, type Observed, planDaemonSet, slotsOf } from './daemon-plan.ts';
import { daemonSpec, type Fit, fitOf, newDaemonPod, targetOf } from './daemon-pods.ts';
import { deleteRevisions, findSet, type History, syncHistory } from './history.ts';
import { REVISION_LABEL, type Revision, revisionLabelOf } from './revisions.ts';

const daemonSets = apps('daemonsets');

const hashOf = (revision: Revision): string => revisionLabelOf(revision) ?? revision.metadata.name!;

const podsOf = ({ slots }: Observed): KubeObject[] => slots.flatMap((slot) => slot.pods);

async function observe(cluster: Cluster, set: KubeObject, latest: Revision): Promise<Observed> {
  const spec = daemonSpec(set);
  const fits = new Map<string, Fit>();
  await cluster.each(core('nodes'), {}, (node) => fits.set(structuredClone(nameOf(node)), fitOf(spec, node)));
  const owned = await claim(cluster, set, {
    resource: pods,
    summarize: (pod) => ({ node: targetOf(pod), pod: slimPod(pod) }),
  });
  const retryAt = owned.some(({ pod }) => phaseOf(pod) === 'Failed')
    ? await retryTimes(cluster, set, latest.metadata.creationTimestamp ?? '')
    : new Map<string, number>();
  return { set, hash: hashOf(latest), slots: slotsOf(fits, owned), retryAt, now: cluster.now };
}

/** Moves the pods of duplicates of the latest revision to it, and deletes the duplicates. Returns whether there were any. */
async function deduplicate(cluster: Cluster, observed: Observed, { others }: History): Promise<boolean> {
  const duplicates = others.filter(({ matches }) => matches);
  const hashes = new Set<string | undefined>(duplicates.map(hashOf));
  for (const pod of podsOf(observed))
    if (hashes.has(revisionLabelOf(pod)))
      await cluster.patch(pods, pod, { metadata: { labels: { [REVISION_LABEL]: observed.hash } } });
  await deleteRevisions(cluster, duplicates);
  return duplicates.length > 0;
}

/** Revisions that pods use count towards the limit, but stay. */
function expired(observed: Observed, { others }: History): Revision[] {
  const inUse = new Set(podsOf(observed).map(revisionLabelOf));
  const excess = others.length - int(at(observed.set, 'spec', 'revisionHistoryLimit'));
  return others.filter((one) => !inUse.has(hashOf(one))).slice(0, Math.max(0, excess));
}

export const syncDaemonSet: Handler = async (cluster, item) => {
  if (item === ALL_DAEMON_SETS) {
    await cluster.enqueueFor(daemonSets, {}, (set) => [controllerWork('daemonset', inNamespace(set))]);
    return 'done';
  }
  const set = await findSet(cluster, daemonSets, item);
  if (set === undefined || isDeleting(set)) return 'done';
  const history = await syncHistory(cluster, set, COMPONENT);
  if (history === 'failed') return history;
  const observed = await observe(cluster, set, history.latest);
  // The deletions cause another run.
  if (await deduplicate(cluster, observed, history)) return 'done';
  const plan = planDaemonSet(observed);
  for (const { node, pod } of plan.finished.slice(0, BURST)) await reportFinished(cluster, set, node, pod);
  const wanted = plan.create.slice(0, burstOf(set)).map((node) => newDaemonPod(set, observed.hash, node));
  const creationFailure = await createPods(cluster, set, COMPONENT, wanted);
  const failure = (await deletePods(cluster, set, COMPONENT, plan.remove)) ?? creationFailure;
  await cluster.updateStatus(daemonSets, set, {
    ...daemonSetStatus(observed),
    collisionCount: history.collisionCount || undefined,
    conditions: at(set, 'status', 'conditions'),
  });
  await deleteRevisions(cluster, expired(observed, history));
  const available = untilAvailable(podsOf(observed), int(at(set, 'spec', 'minReadySeconds')), observed.now);
  if (failure !== undefined) await backOff(cluster, set, failure);
  return againIn(Math.min(available, plan.due - observed.now));
};
