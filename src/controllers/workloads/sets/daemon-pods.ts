/** The pods of a DaemonSet, and the nodes that they belong on. */

import { nameOf } from '../../../apiserver/resources/change.ts';
import type { Features } from '../../../machinery/api/features.ts';
import { at, mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { selectsNode, untoleratedTaints } from '../placement.ts';
import { podFromTemplate } from '../pods.ts';
import { REVISION_LABEL, revisionLabelOf, templateOf } from './revisions.ts';

const GENERATION_ANNOTATION = 'deprecated.daemonset.template.generation';
const GENERATION_LABEL = 'pod-template-generation';
const REQUIRED = 'requiredDuringSchedulingIgnoredDuringExecution';

const tolerating = (taint: string, effect: string): JsonObject => ({
  key: `node.kubernetes.io/${taint}`,
  operator: 'Exists',
  effect,
});

const TOLERATIONS = [
  ...['not-ready', 'unreachable'].map((taint) => tolerating(taint, 'NoExecute')),
  ...['disk-pressure', 'memory-pressure', 'pid-pressure', 'unschedulable'].map((one) => tolerating(one, 'NoSchedule')),
];

/** The template's spec with the tolerations of every daemon. They replace the same ones with a time limit. */
export function daemonSpec(set: KubeObject): JsonObject {
  const spec = mapOf(templateOf(set).spec);
  const defaults = spec.hostNetwork ? [...TOLERATIONS, tolerating('network-unavailable', 'NoSchedule')] : TOLERATIONS;
  const isSame = (a: JsonObject, b: JsonObject): boolean =>
    a.key === b.key && a.operator === b.operator && a.effect === b.effect;
  const own = objects(spec.tolerations).map((one) => defaults.find((other) => isSame(one, other)) ?? one);
  return { ...spec, tolerations: [...own, ...defaults.filter((one) => !own.includes(one))] };
}

/** `keep`: the node gets no new pod, but one that is there may stay. */
export type Fit = 'run' | 'keep' | 'leave';

export function fitOf(spec: JsonObject, node: KubeObject, features: Features | undefined): Fit {
  const isRepelled = (effect: string): boolean => untoleratedTaints(spec, node, [effect], features).length > 0;
  const isNamed = text(spec.nodeName) === '' || spec.nodeName === nameOf(node);
  if (!isNamed || !selectsNode(spec, node) || isRepelled('NoExecute')) return 'leave';
  return isRepelled('NoSchedule') ? 'keep' : 'run';
}

const generationOf = (set: KubeObject): string | undefined => set.metadata.annotations?.[GENERATION_ANNOTATION];

export const isUpdated = (set: KubeObject, hash: string, pod: KubeObject): boolean =>
  revisionLabelOf(pod) === hash ||
  (generationOf(set) !== undefined && pod.metadata.labels?.[GENERATION_LABEL] === generationOf(set));

/** The scheduler binds it, so that resources and preemption apply. */
export function newDaemonPod(set: KubeObject, hash: string, node: string): KubeObject {
  const { metadata, ...pod } = podFromTemplate(set);
  const spec = daemonSpec(set);
  const generation = generationOf(set);
  const labels = { ...metadata.labels, [REVISION_LABEL]: hash, ...(generation && { [GENERATION_LABEL]: generation }) };
  const nodeSelectorTerms = [{ matchFields: [{ key: 'metadata.name', operator: 'In', values: [node] }] }];
  const nodeAffinity = { ...mapOf(at(spec, 'affinity', 'nodeAffinity')), [REQUIRED]: { nodeSelectorTerms } };
  return {
    ...pod,
    metadata: { ...metadata, labels },
    spec: { ...spec, affinity: { ...mapOf(spec.affinity), nodeAffinity } },
  };
}
