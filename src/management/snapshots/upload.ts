/** Subresource `restore`: receives a snapshot in parts, and stages it without touching any object. */

import type { Buffer } from 'node:buffer';
import { gzipSync } from 'node:zlib';
import type { Config } from '../../apiserver/config/index.ts';
import { type Protection, stateOf } from '../../apiserver/config/protections.ts';
import { readBody } from '../../apiserver/context/body.ts';
import { respondJson } from '../../apiserver/context/json-body.ts';
import { SERVER_FACTOR } from '../../apiserver/flowcontrol/limits/policy-size.ts';
import { CLUSTER_RESOURCE, type ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { releaseOf } from '../../machinery/api/releases.ts';
import { withCause } from '../../machinery/status/server-causes.ts';
import { badRequest, conflict, forbidden, StatusError } from '../../machinery/status/status.ts';
import { NoSpaceError, PLAIN_META } from '../../protocol/storage/keyspace.ts';
import { restoreRejection } from '../lifecycle/guards/restore-protection.ts';
import { requireNoOperation } from '../lifecycle/runs/unfinished.ts';
import { operationInProgress, waitMessage } from '../operation-state.ts';
import type { ManagedCluster, Subresource, SubresourceRequest } from '../operations.ts';
import { admitOperation } from '../quotas/operations.ts';
import { restrictRestore } from '../quotas/retained.ts';
import { flagsFor, requireProtections } from '../settings/guards.ts';
import { recordTransfer } from '../usage/transfers.ts';
import { changeInto, type VersionChange } from '../versions/change.ts';
import { addFinding, messagesOf, noFindings, requireNoBlockers } from '../versions/check.ts';
import { entryBlocker } from '../versions/copies.ts';
import { stepBlockers } from '../versions/settings.ts';
import { checkObject } from './checks.ts';
import type { Entry } from './entries.ts';
import { builtinAt } from './entries.ts';
import {
  initialReadState,
  joinLines,
  linesOf,
  MAX_LINE_BYTES,
  nextChecksum,
  readLine,
  SnapshotError,
  snapshotProtections,
} from './format.ts';
import { markRestore } from './marker.ts';
import { countNode, emptyCensus } from './real-nodes.ts';
import {
  addNotice,
  isCommitted,
  partKey,
  type Restore,
  RestoreRecord,
  type RestoreStatus,
  VERSION_CHANGED,
} from './restore-record.ts';
import { resumeRestore } from './resume.ts';
import { addObject, eventsFit, fitsQuota, isEvent } from './storage-limit.ts';

/** An upload is abandoned after this long without a part. */
export const UPLOAD_IDLE_MS = 300_000;

const statusOf = ({ id, phase, parts, partsWritten, message, lostShards }: RestoreStatus): RestoreStatus => ({
  id,
  phase,
  parts,
  partsWritten,
  message,
  lostShards,
});

const expiry = ({ deployment }: ManagedCluster): number => deployment.now().getTime() + UPLOAD_IDLE_MS;

const conflictOf = ({ cluster }: ManagedCluster, why: string): StatusError =>
  conflict(CLUSTER_RESOURCE, cluster.metadata.name, why);

const otherRestore = (managed: ManagedCluster): StatusError =>
  withCause('OperationInProgress', conflictOf(managed, 'another restore is in progress'));

const overLimit = ({ tenant }: Config, limit: string): Error =>
  forbidden(CLUSTER_RESOURCE, tenant.name, `the snapshot does not fit the cluster's ${limit}`);

/** Replaces an unfinished upload, so that a killed client blocks nobody. */
async function begin(managed: SubresourceRequest): Promise<RestoreStatus> {
  const { tenant, deployment } = managed;
  if (tenant.ref.uid === deployment.system.ref.uid) throw badRequest('cluster system cannot be restored');
  if (managed.cluster.spec.suspended)
    throw conflictOf(managed, 'the cluster is suspended: resume it first, or restore into a new cluster');
  const current = await RestoreRecord.read(tenant);
  if (current !== undefined && (current.value.phase === 'Verified' || isCommitted(current.value))) {
    await resumeRestore(managed, current);
    throw otherRestore(managed);
  }
  const { simulatedNodes, kubernetesVersion } = await tenant.config();
  const isClone = managed.url.searchParams.get('clone') === 'true';
  const fresh: Restore = {
    id: crypto.randomUUID(),
    phase: 'Uploading',
    parts: 0,
    partsWritten: 0,
    message: undefined,
    read: initialReadState(),
    bytes: 0,
    policyBytes: 0,
    isClone,
    replacesNodes: isClone && simulatedNodes > 0,
    census: emptyCensus(),
    kubernetesVersion,
    lastPart: '',
    expiresAt: expiry(managed),
    previous: current?.value.phase === 'Done' ? statusOf(current.value) : current?.value.previous,
  };
  const rejection = await restoreRejection(managed, fresh);
  if (rejection !== undefined) throw forbidden(CLUSTER_RESOURCE, managed.cluster.metadata.name, rejection);
  await requireNoOperation(managed);
  await admitOperation(managed, 'change');
  await (current ?? new RestoreRecord(tenant, fresh)).replace(fresh).catch((error: unknown) => {
    throw error instanceof StatusError && error.status.code === 409 ? otherRestore(managed) : error;
  });
  await markRestore(deployment, tenant);
  return fresh;
}

function requireOwn(request: SubresourceRequest, record: RestoreRecord | undefined): RestoreRecord {
  if (record?.value.id === request.url.searchParams.get('id')) return record;
  throw conflictOf(request, 'the restore is unknown, or another has replaced it');
}

async function status(request: SubresourceRequest): Promise<RestoreStatus> {
  const record = await RestoreRecord.read(request.tenant);
  if (record !== undefined) await resumeRestore(request, record);
  const previous = record?.value.previous;
  if (previous?.id === request.url.searchParams.get('id')) return previous;
  const { value } = requireOwn(request, record);
  const met = value.phase === 'Verified' ? await operationInProgress(request.tenant) : undefined;
  return met === undefined || met === 'restore' ? value : { ...value, message: waitMessage('restore', met) };
}

async function abort(request: SubresourceRequest): Promise<RestoreStatus> {
  const record = requireOwn(request, await RestoreRecord.read(request.tenant));
  if (isCommitted(record.value) || record.value.phase === 'Done') throw conflictOf(request, 'the restore is committed');
  await record.update({ phase: 'Aborted', message: 'the upload was cancelled' });
  await request.deployment.requestReconcile(request.tenant.ref.name);
  return record.value;
}

/** A part consists of whole lines. The one with the trailer starts the restore. */
async function receivePart(request: SubresourceRequest): Promise<RestoreStatus> {
  const { tenant, url, deployment } = request;
  const body = await readBody(request.request, MAX_LINE_BYTES);
  recordTransfer(request, { bytes: body.length });
  const [current, config] = await Promise.all([RestoreRecord.read(tenant), tenant.config()]);
  const record = requireOwn(request, current);
  const { phase, parts, message } = record.value;
  const index = url.searchParams.get('part') ?? '';
  const lastPart = nextChecksum(index, body);
  if (phase === 'Aborted') throw conflictOf(request, message!);
  if (lastPart !== record.value.lastPart) {
    if (phase !== 'Uploading') throw conflictOf(request, 'the upload is complete');
    if (index !== String(parts)) throw conflictOf(request, `expected part ${parts} of the snapshot`);
    const next = { ...structuredClone(record.value), parts: parts + 1, lastPart, expiresAt: expiry(request) };
    try {
      const value = gzipSync(joinLines(await acceptLines(request, next, body, config)), { level: 1 });
      await record.update(next, [{ type: 'put', key: partKey(parts), value, meta: PLAIN_META }]);
    } catch (error) {
      if (error instanceof NoSpaceError)
        throw overLimit(
          config,
          'storage limit beside its current objects: raise the limit, or restore into a new cluster',
        );
      throw error instanceof SnapshotError ? badRequest(error.message) : error;
    }
  }
  if (record.value.phase === 'Verified') await deployment.requestReconcile(tenant.ref.name);
  return record.value;
}

/** Advances `restore` by a part, and returns its object lines. */
async function acceptLines(
  request: SubresourceRequest,
  restore: Restore,
  body: Uint8Array,
  config: Config,
): Promise<Buffer[]> {
  const { read } = restore;
  const policySize = config.limits?.policySize ?? Infinity;
  const accepted: Buffer[] = [];
  const beyondLimits = async (message: string): Promise<void> => {
    if (await request.mayEscalate()) return;
    const { name } = request.cluster.metadata;
    throw forbidden(CLUSTER_RESOURCE, name, `${message}: restoring it requires the verb "escalate"`);
  };
  if (releaseOf(restore) !== config.kubernetesVersion) throw conflictOf(request, VERSION_CHANGED);
  restore.blockers ??= noFindings();
  const { blockers } = restore;
  let change: VersionChange | undefined;
  const inspect = (entry: Entry): void => {
    addFinding(blockers, change && entryBlocker(change, entry));
    if (restore.replacesNodes && restore.census && builtinAt(entry.key)?.kind === 'Node')
      countNode(restore.census, entry.object, config.simulatedNodes);
  };
  for await (const line of linesOf([body])) {
    if (!readLine(read, line)) continue;
    change ??= changeInto(config, read.header!.settings.kubernetesVersion);
    const size = await checkObject(line, read.objects, { target: config, beyondLimits, inspect });
    if (size === undefined) {
      restore.message = 'the objects of a CRD that is named like a built-in resource are left out';
      continue;
    }
    const { key, bytes, policyBytes } = size;
    addObject(restore, key, bytes);
    restore.dropsEvents ||= !eventsFit(restore, config);
    if (restore.dropsEvents && isEvent(size)) continue;
    if (!fitsQuota(restore, config)) throw overLimit(config, `storage limit of ${config.storageQuotaBytes} bytes`);
    restore.policyBytes += policyBytes;
    if (restore.policyBytes > policySize * SERVER_FACTOR)
      throw overLimit(config, `policy size limit of ${policySize} bytes`);
    accepted.push(line);
  }
  if (change !== undefined) requireNoBlockers(request.cluster.metadata.name, stepBlockers(change));
  if (read.complete) {
    requireNoBlockers(request.cluster.metadata.name, messagesOf(blockers));
    restore.phase = 'Verified';
  }
  const [saved, own] = [read.header?.settings.serviceClusterIPRange, config.serviceClusterIPRange];
  if (saved !== undefined && saved !== own)
    restore.message ??= `restored Services keep their addresses in ${saved}, but new ones get addresses in ${own}`;
  checkProtections(request.cluster, restore, config);
  if (read.complete) addNotice(restore, await restrictRestore(request, read.header!.cluster));
  return accepted;
}

/** A restore adds the snapshot's protections, but neither takes a serving cluster offline nor overrules its settings. */
function checkProtections({ metadata: { name }, spec }: ClusterObject, restore: Restore, config: Config): void {
  if (restore.read.header === undefined || restore.isClone) return;
  // One that is on record and off was turned off explicitly.
  const missing = snapshotProtections(restore.read.header).filter(
    (each) => !stateOf(config, each) && !config.protections?.includes(each),
  );
  const isRequestedOff = (each: Protection): boolean => stateOf(spec.settings, each) === false;
  requireProtections(
    name,
    missing.filter((each) => each === 'offline' || isRequestedOff(each)),
  );
  const added = missing.filter((each) => !isRequestedOff(each));
  if (added.length === 0 || !restore.read.complete) return;
  addNotice(restore, `the snapshot is of a protected copy, so the cluster now has ${flagsFor(added)}`);
}

const responding =
  (handle: (request: SubresourceRequest) => Promise<RestoreStatus>) =>
  async (request: SubresourceRequest): Promise<Response> =>
    respondJson(statusOf(await handle(request)));

export const restore: Subresource = {
  POST: responding(begin),
  PUT: responding(receivePart),
  GET: responding(status),
  DELETE: responding(abort),
};
