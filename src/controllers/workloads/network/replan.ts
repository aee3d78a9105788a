/** Plans a Service's EndpointSlices from storage: a large one only as far as it has changed. */

import { inNamespace } from '../../../apiserver/resources/change.ts';
import { SLICE_ACCOUNT } from '../../../apiserver/resources/workload-triggers/network.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { compareText } from '../../../util/go-strings.ts';
import { type ControllerClient, core, queryOf } from '../../runtime/client.ts';
import { keptState } from '../../runtime/kept-state.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import type { Difference, Summaries } from '../../runtime/view-snapshot.ts';
import { readSummaries, ViewCursor } from '../../runtime/views.ts';
import { hasAutoTopology } from './hints.ts';
import { familiesOf, type StoredMember, withPorts } from './members.ts';
import {
  allMembers,
  membersView,
  type Place,
  placesView,
  readCapacity,
  readSlices,
  readZones,
  slicesView,
} from './observe.ts';
import type { SlicePlan } from './packing.ts';
import { MAX_PER_SLICE, planServiceSlices, type Settled } from './service-slices.ts';
import { SliceIndex } from './slice-index.ts';

const [pods, nodes] = [core('pods'), core('nodes')];
/** To find a member and its node by name. */
const LOOKUP_STEPS = 100;
/** To pass over a member. */
const SKIP_STEPS = 10;

class ServiceState {
  readonly members = new ViewCursor<StoredMember>();
  readonly slices = new ViewCursor<KubeObject>();
  readonly places = new ViewCursor<Place>();
  readonly index = new SliceIndex();

  get bytes(): number {
    return this.index.bytes;
  }
}

const stateId = (subject: string): string => `slices of ${subject}`;

/** A state keeps its views' summaries alive, so one that is no longer updated has to go. */
export function forgetSlices(cluster: ControllerClient, subject: string): void {
  cluster.connection.run.views.takeState(stateId(subject), '');
}

/** Nodes rarely come, go or change their zone, so an index by node would not be worth its memory. */
function* followNodes({ members, index }: ServiceState, differences: readonly Difference<Place>[]): Sliced<void> {
  const moved = differences.filter(({ before, after }) => before?.zone !== after?.zone);
  if (moved.length === 0) return;
  const names = new Set(moved.map(({ before, after }) => (after ?? before)!.name));
  yield SKIP_STEPS * members.summaries.size;
  for (const { nodeName = '', targetRef } of members.summaries.values())
    if (names.has(nodeName)) index.unsettle(targetRef.name);
}

function* planScope(service: KubeObject, state: ServiceState): Sliced<SlicePlan> {
  const { index } = state;
  const scope = yield* index.scope();
  yield LOOKUP_STEPS * scope.pods.length;
  const podKeys = queryOf(pods, { namespace: service.metadata.namespace! }).prefix;
  const nodeKeys = queryOf(nodes, {}).prefix;
  const stored = scope.pods.flatMap((name) => state.members.summaries.get(podKeys + name) ?? []);
  const zones = new Map<string, string>();
  for (const name of new Set(stored.map(({ nodeName = '' }) => nodeName))) {
    const place = state.places.summaries.get(nodeKeys + name);
    if (place !== undefined) zones.set(name, place.zone);
  }
  const slices = [...scope.slices].sort((a, b) => compareText(a.metadata.name!, b.metadata.name!));
  const isSettled = (slice: KubeObject | undefined): boolean => slice !== undefined && !scope.slices.has(slice);
  const settled: Settled = {
    addressTypes: index.typesOutside(scope),
    lists: (addressType, pod) => isSettled(index.holderOf(addressType, pod)),
    all: () => [...state.slices.summaries.values()].filter(isSettled),
  };
  const members = yield* withPorts(service, stored);
  const plan = yield* planServiceSlices({ service, members, slices, zones, capacity: new Map(), settled });
  const families = familiesOf(service);
  // A pod whose node is missing is reported by each plan.
  const pending = stored.filter((member) => !zones.has(member.nodeName ?? '') || !index.lists(member, families));
  index.settle(
    scope,
    plan.kept,
    pending.map(({ targetRef }) => targetRef.name),
  );
  return plan;
}

async function planChanges(
  cluster: ControllerClient,
  service: KubeObject,
  members: Summaries<StoredMember>,
): Promise<SlicePlan> {
  const { namespace = '', name = '', uid, resourceVersion } = service.metadata;
  const places = await readSummaries(cluster, placesView);
  const slices = await readSummaries(cluster, slicesView(namespace, name, SLICE_ACCOUNT));
  let plan: SlicePlan | undefined;
  await keptState(cluster, {
    id: stateId(inNamespace(service)),
    version: `${uid} ${resourceVersion}`,
    create: () => new ServiceState(),
    async update(state) {
      await cluster.meter.run(followNodes(state, await state.places.moveTo(cluster, places)));
      for (const { before, after } of await state.members.moveTo(cluster, members))
        state.index.unsettle((after ?? before)!.targetRef.name);
      await cluster.meter.run(state.index.follow(await state.slices.moveTo(cluster, slices)));
      plan = await cluster.meter.run(planScope(service, state));
    },
  });
  return plan!;
}

/** Automatic hints depend on all endpoints, and a Service that fits into one slice has nothing to skip. */
export async function replanSlices(cluster: ControllerClient, service: KubeObject): Promise<SlicePlan> {
  const stored = await readSummaries(cluster, membersView(service));
  const isAuto = hasAutoTopology(service);
  if (stored.size > MAX_PER_SLICE && !isAuto) return planChanges(cluster, service, stored);
  forgetSlices(cluster, inNamespace(service));
  const members = await allMembers(cluster, service, stored);
  const zones = await readZones(cluster, members);
  const capacity = isAuto ? await readCapacity(cluster) : new Map();
  const slices = await readSlices(cluster, service.metadata.namespace!, service.metadata.name!, SLICE_ACCOUNT);
  return cluster.meter.run(planServiceSlices({ service, members, slices, zones, capacity }));
}
