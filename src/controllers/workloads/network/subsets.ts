/**
 * Decides the Endpoints object of a Service.
 *
 * Subsets and ports are sorted by port name. Upstream sorts them by a hash.
 */

import { familyOf } from '../../../apiserver/registry/services/ranges.ts';
import { ENDPOINTS_ACCOUNT, ENDPOINTS_MANAGED_BY } from '../../../apiserver/resources/workload-triggers/network.ts';
import { at, mapOf, objects, size, text } from '../../../machinery/api/fields.ts';
import { deepEqual, type JsonObject, type KubeObject } from '../../../machinery/api/object.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import { isSameList } from './equality.ts';
import {
  ADDRESS_STEPS,
  familiesOf,
  groupByPorts,
  inheritedLabels,
  type Member,
  PORT_STEPS,
  type Port,
  portKey,
  portOf,
  publishesUnready,
  triggerTime,
  withTriggerTime,
} from './members.ts';

const MAX_ADDRESSES = 1_000;
const OVER_CAPACITY = 'endpoints.kubernetes.io/over-capacity';

/** Ports can split a user's subsets so that each repeats most addresses. No object is this large without that. */
export const MAX_REPACKED_BYTES = 8 << 20;
const ADDRESS_BYTES = 64;

const FIELDS = ['addresses', 'notReadyAddresses', 'ports'] as const;

export type Subset = { addresses: JsonObject[]; notReadyAddresses: JsonObject[]; ports: Port[] };

const uidOf = ({ targetRef }: JsonObject): string => text(mapOf(targetRef).uid);
/** Without a comparator, the sort needs no callbacks. */
const sorted = <T>(map: ReadonlyMap<string, T>): [string, T][] =>
  [...map.keys()].sort().map((key) => [key, map.get(key)!]);

/** Ports that are in the same subsets, with the indexes of those. */
function* portGroups(subsets: readonly JsonObject[]): Sliced<{ ports: Port[]; indexes: Set<number> }[]> {
  const byPort = new Map<string, { ports: Port[]; indexes: Set<number> }>();
  for (const [index, subset] of subsets.entries()) {
    yield PORT_STEPS * (1 + size(subset.ports));
    const ports = objects(subset.ports).map(portOf);
    for (const port of ports.length > 0 ? ports : [undefined]) {
      const key = port ? portKey(port) : '';
      if (!byPort.has(key)) byPort.set(key, { ports: port ? [port] : [], indexes: new Set() });
      byPort.get(key)!.indexes.add(index);
    }
  }
  const alike = Map.groupBy(sorted(byPort), ([, { indexes }]) => [...indexes].join());
  return [...alike.values()].map((all) => ({
    ports: all.flatMap(([, { ports }]) => ports),
    indexes: all[0]![1].indexes,
  }));
}

/**
 * The canonical form: ports with the same addresses share a subset. An address listed both ways is not ready. Undefined
 * if its addresses take more than `maxBytes`.
 */
export function* repack(subsets: readonly JsonObject[], maxBytes: number): Sliced<Subset[] | undefined> {
  const groups = yield* portGroups(subsets);
  const packed = new Map<string, Subset>();
  let bytes = 0;
  for (const { ports, indexes } of groups) {
    const byId = new Map<string, { address: JsonObject; ready: boolean }>();
    for (const index of indexes) {
      const { addresses, notReadyAddresses } = subsets[index]!;
      yield ADDRESS_STEPS * (size(addresses) + size(notReadyAddresses));
      for (const ready of [true, false])
        for (const address of objects(ready ? addresses : notReadyAddresses)) {
          const id = `${text(address.ip)} ${uidOf(address)}`;
          bytes += ADDRESS_BYTES + id.length;
          if (byId.get(id)?.ready !== false) byId.set(id, { address, ready });
        }
    }
    if (bytes > maxBytes) return undefined;
    const entries = sorted(byId);
    const key = groups.length > 1 ? entries.map(([id, { ready }]) => `${id} ${ready}`).join() : '';
    const those = (ready: boolean): JsonObject[] =>
      entries.filter(([, entry]) => entry.ready === ready).map(([, { address }]) => address);
    const subset = packed.get(key) ?? { addresses: those(true), notReadyAddresses: those(false), ports: [] };
    for (const port of ports) subset.ports.push(port);
    packed.set(key, subset);
  }
  for (const { ports } of packed.values()) ports.sort((a, b) => (portKey(a) < portKey(b) ? -1 : 1));
  return [...packed.values()];
}

