/**
 * The operator's routes for backups: `[/clusters/NAME]/gunwale/backup/ACTION`.
 *
 * - GET `info`: the root key's fingerprint. GET `names?after=NAME`: a page of the directory.
 * - GET `section`: streams the cluster's section.
 * - POST `recreate?cluster=NAME`: creates the Cluster object, if it was deleted.
 * - POST `check?cluster=NAME`: responds as `begin` would, and changes nothing.
 * - POST `begin?cluster=NAME`: creates the storage and stores the keys. Returns the `phase` and the `lines` written.
 * - POST `part?cluster=NAME&id=ID&from=LINE`: writes whole lines, and may be repeated.
 * - POST `finish?cluster=NAME`: lets the cluster serve.
 */

import * as v from 'valibot';
import { PROTECTIONS } from '../apiserver/config/protections.ts';
import { readJson, respondJson } from '../apiserver/context/json-body.ts';
import type { ClientRequest } from '../apiserver/request/client-request.ts';
import { receiveBody } from '../apiserver/request/upload.ts';
import { requestUrl } from '../apiserver/request/url.ts';
import { CLUSTER_NAME } from '../apiserver/tenants/cluster-resource.ts';
import { fingerprintOf, rootKeysOf } from '../apiserver/tenants/root-key.ts';
import { RELEASES } from '../machinery/api/releases.ts';
import { badRequest } from '../machinery/status/status.ts';
import { beginRebuild, checkRebuild } from '../management/backup/begin.ts';
import { type DeploymentInfo, headSchema, recreateSchema } from '../management/backup/protocol.ts';
import { finishRebuild, writePart } from '../management/backup/rebuild.ts';
import { recreateCluster } from '../management/backup/recreate.ts';
import { clusterNames, openSection } from '../management/backup/save.ts';
import { snapshotResponse } from '../management/snapshots/download.ts';
import { MAX_LINE_BYTES, SnapshotError } from '../management/snapshots/format.ts';
import type { IsolateDeployment } from './deployment.ts';
import { requireRootKey } from './environment.ts';
import type { TenantRuntime } from './runtime.ts';

const count = v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(2 ** 50));
const id = v.pipe(v.string(), v.regex(/^[\w-]{1,64}$/));
const beginSchema = v.strictObject({
  id,
  whole: v.boolean(),
  revision: count,
  kubernetesVersion: v.optional(v.picklist(RELEASES)),
  protections: v.optional(v.array(v.picklist(PROTECTIONS))),
  head: v.optional(headSchema),
  successor: v.optional(v.string()),
});
const finishSchema = v.strictObject({ id, lines: count });
const partSchema = v.object({ id, from: v.pipe(v.string(), v.digits(), v.transform(Number), count) });

export async function serveBackup(
  request: ClientRequest,
  deployment: IsolateDeployment,
  runtime: TenantRuntime,
  action: string,
): Promise<Response> {
  const url = new URL(requestUrl(request.url));
  if (action === 'info') return respondJson(await infoOf(deployment));
  if (action === 'names') return respondJson(await clusterNames(deployment, url.searchParams.get('after') ?? ''));
  if (action === 'section') {
    const chunks = await openSection(deployment, deployment.open(runtime.ref), request.signal);
    return snapshotResponse(chunks, request.signal);
  }
  return rebuild(request, deployment, action, url).then(respondJson, (error: unknown) => {
    throw error instanceof SnapshotError ? badRequest(error.message) : error;
  });
}

async function infoOf({ env, environment }: IsolateDeployment): Promise<DeploymentInfo> {
  return {
    keyId: await fingerprintOf(rootKeysOf(requireRootKey(env))[0]!),
    local: environment.source.defaultTenant.local === true,
    defaultUid: environment.defaultRef.uid,
    protocol: 2,
  };
}

/** The cluster is named in the query, because the directory may not have it yet. */
async function rebuild(
  request: ClientRequest,
  deployment: IsolateDeployment,
  action: string,
  url: URL,
): Promise<object> {
  const name = url.searchParams.get('cluster') ?? '';
  if (!CLUSTER_NAME.test(name)) throw badRequest('cluster: expected the name of a cluster');
  if (action === 'recreate') return recreateCluster(deployment, name, await readJson(request, recreateSchema));
  if (action === 'check') return checkRebuild(deployment, name, await readJson(request, beginSchema));
  if (action === 'begin')
    return beginRebuild(deployment, name, await readJson(request, beginSchema), `https://${url.host}`);
  if (action === 'finish') return finishRebuild(deployment, name, await readJson(request, finishSchema));
  const position = v.safeParse(partSchema, Object.fromEntries(url.searchParams));
  if (!position.success) throw badRequest('expected the parameters id and from');
  return writePart(deployment, name, position.output, await receiveBody(request, MAX_LINE_BYTES));
}
