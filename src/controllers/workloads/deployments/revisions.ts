/** The ReplicaSets of a Deployment: which one has its template, and the annotations that number them. */

import { isDeleting } from '../../../apiserver/resources/controlled.ts';
import { at, int, mapOf } from '../../../machinery/api/fields.ts';
import {
  deepEqual,
  isObject,
  type JsonObject,
  type JsonValue,
  type KubeObject,
} from '../../../machinery/api/object.ts';
import { compareQuantities } from '../../../machinery/api/quantity.ts';
import { compareText } from '../../../util/go-strings.ts';
import { controllerReference, selectorOf } from '../adoption.ts';
import { templateHash } from '../template-hash.ts';

export const REVISION = 'deployment.kubernetes.io/revision';
export const DESIRED_REPLICAS = 'deployment.kubernetes.io/desired-replicas';
export const MAX_REPLICAS = 'deployment.kubernetes.io/max-replicas';
export const ROLLBACK_TO = 'deprecated.deployment.rollback.to';
const HISTORY = 'deployment.kubernetes.io/revision-history';
const HASH_LABEL = 'pod-template-hash';
const NOT_COPIED: ReadonlySet<string> = new Set([
  'kubectl.kubernetes.io/last-applied-configuration',
  REVISION,
  HISTORY,
  DESIRED_REPLICAS,
  MAX_REPLICAS,
  ROLLBACK_TO,
]);
const QUANTITY_PATH =
  / (resources (limits|requests) \S+|spec overhead \S+|emptyDir sizeLimit|resourceFieldRef divisor)$/;
const MAX_HISTORY_LENGTH = 2000;
const MAX_NAME_LENGTH = 253;

export type Annotations = Readonly<Record<string, string>>;

/** A ReplicaSet without its template. */
export interface SetSummary {
  name: string;
  uid: string;
  resourceVersion: string;
  created: number;
  hasTemplate: boolean;
  isDeleting: boolean;
  /** Whether its status describes its spec. */
  isObserved: boolean;
  /** Of a set with another template, only those that describe the rollout. */
  annotations: Annotations;
  replicas: number;
  minReadySeconds: number;
  status: JsonObject;
}

/** `old` is sorted by age, oldest first. */
export interface Sets {
  current: SetSummary | undefined;
  old: readonly SetSummary[];
}

export const allOf = ({ current, old }: Sets): SetSummary[] => (current ? [...old, current] : [...old]);

const filtered = (annotations: Annotations = {}, test: (key: string) => boolean): Annotations =>
  Object.fromEntries(Object.entries(annotations).filter(([key]) => test(key)));

/** The annotations that a Deployment and its current ReplicaSet share. */
export const copiedAnnotations = ({ metadata }: KubeObject): Annotations =>
  filtered(metadata.annotations, (key) => !NOT_COPIED.has(key));

export const ownAnnotations = ({ metadata }: KubeObject): Annotations =>
  filtered(metadata.annotations, (key) => NOT_COPIED.has(key));

export function templateWithoutHash(workload: KubeObject): JsonObject {
  const template = mapOf(at(workload, 'spec', 'template'));
  const { [HASH_LABEL]: _, ...labels } = mapOf(at(template, 'metadata', 'labels'));
  return { ...template, metadata: { ...mapOf(template.metadata), labels } };
}

/** Equality of templates, in which `1Gi` and `1073741824` are the same quantity. */
function isEquivalent(a: JsonValue | undefined, b: JsonValue | undefined, path = ''): boolean {
  if (deepEqual(a, b)) return true;
  if (Array.isArray(a) && Array.isArray(b))
    return a.length === b.length && a.every((item, i) => isEquivalent(item, b[i], path));
  if (isObject(a) && isObject(b))
    return Object.keys({ ...a, ...b }).every((key) => isEquivalent(at(a, key), at(b, key), `${path} ${key}`));
  return typeof a === 'string' && typeof b === 'string' && QUANTITY_PATH.test(path) && compareQuantities(a, b) === 0;
}

