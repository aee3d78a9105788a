/**
 * The StatefulSet controller.
 *
 * Unlike upstream, reverting a scale-down saves the claim at once, where upstream can lose it, and a ControllerRevision that
 * admission has edited still stands for its template.
 */

import { nameOf } from '../../../apiserver/resources/change.ts';
import { isDeleting } from '../../../apiserver/resources/controlled.ts';
import { isEnabled } from '../../../machinery/api/features.ts';
import { at, int, mapOf, text } from '../../../machinery/api/fields.ts';
import { deepEqual, type JsonObject, type KubeObject } from '../../../machinery/api/object.ts';
import type { ControllerClient, Handler } from '../../runtime/client.ts';
import { backOff } from '../../runtime/events.ts';
import { againIn } from '../../runtime/outcome.ts';
import { readView } from '../../runtime/views.ts';
import { tryWrite } from '../../runtime/write.ts';
import { apps, claim } from '../adoption.ts';
import { BURST, pods, tooManyPods } from '../pods.ts';
import { deleteRevisions, findSet, type History, revisions, syncHistory } from './history.ts';
import { type Revision, templateIn, templateOf } from './revisions.ts';
import { claims, claimTemplates, memberOf, ordinalOf } from './stateful-identity.ts';
import { type Observed, planStatefulSet } from './stateful-plan.ts';
import { statefulSetStatus } from './stateful-status.ts';
import { applySteps, COMPONENT } from './stateful-writes.ts';

const statefulSets = apps('statefulsets');

function summarizeClaim({ metadata }: KubeObject): KubeObject | undefined {
  const { name = '', namespace, uid, resourceVersion, ownerReferences, deletionTimestamp } = metadata;
  if (!/-\d+$/.test(name)) return undefined;
  return { metadata: { name, namespace, uid, resourceVersion, ownerReferences, deletionTimestamp } } as KubeObject;
}

/** By name and not by label, since a user may create a claim ahead of its pod. The sets of a namespace share the view. */
async function readClaims(cluster: ControllerClient, set: KubeObject): Promise<Observed['claims']> {
  if (claimTemplates(set).size === 0) return new Map();
  const filter = { namespace: set.metadata.namespace! };
  return readView(cluster, { name: 'claims with ordinals', resource: claims, filter, summarize: summarizeClaim });
}

async function observe(cluster: ControllerClient, set: KubeObject, current: string, update: string): Promise<Observed> {
  const members = await claim(cluster, set, {
    resource: pods,
    summarize: (pod) => memberOf(set, pod),
    accepts: (pod) => ordinalOf(set, nameOf(pod)) !== undefined,
  });
  const features = cluster.connection.config;
  return { set, members, claims: await readClaims(cluster, set), current, update, now: cluster.now, features };
}

async function report(cluster: ControllerClient, set: KubeObject, status: JsonObject): Promise<void> {
  const { conditions, ...before } = mapOf(set.status);
  if (deepEqual(before, status)) return;
  const keeps = isEnabled(cluster.connection.config, 'StatefulSetKeepsConditions');
  await cluster.updateStatus(statefulSets, set, { ...status, ...(keeps && { conditions }) });
}

/** The limit applies to the revisions that are not in use. A negative one keeps all. */
function expired({ set, members, current }: Observed, { others }: History): Revision[] {
  const inUse = new Set([current, ...members.map(({ revision }) => revision)]);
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
  const planned = await cluster.meter.run(planStatefulSet(observed));
  const refused = tooManyPods(cluster, COMPONENT, observed.members.length);
  const steps = refused ? planned.filter(({ pod }) => pod?.type !== 'createPod') : planned;
  if (refused !== undefined && steps.length < planned.length) await backOff(cluster, set, refused);
  const { failed, deleted } = await applySteps(cluster, set, steps, (revision) =>
    revision === update ? templateOf(set) : templateIn(previous!),
  );
  const status = statefulSetStatus(observed, deleted);
  const isReported = await tryWrite(cluster, set, COMPONENT, () =>
    report(cluster, set, { ...status, collisionCount: history.collisionCount }),
  );
  const current = isReported ? text(status.currentRevision) : observed.current;
  await deleteRevisions(cluster, set, COMPONENT, expired({ ...observed, current }, history));
  // The writes of claims do not wake the set for the rest.
  if (steps.length >= BURST && !failed) return { again: 0 };
  const due = observed.members.reduce(
    (first, { availableAt }) => (availableAt > observed.now ? Math.min(first, availableAt) : first),
    Infinity,
  );
  return againIn(Math.max(0, due - cluster.now));
};
