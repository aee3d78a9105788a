/** The ControllerRevisions of a StatefulSet or DaemonSet, in the form that upstream's controllers and kubectl compare. */
import { at, int, mapOf } from '../../../machinery/api/fields.ts';
import { deepEqual, inKeyOrder, type JsonObject, type KubeObject } from '../../../machinery/api/object.ts';
import { stringifyJson } from '../../../machinery/codec/json/json.ts';
import { compareText } from '../../../util/go-strings.ts';
import { controllerReference } from '../adoption.ts';
import { safeEncode, templateHash } from '../template-hash.ts';

/** On a DaemonSet's pods and revisions, the hash. On a StatefulSet's pods, the revision's name. */
export const REVISION_LABEL = 'controller-revision-hash';
const MAX_NAME_PREFIX = 223;

/** A ControllerRevision without its data. */
export interface Revision {
  metadata: KubeObject['metadata'];
  number: number;
  /** Whether it holds the set's present template. */
  matches: boolean;
}

export const revisionLabelOf = ({ metadata }: Pick<KubeObject, 'metadata'>): string | undefined =>
  metadata.labels?.[REVISION_LABEL];

export const templateOf = (set: KubeObject): JsonObject => mapOf(at(set, 'spec', 'template'));

/** Releases before 1.34 wrote `creationTimestamp: null`. */
export function templateIn(revision: KubeObject): JsonObject {
  const { $patch: _, metadata, ...template } = mapOf(at(revision, 'data', 'spec', 'template'));
  const { creationTimestamp, ...rest } = mapOf(metadata);
  return { ...template, metadata: { ...rest, creationTimestamp: creationTimestamp ?? undefined } };
}

export function summarizeRevision(set: KubeObject, revision: KubeObject): Revision {
  const { name, namespace, uid, resourceVersion, creationTimestamp, labels } = revision.metadata;
  return {
    metadata: { name, namespace, uid, resourceVersion, creationTimestamp, labels } as KubeObject['metadata'],
    number: int(revision.revision),
    matches: deepEqual(templateIn(revision), templateOf(set)),
  };
}

export const oldestFirst = (a: Revision, b: Revision): number =>
  a.number - b.number ||
  compareText(a.metadata.creationTimestamp ?? '', b.metadata.creationTimestamp ?? '') ||
  compareText(a.metadata.name!, b.metadata.name!);

/** FNV-1, which gives a StatefulSet's revisions the names that they have upstream. */
function dataHash(data: JsonObject, collisionCount: number): string {
  const bytes = new TextEncoder().encode(`${stringifyJson(data)}${collisionCount}`);
  return safeEncode(bytes.reduce((hash, byte) => Math.imul(hash, 0x01000193) ^ byte, 0x811c9dc5) >>> 0);
}

/** Upstream compares `data` as bytes, which it gets from Go maps: every key is in order. */
export function newRevision(set: KubeObject, number: number, collisionCount: number): KubeObject {
  const template = templateOf(set);
  const data = inKeyOrder({ spec: { template: { ...template, $patch: 'replace' } } });
  const [label, hash] =
    set.kind === 'StatefulSet'
      ? ['controller.kubernetes.io/hash', dataHash(data, collisionCount)]
      : [REVISION_LABEL, templateHash(template, collisionCount)];
  const { name = '', annotations } = set.metadata;
  const metadata = {
    name: `${name.slice(0, MAX_NAME_PREFIX)}-${hash}`,
    labels: { ...(at(template, 'metadata', 'labels') as Record<string, string>), [label]: hash },
    ...(annotations && { annotations }),
    ownerReferences: [controllerReference(set)],
  };
  return { apiVersion: 'apps/v1', kind: 'ControllerRevision', metadata, data, revision: number };
}
