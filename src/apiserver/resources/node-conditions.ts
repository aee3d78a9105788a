/** The NoSchedule taints and the labels that follow from the rest of a node. */
import { at, objects, text } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import { taintsOf } from './controlled.ts';

export const NOT_READY = 'node.kubernetes.io/not-ready';
export const UNREACHABLE = 'node.kubernetes.io/unreachable';
const UNSCHEDULABLE = 'node.kubernetes.io/unschedulable';

const TAINT_OF: ReadonlyMap<string, string> = new Map([
  ['Ready=False', NOT_READY],
  ['Ready=Unknown', UNREACHABLE],
  ['MemoryPressure=True', 'node.kubernetes.io/memory-pressure'],
  ['DiskPressure=True', 'node.kubernetes.io/disk-pressure'],
  ['NetworkUnavailable=True', 'node.kubernetes.io/network-unavailable'],
  ['PIDPressure=True', 'node.kubernetes.io/pid-pressure'],
]);
const MANAGED: ReadonlySet<string> = new Set([...TAINT_OF.values(), UNSCHEDULABLE]);

/** All taints that the node should have; undefined if it has them. */
export function withConditionTaints(node: KubeObject, timeAdded: string): JsonObject[] | undefined {
  const conditions = objects(at(node, 'status', 'conditions'));
  const wanted = new Set(conditions.flatMap(({ type, status }) => TAINT_OF.get(`${type}=${status}`) ?? []));
  if (at(node, 'spec', 'unschedulable') === true) wanted.add(UNSCHEDULABLE);
  const before = taintsOf(node);
  const kept = before.filter(
    ({ key, effect }) => effect !== 'NoSchedule' || !MANAGED.has(text(key)) || wanted.delete(text(key)),
  );
  if (kept.length === before.length && wanted.size === 0) return undefined;
  return [...kept, ...[...wanted].map((key) => ({ key, effect: 'NoSchedule', timeAdded }))];
}

/** The beta labels that are missing or differ from the stable ones. */
export function betaLabelsDue({ metadata: { labels = {} } }: KubeObject): Record<string, string> {
  const pairs = ['kubernetes.io/os', 'kubernetes.io/arch'].map((key) => [`beta.${key}`, labels[key]] as const);
  return Object.fromEntries(
    pairs.flatMap(([key, value]) => (value === undefined || labels[key] === value ? [] : [[key, value]])),
  );
}
