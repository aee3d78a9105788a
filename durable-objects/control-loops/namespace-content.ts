import { type ContentLoop, namespaceContent } from '../../src/bootstrap/namespace-content.ts';
import { ApiClient, ApiError, type LoopConnection, unlessMissing } from './connection.ts';
import type { Outcome } from './outcome.ts';

/** Puts the object of one loop (`serviceaccount`, `root-ca-cert-publisher`) into an active namespace. */
export async function fillNamespace(
  loop: ContentLoop,
  namespace: string,
  connection: LoopConnection,
): Promise<Outcome> {
  const { resource, object } = namespaceContent(loop, namespace, connection.config);
  const api = new ApiClient(connection);
  const found = await unlessMissing(api.get(`/api/v1/namespaces/${namespace}`));
  if (found === undefined || found.metadata.deletionTimestamp !== undefined) return 'done';
  const collection = `/api/v1/namespaces/${namespace}/${resource}`;
  if ((await unlessMissing(api.get(`${collection}/${object.metadata.name}`))) !== undefined) return 'done';
  await api.create(collection, object).catch((error: unknown) => {
    if (!(error instanceof ApiError) || ![403, 404, 409].includes(error.code)) throw error;
  });
  return 'done';
}
