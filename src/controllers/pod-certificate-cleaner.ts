/** Deletes the expired PodCertificateRequests of a namespace. */
import { servedRow } from '../apiserver/config/active-loops.ts';
import { isDeleting, podCertificateRequestExpiry } from '../apiserver/resources/controlled.ts';
import { logLimited } from '../protocol/platform-errors.ts';
import type { Cluster } from './cluster.ts';
import { ApiError } from './connection.ts';

export async function cleanPodCertificateRequests(cluster: Cluster, namespace: string): Promise<void> {
  const requests = servedRow(cluster.connection.config, 'podcertificaterequests');
  if (requests === undefined) return;
  await cluster.each(requests, { namespace }, async (request) => {
    if (isDeleting(request) || cluster.now < podCertificateRequestExpiry(request)) return;
    await cluster.delete(requests, request).catch((error: unknown) => {
      if (!(error instanceof ApiError) || error.code === 429) throw error;
      logLimited('control loop', `pod certificate request ${namespace}/${request.metadata.name}: ${error.message}`);
      cluster.fail();
    });
  });
}
