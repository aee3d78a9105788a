/** The operator's route for a snapshot from one replica. */

import type { ClientRequest } from '../apiserver/request/client-request.ts';
import { snapshotResponse } from '../management/snapshots/download.ts';
import { ORIGINS_HEADER } from '../management/snapshots/format.ts';
import { ObjectReader, snapshotChunks } from '../management/snapshots/reader.ts';
import type { IsolateDeployment } from './deployment.ts';
import { openReplicaSource } from './replica-source.ts';
import type { TenantRuntime } from './runtime.ts';

export async function serveReplicaSnapshot(
  request: ClientRequest,
  deployment: IsolateDeployment,
  runtime: TenantRuntime,
  id: string,
): Promise<Response> {
  const source = await openReplicaSource(deployment, runtime, Number(id));
  const chunks = snapshotChunks(await ObjectReader.of(source), deployment.now(), request.signal);
  return snapshotResponse(chunks, request.signal, { [ORIGINS_HEADER]: JSON.stringify(source.origins) });
}
