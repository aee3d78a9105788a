import { mapOf } from '../../../machinery/api/fields.ts';
import { deepEqual, type JsonValue } from '../../../machinery/api/object.ts';
import type { Attributes } from '../../context/context.ts';
import { refusal } from '../chain.ts';

/** Labels of Kubernetes that a kubelet may set. */
const KUBELET_LABELS: ReadonlySet<string> = new Set([
  'kubernetes.io/hostname',
  'topology.kubernetes.io/zone',
  'topology.kubernetes.io/region',
  'failure-domain.beta.kubernetes.io/zone',
  'failure-domain.beta.kubernetes.io/region',
  'beta.kubernetes.io/instance-type',
  'node.kubernetes.io/instance-type',
  'kubernetes.io/os',
  'kubernetes.io/arch',
  'beta.kubernetes.io/os',
  'beta.kubernetes.io/arch',
]);

const isWithin = (domain: string, ...parents: readonly string[]): boolean =>
  parents.some((parent) => domain === parent || domain.endsWith(`.${parent}`));

const domainOf = (key: string): string => key.slice(0, Math.max(0, key.indexOf('/')));

/** These labels and annotations steer the built-in controllers, for example by making a node simulated. */
const isReserved = (key: string): boolean => isWithin(domainOf(key), 'gunwale.dev');

/** Whether a label steers pods or controllers, and so is not for a node to set on itself. */
function isForbidden(label: string): boolean {
  const domain = domainOf(label);
  if (isReserved(label) || isWithin(domain, 'node-restriction.kubernetes.io')) return true;
  if (!isWithin(domain, 'kubernetes.io', 'k8s.io')) return false;
  return !KUBELET_LABELS.has(label) && !isWithin(domain, 'kubelet.kubernetes.io', 'node.kubernetes.io');
}

type Labels = Readonly<Record<string, string>>;

function changedKeys(labels: Labels = {}, before: Labels = {}): string[] {
  const keys = new Set([...Object.keys(labels), ...Object.keys(before)]);
  const differs = (key: string) =>
    Object.hasOwn(labels, key) !== Object.hasOwn(before, key) || labels[key] !== before[key];
  return [...keys].filter(differs).sort();
}

const isEmpty = (value: JsonValue | undefined) => value === undefined || (Array.isArray(value) && value.length === 0);
const same = (a: JsonValue | undefined, b: JsonValue | undefined) =>
  (isEmpty(a) && isEmpty(b)) || deepEqual(a ?? null, b ?? null);

/** A node writes its own Node only, and neither taints nor labels itself to attract pods. */
export function restrictNode(attributes: Attributes, node: string): void {
  const { name, object, old } = attributes;
  const own = JSON.stringify(node);
  const refuse = (why: string) => refusal(attributes, why);
  const asked = name === '' ? (object?.metadata.name ?? '') : name;
  if (asked !== node) throw refuse(`node ${own} is not allowed to modify node ${JSON.stringify(asked)}`);
  if (object === undefined) return;
  const { configSource, taints } = mapOf(object.spec);
  const bad = changedKeys(object.metadata.labels, old?.metadata.labels).filter(isForbidden);
  const reserved = changedKeys(object.metadata.annotations, old?.metadata.annotations).filter(isReserved);
  if (reserved.length > 0) throw refuse(`node ${own} is not allowed to modify annotations: ${reserved.join(', ')}`);
  if (old === undefined) {
    if (configSource !== undefined) {
      throw refuse(`node ${own} is not allowed to create pods with a non-nil configSource`);
    }
    if (bad.length > 0) throw refuse(`node ${own} is not allowed to set the following labels: ${bad.join(', ')}`);
    // Deleting the owner would delete the Node, which could then register again without its taints.
    if (object.metadata.ownerReferences?.length) throw refuse(`node ${own} is not allowed to set ownerReferences`);
    return;
  }
  const before = mapOf(old.spec);
  if (configSource !== undefined && !same(configSource, before.configSource)) {
    throw refuse(`node ${own} is not allowed to update configSource to a new non-nil configSource`);
  }
  if (!same(taints, before.taints)) throw refuse(`node ${own} is not allowed to modify taints`);
  if (!same(object.metadata.ownerReferences, old.metadata.ownerReferences)) {
    throw refuse(`node ${own} is not allowed to modify ownerReferences`);
  }
  if (bad.length > 0) throw refuse(`is not allowed to modify labels: ${bad.join(', ')}`);
}
