import { convertTo } from '../../machinery/api/conversion.ts';
import { type KubeObject, omitEmpty } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import type { Attributes } from '../context/context.ts';
import { convertCustom } from '../resources/conversion-webhook.ts';

/** The objects of a request in one version of its resource. */
export interface Versioned {
  object: KubeObject | undefined;
  old: KubeObject | undefined;
}

/** The objects of a request in the version that a webhook or policy asked for. Options of a connection have no metadata. */
export async function versioned(attributes: Attributes, { groupVersion }: Resource): Promise<Versioned> {
  const { object, old } = attributes;
  if (attributes.operation === 'CONNECT' && object !== undefined) {
    const { metadata: _, ...options } = object;
    return { object: options as KubeObject, old };
  }
  return {
    object: object && omitEmpty(await inVersion(attributes, object, groupVersion)),
    old: old && (await inVersion(attributes, old, groupVersion)),
  };
}

/** An object of a request in another version of its resource; a kind that only a subresource has (Scale) has one. */
export async function inVersion(
  { ctx, resource, subresource }: Attributes,
  object: KubeObject,
  groupVersion: string,
): Promise<KubeObject> {
  const hasOwnKind = (resource.subresources.get(subresource)?.kind ?? resource.kind) !== resource.kind;
  if (hasOwnKind) return object;
  if (resource.custom?.conversion === undefined) return convertTo(object, groupVersion);
  return (await convertCustom(ctx, resource, [object], groupVersion))[0]!;
}
