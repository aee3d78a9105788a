import { TEMPLATE_GENERATION } from '../api/annotations.ts';
import { ROUND_TRIP } from '../api/conversions/autoscaler.ts';
import type { JsonObject, KubeObject } from '../api/object.ts';
import type { Resource } from '../api/resource.ts';
import { notConvertible } from '../status/status.ts';

export type MetaVersion = 'v1' | 'v1beta1';

/** metav1.ListMeta. */
export interface ListMeta extends JsonObject {
  resourceVersion?: string;
  continue?: string;
  remainingItemCount?: number;
}

/** Annotations that only stand for fields of other versions: upstream's metadata alone has none of them. */
const CONVERTED: ReadonlyMap<string, readonly string[]> = new Map([
  ['DaemonSet', [TEMPLATE_GENERATION]],
  ['HorizontalPodAutoscaler', ROUND_TRIP],
]);

/** Whether the PartialObjectMetadata of a kind has its metadata unchanged. */
export const isMetadataAsStored = (kind: string): boolean => !CONVERTED.has(kind);

function metadataAlone({ kind, metadata }: KubeObject): KubeObject['metadata'] {
  const { annotations } = metadata;
  const converted = annotations === undefined ? undefined : CONVERTED.get(kind ?? '');
  if (converted === undefined) return metadata;
  const own = Object.entries(annotations!).filter(([key]) => !converted.includes(key));
  const { annotations: _, ...rest } = metadata;
  return own.length === 0 ? rest : { ...metadata, annotations: Object.fromEntries(own) };
}

/** The metadata of an object alone, shared with the object where it can be. */
export const toPartialObjectMetadata = (object: KubeObject, version: MetaVersion): JsonObject => ({
  kind: 'PartialObjectMetadata',
  apiVersion: `meta.k8s.io/${version}`,
  metadata: metadataAlone(object),
});

/** A list of metadata. `items` of an empty list is null, as upstream writes it. */
export const toPartialObjectMetadataList = (
  objects: readonly KubeObject[],
  version: MetaVersion,
  listMeta: ListMeta,
): JsonObject => ({
  kind: 'PartialObjectMetadataList',
  apiVersion: `meta.k8s.io/${version}`,
  metadata: listMeta,
  items: objects.length === 0 ? null : objects.map((object) => toPartialObjectMetadata(object, version)),
});

/** Go type that upstream names in refusals. */
function goType(resource: Resource, list: boolean): string {
  if (resource.custom !== undefined) return list ? '*unstructured.UnstructuredList' : '*unstructured.Unstructured';
  const group = resource.group === 'events.k8s.io' ? '' : resource.group;
  const [name = ''] = group.split('.');
  return `*${name === '' ? 'core' : name}.${resource.kind}${list ? 'List' : ''}`;
}

/**
 * Checks that a list or an object can be turned into what was asked for: a list into no PartialObjectMetadata, an
 * object into no PartialObjectMetadataList. Throws 406.
 */
export function checkTransform(kind: string, resource: Resource, list: boolean): void {
  const noun = list ? 'a list' : 'not a list';
  if (kind !== (list ? 'PartialObjectMetadata' : 'PartialObjectMetadataList')) return;
  throw notConvertible(`you requested ${kind}, but the requested object is ${noun} (${goType(resource, list)})`);
}
