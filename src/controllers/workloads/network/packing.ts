/** Distributes endpoints over EndpointSlices, so that a change rewrites as few of them as possible. */

import { isDeleting } from '../../../apiserver/resources/controlled.ts';
import {
  SERVICE_NAME,
  SLICE_MANAGED_BY,
  sliceManager,
} from '../../../apiserver/resources/workload-triggers/network.ts';
import { list, mapOf, objects, size, text } from '../../../machinery/api/fields.ts';
import { deepEqual, type JsonObject, type KubeObject } from '../../../machinery/api/object.ts';
import { compareText } from '../../../util/go-strings.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import { controllerReference } from '../adoption.ts';
import { isSameList } from './equality.ts';
import { ADDRESS_STEPS, PORT_STEPS, type Port, portKey, portOf } from './members.ts';

/** Endpoints that can share a slice. A group without any gets one empty slice. */
export interface Group {
  addressType: string;
  ports: Port[];
  endpoints: JsonObject[];
}

export interface Wanted {
  owner: KubeObject;
  groups: Group[];
  maxPerSlice: number;
  labels: Record<string, string>;
  /** The annotations for a slice that is written. */
  annotations: (slice: KubeObject | undefined) => Record<string, string>;
  /** Whether other annotations are a reason to write. */
  enforcesAnnotations: boolean;
  /** The owner's further slices, which are known to be right. Called only if endpoints need room. */
  settled?: (() => readonly KubeObject[]) | undefined;
}

export interface SliceWrites {
  /** Those without a name are new. */
  put: KubeObject[];
  remove: KubeObject[];
  /** Those that have endpoints and stay as they are. */
  kept: KubeObject[];
}

export interface Notice {
  type: 'Normal' | 'Warning';
  reason: string;
  message: string;
}

export interface SlicePlan extends SliceWrites {
  /** Events about the owner. */
  notices: Notice[];
}

/** The labels by which a controller finds its slices. */
export const sliceLabels = (service: string, account: string): Record<string, string> => ({
  [SERVICE_NAME]: service,
  [SLICE_MANAGED_BY]: sliceManager(account),
});

interface Draft extends Omit<Group, 'endpoints'> {
  endpoints: readonly JsonObject[];
  slice: KubeObject | undefined;
  changed: boolean;
}

const groupKey = ({ addressType, ports }: Omit<Group, 'endpoints'>): string =>
  `${addressType} ${ports.map(portKey).sort().join()}`;

const groupKeyOf = (slice: KubeObject): string =>
  groupKey({ addressType: text(slice.addressType), ports: objects(slice.ports).map(portOf) });

const identityOf = ({ addresses, targetRef }: JsonObject): string =>
  `${list(addresses)[0]} ${text(mapOf(targetRef).name)}`;

const fullestFirst = (a: Draft, b: Draft): number =>
  b.endpoints.length - a.endpoints.length || compareText(a.slice!.metadata.name!, b.slice!.metadata.name!);

/** To pass over a settled slice. */
const SKIP_STEPS = 100;

