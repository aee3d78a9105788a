/** Decides the Endpoints object of a Service. */
import { at, objects, size, text } from '../../../../src/api/fields.ts';
import { deepEqual, type JsonObject, type KubeObject } from '../../../../src/api/object.ts';
import { familyOf } from '../../../../src/registry/services/ranges.ts';
import { ENDPOINTS_ACCOUNT, ENDPOINTS_MANAGED_BY } from '../../../../src/resources/workload-triggers/network.ts';
import {
  familiesOf,
  inheritedLabels,
  type Member,
  type Port,
  portKey,
  portOf,
  publishesUnready,
  triggerTime,
  withTriggerTime,
} from './members.ts';

const MAX_ADDRESSES = 1_000;
const OVER_CAPACITY = 'endpoints.kubernetes.io/over-capacity';

export type Subset = { addresses: JsonObject[]; notReadyAddresses: JsonObject[]; ports: Port[] };

const uidOf = (address: JsonObject): string => text(at(address, 'targetRef', 'uid'));
const sorted = <T>(map: ReadonlyMap<string, T>): [string, T][] => [...map].sort(([a], [b]) => (a < b ? -1 : 1));

/** The canonical form: ports with the same addresses share a subset. An address listed both ways is not ready. */
export function repack(subsets: readonly JsonObject[]): Subset[] {
  const byPort = new Map<string, { ports: Port[]; entries: Map<string, { address: JsonObject; ready: boolean }> }>();
  for (const subset of subsets) {
    const ports = objects(subset.ports).map(portOf);
    for (const port of ports.length > 0 ? ports : [undefined]) {
      const key = port ? portKey(port) : '';
      const group = byPort.get(key) ?? { ports: port ? [port] : [], entries: new Map() };
      byPort.set(key, group);
      for (const ready of [true, false])
        for (const address of objects(ready ? subset.addresses : subset.notReadyAddresses)) {
          const id = `${text(address.ip)} ${uidOf(address)}`;
          if (group.entries.get(id)?.ready !== false) group.entries.set(id, { address, ready });
        }
    }
  }
  const packed = new Map<string, Subset>();
  for (const [, group] of sorted(byPort)) {
    const entries = sorted(group.entries);
    const key = entries.map(([id, { ready }]) => `${id} ${ready}`).join();
    const those = (ready: boolean): JsonObject[] =>
      entries.filter(([, entry]) => entry.ready === ready).map(([, { address }]) => address);
    const subset = packed.get(key) ?? { addresses: those(true), notReadyAddresses: those(false), ports: [] };
    subset.ports.push(...group.ports);
    packed.set(key, subset);
  }
  return [...packed.values()];
}

const total = (subsets: readonly Subset[], field: keyof Subset): number =>
  subsets.reduce((sum, subset) => sum + subset[field].length, 0);

/** Drops unready addresses first, and shrinks each subset in proportion. */
function truncate(subsets: readonly Subset[]): Subset[] {
  const ready = total(subsets, 'addresses');
  const field = ready > MAX_ADDRESSES ? 'addresses' : 'notReadyAddresses';
  const room = ready > MAX_ADDRESSES ? MAX_ADDRESSES : MAX_ADDRESSES - ready;
  const share = room / total(subsets, field);
  let left = room;
  return subsets
    .map((subset) => {
      const kept = subset[field].slice(0, Math.min(left, Math.ceil(subset[field].length * share)));
      left -= kept.length;
      return { ...subset, notReadyAddresses: [], [field]: kept };
    })
    .filter(({ addresses, notReadyAddresses }) => addresses.length + notReadyAddresses.length > 0);
}

function subsetsOf(service: KubeObject, members: readonly Member[]): Subset[] {
  const [family] = familiesOf(service);
  const publishesAll = publishesUnready(service);
  const hasPorts = size(at(service, 'spec', 'ports')) > 0;
  return repack(
    members.flatMap(({ addresses, ports, hostname, nodeName, targetRef, serving, terminating }) => {
      const ip = addresses.find((address) => familyOf(address) === family);
      if (ip === undefined || (terminating && !publishesAll) || (hasPorts && ports.length === 0)) return [];
      const field = serving || publishesAll ? 'addresses' : 'notReadyAddresses';
      return [{ [field]: [{ ip, hostname, nodeName, targetRef }], ports }];
    }),
  );
}

/** Undefined if the current object is right. */
export function nextEndpoints(
  service: KubeObject,
  members: readonly Member[],
  current: KubeObject | undefined,
): KubeObject | undefined {
  const all = subsetsOf(service, members);
  const isOver = total(all, 'addresses') + total(all, 'notReadyAddresses') > MAX_ADDRESSES;
  const subsets = isOver ? truncate(all) : all;
  const labels = { ...inheritedLabels(service), [ENDPOINTS_MANAGED_BY]: ENDPOINTS_ACCOUNT };
  const before = repack(objects(current?.subsets));
  const shown = new Map(
    before.flatMap(({ addresses, notReadyAddresses }) => [
      ...addresses.map((address) => [uidOf(address), true] as const),
      ...notReadyAddresses.map((address) => [uidOf(address), false] as const),
    ]),
  );
  const live = members.filter(({ terminating }) => !terminating);
  const { [OVER_CAPACITY]: mark, ...others } = withTriggerTime(current, triggerTime(service, live, current && shown));
  if (deepEqual(current?.metadata.labels, labels) && (mark !== undefined) === isOver && deepEqual(before, subsets))
    return undefined;
  const { namespace = '', name = '' } = service.metadata;
  const annotations = isOver ? { ...others, [OVER_CAPACITY]: 'truncated' } : others;
  const metadata = { ...current?.metadata, namespace, name, labels, annotations };
  return { apiVersion: 'v1', kind: 'Endpoints', metadata, subsets };
}
