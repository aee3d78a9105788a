/** The size limit of a cluster on etcd with its default settings, so that what works here also works there. */
import { at, objects } from '../../machinery/api/fields.ts';
import { deepEqual, type KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { stringifyJson } from '../../machinery/codec/json/json.ts';
import { plainError, type StatusError } from '../../machinery/status/status.ts';
import type { ValueTag } from '../../protocol/storage/keyspace.ts';

const MAX_REQUEST_BYTES = 1536 << 10;
/** etcd's client rejects a larger request itself. */
const MAX_MESSAGE_BYTES = 2 << 20;
/** The transaction and the Raft entry around the keys and the value. The sum is within ten bytes of etcd's. */
const FRAMING_BYTES = 35;
/** The protobuf envelope, without the names of the version and the kind. */
const ENVELOPE_BYTES = 24;
/** Upstream stores these built-in groups as JSON. */
const JSON_GROUPS: ReadonlySet<string> = new Set(['apiextensions.k8s.io', 'apiregistration.k8s.io']);

/** Upstream stores a CRD as v1beta1, which holds a schema once if all versions have the same. */
function repeatedSchemaBytes(definition: KubeObject): number {
  const [first, ...others] = objects(at(definition, 'spec', 'versions')).map(({ schema }) => schema ?? null);
  if (first === undefined || others.length === 0 || !others.every((schema) => deepEqual(schema, first))) return 0;
  return others.length * new TextEncoder().encode(stringifyJson(first)).length;
}

/** The size of the request that would write an object to etcd. An update names its key once more. */
export function etcdRequestBytes(
  resource: Resource,
  key: string,
  object: KubeObject,
  { value, meta: { tag } }: { value: Uint8Array; meta: { tag: ValueTag } },
  isUpdate: boolean,
): number {
  const [, metadata, rest = 0] = tag.sizes ?? [];
  const stored =
    metadata === undefined || JSON_GROUPS.has(resource.group)
      ? value.byteLength
      : ENVELOPE_BYTES + tag.storageVersion.length + resource.kind.length + metadata + rest;
  const bytes = FRAMING_BYTES + (isUpdate ? 3 : 2) * key.length + stored;
  return exceedsEtcdLimit(bytes) && resource.group === 'apiextensions.k8s.io'
    ? bytes - repeatedSchemaBytes(object)
    : bytes;
}

export const exceedsEtcdLimit = (requestBytes: number): boolean => requestBytes > MAX_REQUEST_BYTES;

export function tooLargeForEtcd(requestBytes: number): StatusError {
  if (requestBytes <= MAX_MESSAGE_BYTES) return plainError('etcdserver: request is too large');
  const why = `trying to send message larger than max (${requestBytes} vs. ${MAX_MESSAGE_BYTES})`;
  return plainError(`rpc error: code = ResourceExhausted desc = ${why}`);
}