/** Endpoints stay where they are. New ones go to slices that change anyway, then to one that has room for all. */
function* pack(group: Group, slices: readonly KubeObject[], wanted: Wanted, metadataSteps: number): Sliced<Draft[]> {
  yield ADDRESS_STEPS * group.endpoints.length + PORT_STEPS * group.ports.length;
  const { maxPerSlice, labels, annotations, enforcesAnnotations, settled } = wanted;
  const unplaced = new Map<string, JsonObject>();
  for (const endpoint of group.endpoints) unplaced.set(identityOf(endpoint), endpoint);
  const take = (endpoint: JsonObject): JsonObject | undefined => {
    const identity = identityOf(endpoint);
    const next = unplaced.get(identity);
    unplaced.delete(identity);
    return next;
  };
  const drafts: Draft[] = [];
  for (const slice of slices) {
    yield metadataSteps + ADDRESS_STEPS * size(slice.endpoints);
    const endpoints = objects(slice.endpoints)
      .map(take)
      .filter((endpoint) => endpoint !== undefined);
    const isSame =
      isSameList(endpoints, objects(slice.endpoints)) &&
      deepEqual(slice.metadata.labels, labels) &&
      (!enforcesAnnotations || deepEqual(slice.metadata.annotations ?? {}, annotations(slice)));
    drafts.push({ ...group, slice, endpoints, changed: !isSame });
  }
  if (group.endpoints.length === 0) return [drafts[0] ?? { ...group, slice: undefined, changed: true }];
  const rest = [...unplaced.values()];
  const fill = (draft: Draft): void => {
    draft.endpoints = [...draft.endpoints, ...rest.splice(0, Math.max(0, maxPerSlice - draft.endpoints.length))];
    draft.changed = true;
  };
  for (const draft of drafts.sort(fullestFirst)) if (draft.changed) fill(draft);
  if (rest.length > 0 && settled !== undefined) {
    const [others, key] = [settled(), groupKey(group)];
    yield SKIP_STEPS * others.length;
    for (const slice of others)
      if (size(slice.endpoints) < maxPerSlice && groupKeyOf(slice) === key)
        drafts.push({ ...group, slice, endpoints: slice.endpoints as JsonObject[], changed: false });
    drafts.sort(fullestFirst);
  }
  while (rest.length > 0) {
    yield drafts.length;
    const roomy = drafts.find(({ endpoints }) => endpoints.length + rest.length <= maxPerSlice);
    const draft = roomy ?? { ...group, slice: undefined, endpoints: [], changed: true };
    if (roomy === undefined) drafts.push(draft);
    fill(draft);
  }
  return drafts.filter(({ endpoints }) => endpoints.length > 0);
}

function sliceOf({ slice, addressType, ports, endpoints }: Draft, { owner, labels, annotations }: Wanted): KubeObject {
  const { namespace = '', name } = owner.metadata;
  const base = slice?.metadata ?? {
    namespace,
    generateName: `${name}-`,
    ownerReferences: [controllerReference(owner)],
  };
  const metadata = { ...base, labels, annotations: annotations(slice) };
  return {
    apiVersion: 'discovery.k8s.io/v1',
    kind: 'EndpointSlice',
    metadata,
    addressType,
    endpoints: [...endpoints],
    ports,
  };
}

/** A slice that is no longer needed is reused for a new one. Those of an earlier owner of this name are removed. */
export function* planSlices(existing: readonly KubeObject[], wanted: Wanted): Sliced<SliceWrites> {
  const { owner, groups } = wanted;
  const live = existing.filter((slice) => !isDeleting(slice));
  const owned = live.filter(({ metadata }) => metadata.ownerReferences?.some(({ uid }) => uid === owner.metadata.uid));
  const byGroup = Map.groupBy(owned, groupKeyOf);
  const metadataSteps = 50 * (size(wanted.labels) + size(wanted.annotations(undefined)));
  const drafts: Draft[] = [];
  for (const group of groups)
    drafts.push(...(yield* pack(group, byGroup.get(groupKey(group)) ?? [], wanted, metadataSteps)));
  const used = new Set(drafts.map(({ slice }) => slice));
  const spare = Map.groupBy(owned.filter((slice) => !used.has(slice)).reverse(), ({ addressType }) => addressType);
  for (const draft of drafts) {
    draft.slice ??= spare.get(draft.addressType)?.pop();
    used.add(draft.slice);
  }
  // The garbage collector is deleting or orphaning the slices of an owner that is being deleted.
  const isEnding = isDeleting(owner);
  return {
    put: drafts.filter(({ changed, slice }) => changed && (slice || !isEnding)).map((draft) => sliceOf(draft, wanted)),
    remove: (isEnding ? owned : live).filter((slice) => !used.has(slice)),
    kept: drafts.filter(({ changed, endpoints }) => !changed && endpoints.length > 0).map(({ slice }) => slice!),
  };
}
