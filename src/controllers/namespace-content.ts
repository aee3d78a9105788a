import { type ContentLoop, namespaceContent } from '../apiserver/bootstrap/namespace-content.ts';
import { deepEqual, type KubeObject } from '../machinery/api/object.ts';
import type { ControllerClient } from './runtime/client.ts';
import { unlessMissing } from './runtime/connection.ts';
import type { Outcome } from './runtime/outcome.ts';

/** Undefined if the ConfigMap is right, or cannot be changed. */
function republished(current: KubeObject, wanted: KubeObject): KubeObject | undefined {
  const isDescribed = Object.keys(wanted.metadata.annotations ?? {}).every(
    (key) => current.metadata.annotations?.[key],
  );
  if (current.immutable === true || (isDescribed && deepEqual(current.data, wanted.data))) return undefined;
  const annotations = { ...current.metadata.annotations, ...wanted.metadata.annotations };
  return { ...current, metadata: { ...current.metadata, annotations }, data: wanted.data };
}

/** Puts the object of one loop (`serviceaccount`, `root-ca-cert-publisher`) into an active namespace. */
export async function fillNamespace(
  { api, connection }: ControllerClient,
  namespace: string,
  loop: ContentLoop,
): Promise<Outcome> {
  const { resource, object } = namespaceContent(loop, namespace, connection.config);
  const found = await unlessMissing(api.get(`/api/v1/namespaces/${namespace}`));
  if (found === undefined || found.metadata.deletionTimestamp !== undefined) return 'done';
  const collection = `/api/v1/namespaces/${namespace}/${resource}`;
  const path = `${collection}/${object.metadata.name}`;
  const current = await unlessMissing(api.get(path));
  if (current !== undefined) {
    const revised = loop === 'root-ca-cert-publisher' ? republished(current, object) : undefined;
    if (revised !== undefined) await unlessMissing(api.update(path, revised));
    return 'done';
  }
  await api.create(collection, object);
  return 'done';
}