export function summarize(deployment: KubeObject, set: KubeObject): SetSummary {
  const { name = '', uid = '', resourceVersion = '', creationTimestamp, generation, annotations = {} } = set.metadata;
  const hasTemplate = isEquivalent(templateWithoutHash(deployment), templateWithoutHash(set));
  return {
    name,
    uid,
    resourceVersion,
    created: Date.parse(creationTimestamp ?? '') || Infinity,
    hasTemplate,
    isDeleting: isDeleting(set),
    isObserved: int(at(set, 'status', 'observedGeneration')) >= int(generation),
    annotations: hasTemplate ? annotations : ownAnnotations(set),
    replicas: int(at(set, 'spec', 'replicas')),
    minReadySeconds: int(at(set, 'spec', 'minReadySeconds')),
    status: mapOf(set.status),
  };
}

/** Undefined for an annotation that is missing or no whole number. */
export const numberIn = (annotations: Annotations | undefined, key: string): number | undefined =>
  /^\d{1,15}$/.test(annotations?.[key] ?? '') ? Number(annotations![key]) : undefined;

/** As {@link numberIn}. Revisions have 64 bits. */
export const revisionIn = (annotations: Annotations | undefined, key: string): bigint | undefined =>
  /^\d{1,19}$/.test(annotations?.[key] ?? '') ? BigInt(annotations![key]!) : undefined;

export const revisionOf = (set: SetSummary): bigint => revisionIn(set.annotations, REVISION) ?? 0n;

export const highestRevision = (sets: readonly SetSummary[]): bigint =>
  sets.map(revisionOf).sort((a, b) => Number(b - a))[0] ?? 0n;

export const byAge = (a: SetSummary, b: SetSummary): number => a.created - b.created || compareText(a.name, b.name);

/** Of several sets with the Deployment's template, the oldest is the current one. */
export function classify(sets: readonly SetSummary[]): Sets {
  const sorted = sets.toSorted(byAge);
  const current = sorted.find((set) => set.hasTemplate);
  return { current, old: sorted.filter((set) => set !== current) };
}

function appendToHistory(history: string | undefined, revision: string): string {
  const revisions = [...(history ? history.split(',') : []), revision];
  let length = revisions.join(',').length;
  return revisions
    .filter((entry) => {
      const fits = length <= MAX_HISTORY_LENGTH;
      length -= entry.length + 1;
      return fits;
    })
    .join(',');
}

/** The annotations of the current set. One that is current again after a rollback gets the next revision. */
export function currentAnnotations(
  deployment: KubeObject,
  before: Annotations,
  old: readonly SetSummary[],
): Annotations {
  const next = highestRevision(old) + 1n;
  const annotations = { ...before, ...copiedAnnotations(deployment) };
  const revision = before[REVISION];
  if (!revision) return { ...annotations, [REVISION]: String(next) };
  if ((revisionIn(before, REVISION) ?? next) >= next) return annotations;
  return { ...annotations, [REVISION]: String(next), [HISTORY]: appendToHistory(before[HISTORY], revision) };
}

export const collisionsOf = (deployment: KubeObject): number => int(at(deployment, 'status', 'collisionCount'));

export function newReplicaSet(deployment: KubeObject, replicas: number, annotations: Annotations): KubeObject {
  const template = mapOf(at(deployment, 'spec', 'template'));
  const hash = templateHash(template, collisionsOf(deployment));
  const labels = { ...(at(template, 'metadata', 'labels') as Annotations | undefined), [HASH_LABEL]: hash };
  const selector = selectorOf(deployment);
  // A name may not have a dash after a dot.
  const prefix = deployment.metadata.name!.slice(0, MAX_NAME_LENGTH - hash.length - 1).replace(/\.$/, '');
  return {
    apiVersion: 'apps/v1',
    kind: 'ReplicaSet',
    metadata: { name: `${prefix}-${hash}`, labels, annotations, ownerReferences: [controllerReference(deployment)] },
    spec: {
      replicas,
      minReadySeconds: at(deployment, 'spec', 'minReadySeconds'),
      selector: { ...selector, matchLabels: { ...mapOf(selector.matchLabels), [HASH_LABEL]: hash } },
      template: { ...template, metadata: { ...mapOf(template.metadata), labels } },
    },
  };
}

/** The oldest revisions beyond the history limit, as far as they have no pods. */
export function expiredSets(deployment: KubeObject, old: readonly SetSummary[]): SetSummary[] {
  const live = old.filter((set) => !set.isDeleting).sort((a, b) => Number(revisionOf(a) - revisionOf(b)));
  return live
    .slice(0, Math.max(0, live.length - int(at(deployment, 'spec', 'revisionHistoryLimit'))))
    .filter((set) => set.replicas === 0 && int(set.status.replicas) === 0 && set.isObserved);
}
