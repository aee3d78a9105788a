import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import { stringifyJson } from '../../machinery/codec/json/json.ts';
import { encodeProtobuf } from '../../machinery/codec/protobuf/protobuf.ts';
import { stringifyYaml } from '../../machinery/codec/yaml/yaml.ts';
import type { Negotiated } from './negotiate.ts';

export const encoder = new TextEncoder();

/** Bytes of a tree in a media type. Kinds without protobuf never get here with it: negotiation refuses them. */
export function encodeTree(object: JsonObject, form: Negotiated, groupVersion: string, kind: string): Uint8Array {
  if (form.mediaType === 'application/vnd.kubernetes.protobuf')
    return encodeProtobuf(object as KubeObject, groupVersion, kind);
  return encoder.encode(encodeText(object, form));
}

/** A tree as JSON or YAML. */
export function encodeText(object: JsonObject, form: Negotiated): string {
  if (form.mediaType === 'application/yaml') return stringifyYaml(object);
  return form.pretty ? stringifyJson(object, true) : `${stringifyJson(object)}\n`;
}
