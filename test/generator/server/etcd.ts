import { Buffer } from 'node:buffer';

/** How kube-apiserver has stored one object. */
export interface Stored {
  key: string;
  apiVersion: string;
  kind: string;
  encoding: 'json' | 'protobuf';
  /** The key expires. */
  leased: true | undefined;
}

const PROTOBUF_MAGIC = 'k8s\0';

/** The content of the protobuf field at the start of `bytes`, and what follows it. Type names fit a one-byte length. */
function firstField(bytes: Buffer): [content: Buffer, rest: Buffer] {
  const length = bytes.readUInt8(1);
  if (length >= 0x80) throw new Error('A stored object has an unexpectedly long type name.');
  return [bytes.subarray(2, 2 + length), bytes.subarray(2 + length)];
}

function typeOf(value: Buffer): Pick<Stored, 'apiVersion' | 'kind' | 'encoding'> {
  if (value.toString('latin1', 0, PROTOBUF_MAGIC.length) !== PROTOBUF_MAGIC) {
    const { apiVersion, kind } = JSON.parse(value.toString()) as Stored;
    return { encoding: 'json', apiVersion, kind };
  }
  // The envelope is runtime.Unknown, whose first field is TypeMeta.
  const [typeMeta] = firstField(value.subarray(PROTOBUF_MAGIC.length));
  const [apiVersion, rest] = firstField(typeMeta);
  return { encoding: 'protobuf', apiVersion: apiVersion.toString(), kind: firstField(rest)[0].toString() };
}

/** Every object below `/registry/`, in key order. */
export async function readEtcd(url: string): Promise<Stored[]> {
  const range = { key: btoa('/registry/'), range_end: btoa('/registry0') };
  const response = await fetch(`${url}/v3/kv/range`, { method: 'POST', body: JSON.stringify(range) });
  if (!response.ok) throw new Error(`etcd returned ${response.status}: ${await response.text()}`);
  const { kvs } = (await response.json()) as { kvs: { key: string; value: string; lease?: string }[] };
  return kvs.map(({ key, value, lease }) => ({
    key: atob(key),
    leased: lease !== undefined || undefined,
    ...typeOf(Buffer.from(value, 'base64')),
  }));
}
