/**
 * The DaemonSet controller.
 *
 * Unlike upstream, the status reflects a deleted node at once, not when the node's pod is collected.
 */

import { inNamespace, nameOf } from '../../../apiserver/resources/change.ts';
import { isDeleting, phaseOf, targetOf } from '../../../apiserver/resources/controlled.ts';
import { ALL_DAEMON_SETS } from '../../../apiserver/resources/workload-triggers/sets.ts';
import { isEnabled } from '../../../machinery/api/features.ts';
import { at, int } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { stringifyJson } from '../../../machinery/codec/json/json.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import { together } from '../../../util/together.ts';
import { type ControllerClient, core, type Handler } from '../../runtime/client.ts';
import { backOff } from '../../runtime/events.ts';
import { againIn } from '../../runtime/outcome.ts';
import { readView } from '../../runtime/views.ts';
import { tryWrite, writeAll } from '../../runtime/write.ts';
import { apps, claim } from '../adoption.ts';
import { BURST, burstOf, createPods, deletePods, pods, slimPod, untilAvailable } from '../pods.ts';
import {
  COMPONENT,
  forgetTroubles,
  readTroubles,
  reportFinished,
  retryTimes,
  saveTroubles,
  type Troubles,
  withFailures,
  withRejections,
} from './daemon-failures.ts';
import { daemonSetStatus, type Observed, type Plan, planDaemonSet, slotsOf } from './daemon-plan.ts';
import { daemonSpec, type Fit, fitOf, newDaemonPod } from './daemon-pods.ts';
import { deleteRevisions, findSet, type History, syncHistory } from './history.ts';
import { REVISION_LABEL, type Revision, revisionLabelOf } from './revisions.ts';

const daemonSets = apps('daemonsets');
/** A rejection may concern only its node, so a slow start continues past this many nodes that had none before. */
const MAX_NEW_REJECTIONS = 30;

const hashOf = (revision: Revision): string => revisionLabelOf(revision) ?? revision.metadata.name!;

const podsOf = ({ slots }: Observed): KubeObject[] => slots.flatMap((slot) => slot.pods);

async function observe(
  cluster: ControllerClient,
  set: KubeObject,
  latest: Revision,
  troubles: Troubles,
): Promise<Observed> {
  const spec = daemonSpec(set);
  const owned = await claim(cluster, set, {
    resource: pods,
    summarize: (pod) => ({ node: targetOf(pod), pod: slimPod(pod) }),
  });
  const { config } = cluster.connection;
  const { nodeName, nodeSelector, affinity, tolerations } = spec;
  const placement = { nodeName, nodeSelector, affinity, tolerations };
  const fits = await readView(cluster, {
    name: `daemon fit ${set.metadata.uid}`,
    version: `${stringifyJson(placement)} ${isEnabled(config, 'TaintTolerationComparisonOperators')}`,
    resource: core('nodes'),
    filter: {},
    summarize: (node): [string, Fit] => [nameOf(node), fitOf(placement, node, config)],
  });
  const slots = slotsOf(new Map(fits.values()), owned, troubles.rejected);
  return { set, hash: hashOf(latest), slots, retryAt: retryTimes(troubles), now: cluster.now };
}

/** Moves the pods of duplicates of the latest revision to it. Returns whether there were any. */
async function relabel(
  cluster: ControllerClient,
  observed: Observed,
  duplicates: readonly Revision[],
): Promise<boolean> {
  const hashes = new Set<string | undefined>(duplicates.map(hashOf).filter((hash) => hash !== observed.hash));
  const moving = podsOf(observed).filter((pod) => hashes.has(revisionLabelOf(pod)));
  const metadata = { labels: { [REVISION_LABEL]: observed.hash } };
  await tryWrite(cluster, observed.set, COMPONENT, () =>
    writeAll(cluster, moving, (pod) => cluster.patch(pods, pod, { metadata })),
  );
  return moving.length > 0;
}

/** Creates and deletes side by side, so that no deletion rests on what was read before a slow creation. */
async function carryOut(
  cluster: ControllerClient,
  { set, hash, slots }: Observed,
  plan: Plan,
  before: Troubles,
): Promise<void> {
  const failed = plan.finished.filter(({ pod }) => phaseOf(pod) === 'Failed').map(({ node }) => node);
  const troubles = withFailures(before, new Set(failed), cluster.now);
  await saveTroubles(cluster, set, troubles);
  for (const { node, pod } of plan.finished.slice(0, BURST)) await reportFinished(cluster, set, node, pod);
  const wanted = plan.create.slice(0, burstOf(set)).map((node) => newDaemonPod(set, hash, node));
  const known = new Set(troubles.rejected);
  const tolerated = Math.min(MAX_NEW_REJECTIONS, plan.create.filter((node) => !known.has(node)).length);
  const results = await together(
    createPods(cluster, set, COMPONENT, wanted, { tolerated }),
    deletePods(cluster, set, COMPONENT, plan.remove),
  );
  const failures = results.filter((failure) => failure !== undefined);
  if (failures.length === 0) return;
  for (const failure of failures) await backOff(cluster, set, failure);
  const nodes = new Map(slots.flatMap((slot) => slot.pods.map((pod) => [pod, slot.node])));
  const rejected = failures.flatMap((failure) => failure.pods ?? []).map((pod) => nodes.get(pod) ?? targetOf(pod)!);
  await saveTroubles(cluster, set, withRejections(troubles, new Set(rejected)));
}

/** Revisions that pods use count towards the limit, but stay. */
function expired(observed: Observed, { others }: History): Revision[] {
  const inUse = new Set(podsOf(observed).map(revisionLabelOf));
  const old = others.filter(({ matches }) => !matches);
  const excess = old.length - int(at(observed.set, 'spec', 'revisionHistoryLimit'));
  return old.filter((one) => !inUse.has(hashOf(one))).slice(0, Math.max(0, excess));
}

export const syncDaemonSet: Handler = async (cluster, item) => {
  if (item === ALL_DAEMON_SETS) {
    await cluster.enqueueFor(daemonSets, {}, (set) => [controllerWork('daemonset', inNamespace(set))]);
    return 'done';
  }
  const set = await findSet(cluster, daemonSets, item);
  if (set === undefined || isDeleting(set)) {
    await forgetTroubles(cluster, item);
    return 'done';
  }
  const history = await syncHistory(cluster, set, COMPONENT);
  if (history === 'failed') return history;
  const troubles = await readTroubles(cluster, set);
  const observed = await observe(cluster, set, history.latest, troubles);
  const duplicates = history.others.filter(({ matches }) => matches);
  // Until they have their new label, the pods look outdated. The writes cause another run.
  if (await relabel(cluster, observed, duplicates)) return 'done';
  const plan = planDaemonSet(observed);
  await carryOut(cluster, observed, plan, troubles);
  const status = {
    ...daemonSetStatus(observed),
    collisionCount: history.collisionCount || at(set, 'status', 'collisionCount'),
    conditions: at(set, 'status', 'conditions'),
  };
  await together(
    tryWrite(cluster, set, COMPONENT, () => cluster.updateStatus(daemonSets, set, status)),
    deleteRevisions(cluster, set, COMPONENT, [...duplicates, ...expired(observed, history)]),
  );
  const available = untilAvailable(podsOf(observed), int(at(set, 'spec', 'minReadySeconds')), observed.now);
  return againIn(Math.max(0, Math.min(observed.now + available, plan.due) - cluster.now));
};
