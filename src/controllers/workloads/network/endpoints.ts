/** Writes Endpoints and EndpointSlices. */

import { inNamespace } from '../../../apiserver/resources/change.ts';
import {
  canBeEndpoint,
  ENDPOINTS_ACCOUNT,
  hasSelector,
  isMirrorable,
  MIRRORING_ACCOUNT,
  podsWork,
  selectsPods,
} from '../../../apiserver/resources/workload-triggers/network.ts';
import { parseLabelSubject } from '../../../apiserver/resources/workload-triggers/types.ts';
import { matchesLabelSelector } from '../../../machinery/api/label-selector.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import type { WorkItem } from '../../../protocol/storage/keyspace.ts';
import { type ControllerClient, core, type Handler, pathTo } from '../../runtime/client.ts';
import { pathOf } from '../../runtime/connection.ts';
import { type EventText, inform, warn } from '../../runtime/events.ts';
import { againIn, type Outcome } from '../../runtime/outcome.ts';
import { Pace } from '../../runtime/pace.ts';
import { readSummaries } from '../../runtime/views.ts';
import { attemptAll, tryWrite, writeAll } from '../../runtime/write.ts';
import { bySubject } from '../subjects.ts';
import { hasAutoTopology } from './hints.ts';
import { planMirroredSlices } from './mirrored-slices.ts';
import { allMembers, endpointSlices, membersView, readSelecting, readSlices } from './observe.ts';
import type { SlicePlan } from './packing.ts';
import { forgetSlices, replanSlices } from './replan.ts';
import { sliceFailure } from './service-slices.ts';
import { nextEndpoints } from './subsets.ts';

const [services, endpoints, pods] = [core('services'), core('endpoints'), core('pods')];
const SLICE_WRITES = { maxPending: 8 };
/** Any change rewrites all of an Endpoints object, so one for more pods than this is paced. */
const MAX_UNPACED_PODS = 100;
const endpointsPace = new Pace<true>();

/** A slice that was edited since it was read may no longer be this controller's. */
function deleteSlice(cluster: ControllerClient, slice: KubeObject): Promise<void> {
  const { uid, resourceVersion } = slice.metadata;
  return cluster.delete(endpointSlices, slice, { preconditions: { uid, resourceVersion } });
}

/** Deletes last, so that an endpoint that moves is not missing in between. */
async function applyPlan(
  cluster: ControllerClient,
  owner: KubeObject,
  component: string,
  plan: SlicePlan,
): Promise<Outcome> {
  const put = (slice: KubeObject): Promise<unknown> =>
    slice.metadata.name
      ? cluster.api.write('PUT', pathTo(endpointSlices, slice), slice)
      : cluster.api.write('POST', pathOf(endpointSlices, owner.metadata.namespace!), slice);
  const failures = await attemptAll(cluster, plan.put, put, SLICE_WRITES);
  failures.push(...(await attemptAll(cluster, plan.remove, (slice) => deleteSlice(cluster, slice), SLICE_WRITES)));
  const describe = (cause: string): EventText => ({ component, ...sliceFailure(owner, cause) });
  await tryWrite(cluster, owner, describe, async () => {
    if (failures.length > 0) throw failures[0]!.error;
    for (const { type, ...event } of plan.notices)
      await (type === 'Warning' ? warn : inform)(cluster, owner, { component, ...event, once: true });
  });
  return 'done';
}

function putEndpoints(cluster: ControllerClient, next: KubeObject, exists: boolean): Promise<boolean> {
  const describe = (cause: string): EventText => ({
    component: ENDPOINTS_ACCOUNT,
    reason: exists ? 'FailedToUpdateEndpoint' : 'FailedToCreateEndpoint',
    message: `Failed to ${exists ? 'update endpoint' : 'create endpoint for service'} ${inNamespace(next)}: ${cause}`,
  });
  return tryWrite(cluster, next, describe, () =>
    exists
      ? cluster.api.write('PUT', pathTo(endpoints, next), next)
      : cluster.api.write('POST', pathOf(endpoints, next.metadata.namespace!), next),
  );
}

