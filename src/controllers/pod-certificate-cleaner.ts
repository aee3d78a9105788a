/** Deletes the expired PodCertificateRequests of a namespace. */
import { servedRow } from '../apiserver/config/active-loops.ts';
import { isDeleting, podCertificateRequestExpiry } from '../apiserver/resources/controlled.ts';
import type { ControllerClient } from './runtime/client.ts';
import { retryLater } from './runtime/write.ts';

export async function cleanPodCertificateRequests(cluster: ControllerClient, namespace: string): Promise<void> {
  const requests = servedRow(cluster.connection.config, 'podcertificaterequests');
  if (requests === undefined) return;
  await cluster.each(requests, { namespace }, async (request) => {
    if (isDeleting(request) || cluster.now < podCertificateRequestExpiry(request)) return;
    await cluster
      .delete(requests, request)
      .catch(retryLater(cluster, `pod certificate request ${namespace}/${request.metadata.name}`));
  });
}
