/** Hides what is secret in an object. */

import { TENANCY_GROUP } from '../../apiserver/tenants/cluster-resource.ts';
import { isObject, type JsonValue, type KubeObject } from '../../machinery/api/object.ts';
import { fromBase64 } from '../../util/base64.ts';

const HIDDEN = '(hidden)';

export const isSecret = ({ group, resource }: { group: string; resource: string }): boolean =>
  group === '' && resource === 'secrets';

const hideValues = (map: JsonValue | undefined): Record<string, string> | undefined =>
  isObject(map) ? Object.fromEntries(Object.keys(map).map((key) => [key, HIDDEN])) : undefined;

/**
 * Undefined if there is nothing to hide. Annotations go too: kubectl and other tools keep a copy of the whole object there.
 * A Cluster's settings may hold tokens and private keys.
 */
export function redacted(type: { group: string; resource: string }, object: KubeObject): KubeObject | undefined {
  const metadata = { ...object.metadata, annotations: hideValues(object.metadata.annotations) };
  if (isSecret(type)) return { ...object, metadata, data: hideValues(object.data) };
  const { spec } = object;
  if (type.group !== TENANCY_GROUP || !isObject(spec) || spec.settings === undefined) return undefined;
  return { ...object, metadata, spec: { ...spec, settings: hideValues(spec.settings) } };
}

/** Undefined if it is not text. */
export function decodedValue(base64: string): string | undefined {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(fromBase64(base64));
  } catch {
    return undefined;
  }
}
