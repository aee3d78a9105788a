/** Publishes the API server's CA as the only ClusterTrustBundle of its signer. */
import { createHash } from 'node:crypto';
import { servedRow } from '../apiserver/config/active-loops.ts';
import { rootCA } from '../apiserver/config/agents.ts';
import { SERVING_SIGNER } from '../apiserver/resources/controlled.ts';
import { at } from '../machinery/api/fields.ts';
import { logLimited } from '../protocol/platform-errors.ts';
import { ApiError } from './runtime/api-error.ts';
import { type ControllerClient, fieldIs } from './runtime/client.ts';
import { pathOf, unlessMissing } from './runtime/connection.ts';
import { writeAll } from './runtime/write.ts';

export async function publishTrustBundle(cluster: ControllerClient): Promise<void> {
  const { config } = cluster.connection;
  const [bundles, trustBundle] = [servedRow(config, 'clustertrustbundles'), rootCA(config)];
  if (bundles === undefined || trustBundle === '') return;
  const hash = createHash('sha256').update(trustBundle).digest('hex').slice(0, 24);
  const name = `${SERVING_SIGNER.replace('/', ':')}:${hash}`;
  const current = await cluster.get(bundles, '', name);
  const wanted = {
    apiVersion: bundles.groupVersion,
    kind: bundles.kind,
    metadata: current?.metadata ?? { name },
    spec: { signerName: SERVING_SIGNER, trustBundle },
  };
  try {
    if (current === undefined) await cluster.api.create(pathOf(bundles, ''), wanted);
    else if (at(current, 'spec', 'trustBundle') !== trustBundle)
      await cluster.api.update(pathOf(bundles, '', name), wanted);
  } catch (error) {
    if (!(error instanceof ApiError) || !error.invalidFields.includes('spec.trustBundle')) throw error;
    // Only other settings can help, and retries would keep the cluster awake.
    return logLimited('control loop', `the server's CA cannot be published: ${error.message}`);
  }
  const names = await cluster.names(bundles, { selector: fieldIs('spec.signerName', SERVING_SIGNER) });
  await writeAll(
    cluster,
    names.filter((other) => other !== name),
    (other) => unlessMissing(cluster.api.delete(pathOf(bundles, '', other), {})),
  );
}
