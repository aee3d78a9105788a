/** The StatefulSet controller. */
import { isEnabled } from '../../../../src/api/features.ts';
import { at, int, mapOf, text } from '../../../../src/api/fields.ts';
import { deepEqual, type JsonObject, type KubeObject } from '../../../../src/api/object.ts';
import { nameOf } from '../../../../src/resources/change.ts';
import { isDeleting } from '../../../../src/resources/controlled.ts';
import type { Cluster, Handler } from '../../cluster.ts';
import { backOff } from '../../events.ts';
import { againIn } from '../../outcome.ts';
import { apps, claim } from '../adoption.ts';
import { pods, tooManyPods, untilAvailable } from '../pods.ts';
import { deleteRevisions, findSet, type History, revisions, syncHistory } from './history.ts';
import { type Revision, revisionLabelOf, templateIn, templateOf } from './revisions.ts';
import { claimTemplates, memberOf, ordinalOf } from './stateful-identity.ts';
import { type Observed, planStatefulSet, statefulSetStatus } from './stateful-plan.ts';
import { applySteps, COMPONENT, claims } from './stateful-writes.ts';

const statefulSets = apps('statefulsets');

/** By name and not by label, since a user may create a claim ahead of its pod. */
async function readClaims(cluster: Cluster, set: KubeObject): Promise<Map<string, KubeObject>> {
  const prefixes = [...claimTemplates(set).keys()].map((name) => `${name}-`);
  const found = new Map<string, KubeObject>();
  if (prefixes.length === 0) return found;
  await cluster.each(claims, { namespace: set.metadata.namespace! }, (one) => {
    const name = nameOf(one);
    if (!prefixes.some((prefix) => name.startsWith(prefix) && ordinalOf(set, name.slice(prefix.length)) !== undefined))
      return;
    const { managedFields: _, annotations: __, ...metadata } = one.metadata;
    const summary = structuredClone({ metadata });
    found.set(nameOf(summary), summary);
  });
  return found;
}

async function observe(cluster: Cluster, set: KubeObject, current: string, update: string): Promise<Observed> {
  const members = await claim(cluster, set, {
    resource: pods,
    summarize: (pod) => memberOf(set, pod),
    accepts: (pod) => ordinalOf(set, nameOf(pod)) !== undefined,
  });
  const hasMaxUnavailable = isEnabled(cluster.connection.config.featureGates, 'MaxUnavailableStatefulSet');
  return { set, members, claims: await readClaims(cluster, set), current, update, now: cluster.now, hasMaxUnavailable };
}

/** As upstream, conditions that others wrote last until the next change. */
async function report(cluster: Cluster, set: KubeObject, status: JsonObject): Promise<void> {
  const { conditions: _, ...before } = mapOf(set.status);
  if (!deepEqual(before, status)) await cluster.updateStatus(statefulSets, set, status);
}

/** The limit applies to the revisions that are not in use. A negative one keeps all. */
function expired({ set, members, current }: Observed, { others }: History): Revision[] {
  const inUse = new Set([current, ...members.map(({ pod }) => revisionLabelOf(pod))]);
  const unused = others.filter(({ metadata }) => !inUse.has(metadata.name));
  const limit = int(at(set, 'spec', 'revisionHistoryLimit'));
  return limit < 0 ? [] : unused.slice(0, Math.max(0, unused.length - limit));
}

export const syncStatefulSet: Handler = async (cluster, item) => {
  const set = await findSet(cluster, statefulSets, item);
  if (set === undefined) return 'done';
  const { currentRevision, updateRevision, collisionCount } = mapOf(set.status);
  if (isDeleting(set)) {
    const observed = await observe(cluster, set, text(currentRevision), text(updateRevision));
    await report(cluster, set, { ...statefulSetStatus(observed, new Set()), collisionCount });
    return 'done';
  }
  const history = await syncHistory(cluster, set, COMPONENT);
  if (history === 'failed') return history;
  const update = history.latest.metadata.name!;
  const previous = history.others.some(({ metadata }) => metadata.name === currentRevision)
    ? await cluster.get(revisions, set.metadata.namespace!, text(currentRevision))
    : undefined;
  const observed = await observe(cluster, set, previous?.metadata.name ?? update, update);
  const planned = planStatefulSet(observed);
  const refused = tooManyPods(cluster, COMPONENT, observed.members.length);
  const steps = refused ? planned.filter(({ writes }) => writes.at(-1)?.type !== 'createPod') : planned;
  const { failure = steps.length < planned.length ? refused : undefined, deleted } = await applySteps(
    cluster,
    set,
    steps,
    (revision) => (revision === update ? templateOf(set) : templateIn(previous!)),
  );
  const status = statefulSetStatus(observed, deleted);
  await report(cluster, set, { ...status, collisionCount: history.collisionCount });
  await deleteRevisions(cluster, expired({ ...observed, current: text(status.currentRevision) }, history));
  if (failure !== undefined) return backOff(cluster, set, failure);
  const all = observed.members.map(({ pod }) => pod);
  return againIn(untilAvailable(all, int(at(set, 'spec', 'minReadySeconds')), observed.now));
};