export async function syncEndpoints(cluster: ControllerClient, item: string): Promise<Outcome> {
  const wait = endpointsPace.postpone(cluster, item, true);
  if (wait > 0) return againIn(wait);
  const wasPaced = endpointsPace.forget(cluster, item);
  const [namespace = '', name = ''] = item.split('/');
  // In this order, the Endpoints of a Service that is created in between are not taken for leftovers.
  const current = await cluster.get(endpoints, namespace, name);
  const service = await cluster.get(services, namespace, name);
  if (service === undefined && current !== undefined) await cluster.delete(endpoints, current);
  if (service === undefined || !selectsPods(service)) return 'done';
  const stored = await readSummaries(cluster, membersView(service));
  const isLarge = stored.size > MAX_UNPACED_PODS;
  // A row that was postponed before a restart also stands for later changes, which a deposed leader may lack.
  if (isLarge && !wasPaced) cluster.requireConfirmedReads();
  const members = await allMembers(cluster, service, stored);
  const next = await cluster.meter.run(nextEndpoints(service, members, current));
  const isCurrent = next === undefined || (await putEndpoints(cluster, next, current !== undefined));
  if (isCurrent && isLarge) endpointsPace.start(cluster, item);
  return 'done';
}

/** The garbage collector deletes the slices of a deleted Service. */
async function syncServiceSlices(cluster: ControllerClient, item: string): Promise<Outcome> {
  const service = await cluster.getItem(services, item);
  if (service !== undefined && selectsPods(service))
    return applyPlan(cluster, service, 'endpoint-slice-controller', await replanSlices(cluster, service));
  forgetSlices(cluster, item);
  return 'done';
}

export async function mirrorEndpoints(cluster: ControllerClient, item: string): Promise<Outcome> {
  const [namespace = '', name = ''] = item.split('/');
  const [service, source] = await Promise.all([services, endpoints].map((row) => cluster.get(row, namespace, name)));
  const slices = await readSlices(cluster, namespace, name, MIRRORING_ACCOUNT);
  if (service !== undefined && !hasSelector(service) && source !== undefined && isMirrorable(source))
    return applyPlan(
      cluster,
      source,
      'endpoint-slice-mirroring-controller',
      await cluster.meter.run(planMirroredSlices(source, slices)),
    );
  await writeAll(cluster, slices, (slice) => deleteSlice(cluster, slice), SLICE_WRITES);
  return 'done';
}

const sliceWork = (subject: string): WorkItem => controllerWork('endpointslice', `service:${subject}`);

/** A postponed item keeps its row in the outbox, and has yet to read the pods. */
const isPostponed = (cluster: ControllerClient, subject: string): boolean =>
  endpointsPace.postponed(cluster, subject) === true && endpointsPace.remaining(cluster, subject) > 0;

async function wakeSelectors(cluster: ControllerClient, item: string): Promise<void> {
  const subjects = item.split('\n').map(parseLabelSubject);
  const selecting = (await readSelecting(cluster, subjects[0]!.namespace)).filter(({ matchLabels }) =>
    subjects.some(({ labels }) => matchesLabelSelector({ matchLabels }, labels)),
  );
  await cluster.enqueue(
    selecting.flatMap(({ subject }) => [
      ...(isPostponed(cluster, subject) ? [] : [controllerWork('endpoints', subject)]),
      sliceWork(subject),
    ]),
  );
}

export const syncEndpointSlices: Handler = bySubject({
  service: syncServiceSlices,
  pods: wakeSelectors,
  node: (cluster, name) =>
    cluster.enqueueFor(pods, { term: `node:${name}` }, (pod) => (canBeEndpoint(pod) ? [podsWork([pod])] : [])),
  zones: (cluster) =>
    cluster.enqueueFor(services, {}, (service) => (hasAutoTopology(service) ? [sliceWork(inNamespace(service))] : [])),
});