const total = (subsets: readonly Subset[], field: keyof Subset): number =>
  subsets.reduce((sum, subset) => sum + subset[field].length, 0);

/** Those that are listed already come first, so that a further pod changes nothing. The order stays. */
function choose(addresses: readonly JsonObject[], count: number, shown: ReadonlyMap<string, boolean>): JsonObject[] {
  const isShown = addresses.map((address) => shown.has(uidOf(address)));
  let vacancies = count - isShown.filter(Boolean).length;
  return addresses.filter((_, i) => isShown[i] || vacancies-- > 0).slice(0, count);
}

/** Drops unready addresses first, and shrinks each subset in proportion. */
function truncate(subsets: readonly Subset[], shown: ReadonlyMap<string, boolean>): Subset[] {
  const ready = total(subsets, 'addresses');
  const field = ready > MAX_ADDRESSES ? 'addresses' : 'notReadyAddresses';
  const room = ready > MAX_ADDRESSES ? MAX_ADDRESSES : MAX_ADDRESSES - ready;
  const share = room / total(subsets, field);
  let left = room;
  return subsets
    .map((subset) => {
      const kept = choose(subset[field], Math.min(left, Math.ceil(subset[field].length * share)), shown);
      left -= kept.length;
      return { ...subset, notReadyAddresses: [], [field]: kept };
    })
    .filter(({ addresses, notReadyAddresses }) => addresses.length + notReadyAddresses.length > 0);
}

function* subsetsOf(service: KubeObject, members: readonly Member[]): Sliced<Subset[]> {
  const [family] = familiesOf(service);
  const publishesAll = publishesUnready(service);
  const hasPorts = size(at(service, 'spec', 'ports')) > 0;
  const subsetOf = (same: readonly Member[]): Subset => {
    const subset: Subset = { addresses: [], notReadyAddresses: [], ports: same[0]!.ports };
    for (const { addresses, hostname, nodeName, targetRef, serving, terminating } of same) {
      const ip = addresses.find((address) => familyOf(address) === family);
      if (ip === undefined || (terminating && !publishesAll)) continue;
      (serving || publishesAll ? subset.addresses : subset.notReadyAddresses).push({
        ip,
        hostname,
        nodeName,
        targetRef,
      });
    }
    return subset;
  };
  const isListed = ({ addresses, notReadyAddresses, ports }: Subset): boolean =>
    addresses.length + notReadyAddresses.length > 0 && (!hasPorts || ports.length > 0);
  const groups = yield* groupByPorts(members);
  return (yield* repack(groups.map(subsetOf).filter(isListed), Infinity))!;
}

const isSame = (a: readonly Subset[], b: readonly Subset[]): boolean =>
  a.length === b.length && a.every((subset, i) => FIELDS.every((field) => isSameList(subset[field], b[i]![field])));

/** Undefined if the current object is right. */
export function* nextEndpoints(
  service: KubeObject,
  members: readonly Member[],
  current: KubeObject | undefined,
): Sliced<KubeObject | undefined> {
  const all = yield* subsetsOf(service, members);
  const isOver = total(all, 'addresses') + total(all, 'notReadyAddresses') > MAX_ADDRESSES;
  const labels = { ...inheritedLabels(service), [ENDPOINTS_MANAGED_BY]: ENDPOINTS_ACCOUNT };
  const before = yield* repack(objects(current?.subsets), MAX_REPACKED_BYTES);
  const shown = new Map<string, boolean>();
  for (const { addresses, notReadyAddresses } of before ?? []) {
    for (const address of addresses) shown.set(uidOf(address), true);
    for (const address of notReadyAddresses) shown.set(uidOf(address), false);
  }
  const subsets = isOver ? truncate(all, shown) : all;
  const live = members.filter(({ terminating }) => !terminating);
  const { [OVER_CAPACITY]: mark, ...others } = withTriggerTime(current, triggerTime(service, live, current && shown));
  if (
    deepEqual(current?.metadata.labels, labels) &&
    (mark !== undefined) === isOver &&
    before !== undefined &&
    isSame(before, subsets)
  )
    return undefined;
  const { namespace = '', name = '' } = service.metadata;
  const annotations = isOver ? { ...others, [OVER_CAPACITY]: 'truncated' } : others;
  const metadata = { ...current?.metadata, namespace, name, labels, annotations };
  return { apiVersion: 'v1', kind: 'Endpoints', metadata, subsets };
}
