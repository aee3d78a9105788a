/** The first step of a cluster's rebuild: gives it storage and its saved keys, and leaves it empty and not serving. */

import { isBootstrapped } from '../../apiserver/bootstrap/index.ts';
import { type Protection, stateOf } from '../../apiserver/config/protections.ts';
import {
  BUILT_IN_CLUSTERS,
  type ClusterObject,
  isBuiltIn,
  isDeletionProtected,
  ORIGINAL_UID_ANNOTATION,
  protectionRemedy,
} from '../../apiserver/tenants/cluster-resource.ts';
import { successorBatch } from '../../apiserver/tenants/directory.ts';
import {
  encryptSettings,
  type StoredSettings,
  withKnownRelease,
  withState,
  withVersion,
} from '../../apiserver/tenants/settings.ts';
import type { Deployment, Tenant } from '../../apiserver/tenants/tenant.ts';
import { visitPage } from '../../keyspace/shared/single-page.ts';
import { type Release, releaseOf } from '../../machinery/api/releases.ts';
import { badRequest } from '../../machinery/status/status.ts';
import { firstMembers } from '../../protocol/groups/placement.ts';
import { beginEpoch } from '../../protocol/storage/epoch.ts';
import { PLAIN_META, SETTINGS_KEY, type StoredRecord, UnavailableError } from '../../protocol/storage/keyspace.ts';
import { SupersededError } from '../../protocol/storage/operation-record.ts';
import { allSteps } from '../../util/steps.ts';
import { differs } from '../lifecycle/guards/validation.ts';
import { initialRef, readCluster } from '../lifecycle/objects.ts';
import { publishUnlessSuperseded } from '../lifecycle/runs/supersession.ts';
import type { ClusterRun } from '../operations.ts';
import { repeatIfSuperseded, startOperation } from '../run.ts';
import { requireProtections } from '../settings/guards.ts';
import type { Resharding } from '../shards/copy.ts';
import { reshard } from '../shards/reshard.ts';
import { dropGivenUpShards } from '../shards/shard-map.ts';
import { clearObjects, commitTo, deletesOf } from '../snapshots/writer.ts';
import { Progress, type Rebuild } from './progress.ts';
import { type RebuildRequest, type RebuildStatus, unseal } from './protocol.ts';
import { unlessSystemIsDown } from './rebuild.ts';
import { BOOTSTRAP_TOKENS, CREDENTIAL_PREFIXES } from './records.ts';
import { otherCluster, refusal, requireUndeleted } from './recreate.ts';
import { firstUserObject, type MissingStorage, missingStorage, requireUsableShards } from './target.ts';

interface Plan {
  tenant: Tenant;
  /** The object of a cluster that was deleted since the backup, and created again. */
  successor?: ClusterObject | undefined;
  saved: StoredSettings | undefined;
  missing: MissingStorage | undefined;
  earlier: Progress | undefined;
  /** The record of a rebuild as it was before the checks, even where storage is missing. */
  seen: Rebuild | undefined;
  isUnfinished: boolean;
}

/** Only reads. Throws if the rebuild is refused, and returns its status if there is nothing to begin. */
async function planRebuild(
  deployment: Deployment,
  name: string,
  request: RebuildRequest,
): Promise<Plan | RebuildStatus> {
  const { id, whole, head, protections } = request;
  const settings = await savedSettings(deployment, name, request);
  const { tenant, successor } = await targetOf(deployment, name, request);
  const saved = settings && successor ? { ...settings, originalUid: settings.originalUid ?? head!.ref.uid } : settings;
  if (successor !== undefined && successor.metadata.annotations?.[ORIGINAL_UID_ANNOTATION] !== saved?.originalUid)
    throw otherCluster(name);
  const found = await Progress.read(tenant).catch(unlessSystemIsDown);
  const missing = await missingStorage(deployment, tenant);
  // A rebuild of the deployment that has begun must be able to finish.
  if (missing?.isPurged && whole) return { phase: 'Kept', lines: 0, deleted: true };
  if (missing?.isPurged)
    throw refusal(name, `a deletion has erased its storage: run "gunwale cluster delete ${name}", and repeat this`);
  const earlier = missing ? undefined : found;
  if (earlier?.value.id === id && earlier.value.phase !== 'Clearing') return earlier.status;
  const isUnfinished = earlier !== undefined && !(await earlier.hasServed());
  if (isUnfinished && earlier.value.whole && earlier.value.id !== id)
    throw refusal(name, 'a rebuild from another backup is unfinished: repeat that command, or use a new deployment');
  if (missing === undefined && !isUnfinished) {
    if (whole && !isBuiltIn(name) && (await tenant.settings())) return { phase: 'Kept', lines: 0 };
    // `default` was checked with `system`, and a rebuild that has begun must be able to finish.
    if (!whole || name === 'system') await requireEmpty(tenant, whole);
  }
  if (missing?.includesMain === false && head !== undefined && (await isBootstrapped(tenant.keyspace())))
    throw refusal(name, 'only its events and leases are lost: restore a snapshot saved with --from-replica instead');
  if (whole && name === 'system' && !isUnfinished) await requireEmptyDefault(deployment);
  if (protections !== undefined && !isBuiltIn(name)) await requireProtectable(deployment, name, protections);
  if (!missing?.includesMain && !isUnfinished) await requireUnprotected(deployment, name, whole);
  if (missing === undefined) await requireUsableShards(await shardOwner(deployment, tenant));
  return { tenant, successor, saved, missing, earlier, seen: found?.value, isUnfinished };
}

/** What {@link beginRebuild} would return or throw. */
export async function checkRebuild(
  deployment: Deployment,
  name: string,
  request: RebuildRequest,
): Promise<RebuildStatus> {
  const begun: RebuildStatus = { phase: 'Writing', lines: 0 };
  // A real rebuild begins with `system`, whose directory is then empty.
  if (request.whole && !isBuiltIn(name) && (await missingStorage(deployment, deployment.system)) !== undefined)
    return savedSettings(deployment, name, request).then(() => begun);
  const plan = await planRebuild(deployment, name, request);
  return 'phase' in plan ? plan : begun;
}

/** `origin` is where the request arrived. */
export const beginRebuild: typeof begin = (...request) => repeatIfSuperseded(() => begin(...request));

async function begin(
  deployment: Deployment,
  name: string,
  request: RebuildRequest,
  origin: string,
): Promise<RebuildStatus> {
  const { id, whole, revision, head, protections } = request;
  if (whole && name !== 'system') await requireBegun(deployment, id);
  const plan = await planRebuild(deployment, name, request);
  if ('phase' in plan) return plan;
  const { successor, saved, missing, earlier, seen, isUnfinished } = plan;
  let { tenant } = plan;
  if (missing !== undefined) {
    const ref = { ...tenant.ref, members: missing.members ?? tenant.ref.members };
    await deployment.foundAgain(ref);
    tenant = deployment.open(ref);
  }
  const run = await startOperation(tenant, 'rebuild');
  tenant = run.tenant;
  const latest = await Progress.read(tenant);
  // Another command has rebuilt it since the plan was made.
  if (differs(latest?.value, seen)) throw new SupersededError();
  const suspended = saved?.state === 'suspended';
  const placement = head?.ref.placement;
  const finalVersion = head ? undefined : isUnfinished ? earlier!.value.finalVersion : await versionOf(tenant);
  const fresh: Rebuild = {
    id,
    whole,
    revision,
    phase: 'Clearing',
    lines: 0,
    suspended,
    placement,
    finalVersion,
    protections,
  };
  const progress = latest ?? new Progress(tenant, fresh);
  // Isolates take settings only at a revision above those that they have cached.
  await progress.replace(fresh, progress.advance(deployment.now()));
  if (missing === undefined)
    await dropGivenUpShards(await shardOwner(deployment, tenant), (stored) => withState(stored, 'restoring'), []);
  await storeSettings(
    deployment,
    progress,
    saved && { ...saved, origin: saved.origin && origin },
    head ? releaseOf(saved) : releaseOf(request),
  );
  if (successor === undefined) await deployment.publish(tenant.ref);
  else await publishSuccessor({ deployment, cluster: successor, tenant, run }, saved!.originalUid!);
  await createShards(deployment, progress.tenant, saved);
  await clear(deployment, progress);
  if (head !== undefined) await clearCredentials(progress);
  await progress.update({ phase: 'Writing' });
  return progress.status;
}

async function shardOwner(deployment: Deployment, tenant: Tenant): Promise<Resharding> {
  const cluster = await readCluster(deployment.system.keyspace(), tenant.ref.name).catch(unlessSystemIsDown);
  return { deployment, tenant, cluster };
}

async function publishSuccessor(managed: ClusterRun, originalUid: string): Promise<void> {
  const { deployment, tenant } = managed;
  await publishUnlessSuperseded(managed, tenant.ref);
  await deployment.system.keyspace().propose(successorBatch(originalUid, tenant.ref));
}

/** A rebuild of the deployment begins with `system`, and must then be able to finish. */
async function requireUnprotected({ system }: Deployment, name: string, whole: boolean): Promise<void> {
  if (whole && name !== 'system') return;
  for (const each of whole ? BUILT_IN_CLUSTERS : [name]) {
    const cluster = await readCluster(system.keyspace(), each).catch(unlessSystemIsDown);
    if (cluster !== undefined && isDeletionProtected(cluster))
      throw refusal(
        each,
        `it has deletion protection, and a restore would replace its objects: ${protectionRemedy(cluster)}`,
      );
  }
}

/** A value in the spec from before the cluster was a copy is no request to expose one. */
async function requireProtectable({ system }: Deployment, name: string, protections: Protection[]): Promise<void> {
  const { spec, status } = (await readCluster(system.keyspace(), name)) ?? {};
  const isOff = (each: Protection): boolean =>
    stateOf(spec?.settings, each) === false && !status?.protections?.includes(each);
  requireProtections(name, protections.filter(isOff));
}

/** The saved shards, or those of the spec. If events can get no group now, they stay in `main` until the controller finds one. */
async function createShards(deployment: Deployment, tenant: Tenant, saved: StoredSettings | undefined): Promise<void> {
  if (saved !== undefined && saved.shards === undefined) return;
  const owner = await shardOwner(deployment, tenant);
  const { cluster } = owner;
  const wanted = saved?.shards?.flatMap(({ resources }) => resources) ?? cluster?.spec.shards;
  if (wanted === undefined) return;
  const apply = (resources: string[]): Promise<void> => allSteps(reshard(owner, resources));
  await apply(wanted).catch((error: unknown) => {
    if (!(error instanceof UnavailableError) || !cluster?.spec.shards?.includes('events')) throw error;
    return apply(wanted.filter((resource) => resource !== 'events'));
  });
}

/** Undefined if it was lost with the storage. */
async function versionOf(tenant: Tenant): Promise<Release | undefined> {
  const stored = await tenant.settings();
  return stored ? releaseOf(stored) : tenant.source.requestedVersion;
}

async function savedSettings(
  { env }: Deployment,
  name: string,
  { head, whole }: RebuildRequest,
): Promise<StoredSettings | undefined> {
  if (head === undefined && (whole || name === 'system'))
    throw badRequest('this takes a backup: a snapshot lacks the keys and the directory of clusters');
  if (head === undefined) return undefined;
  if (head.ref.name !== name) throw badRequest(`this part of the backup belongs to cluster ${head.ref.name}`);
  const secrets = await unseal(head, env.GUNWALE_ROOT_KEY!);
  if (secrets === undefined) throw badRequest('the backup was saved under another root key');
  return secrets.settings && withKnownRelease(secrets.settings);
}

async function requireBegun({ system }: Deployment, id: string): Promise<void> {
  if ((await Progress.read(system))?.value.id !== id) throw refusal('system', 'its rebuild has not begun');
}

async function targetOf(
  deployment: Deployment,
  name: string,
  { head, whole, successor }: RebuildRequest,
): Promise<Pick<Plan, 'tenant' | 'successor'>> {
  const found = await deployment.find(name);
  if (found === undefined && whole)
    return { tenant: deployment.open({ ...head!.ref, members: firstMembers(head!.ref.placement) }) };
  const cluster = whole || isBuiltIn(name) ? undefined : await readCluster(deployment.system.keyspace(), name);
  if (cluster !== undefined) requireUndeleted(cluster);
  if (head !== undefined && successor !== undefined) {
    if (cluster === undefined) throw refusal(name, 'it was deleted during the restore');
    const ref = initialRef(cluster);
    if (ref.uid !== successor) throw otherCluster(name);
    return { tenant: found?.ref.uid === ref.uid ? found : deployment.open(ref), successor: cluster };
  }
  if (found === undefined) {
    const remedy = head
      ? 'to bring it back, run "gunwale backup restore --cluster" of the release that the server has'
      : 'a snapshot lacks its spec and keys, so use a backup, or "gunwale cluster create --from-snapshot"';
    throw refusal(name, `it does not exist: ${remedy}`);
  }
  if (head !== undefined && head.ref.uid !== found.ref.uid) throw otherCluster(name);
  return { tenant: found };
}

async function requireEmpty(tenant: Tenant, whole: boolean): Promise<void> {
  const key = await firstUserObject(tenant);
  if (key === undefined) return;
  const remedy = whole ? 'rebuild into a new deployment' : 'to replace its objects, use "gunwale snapshot restore"';
  throw refusal(tenant.ref.name, `it has data, such as ${key}: ${remedy}`);
}

async function requireEmptyDefault(deployment: Deployment): Promise<void> {
  const tenant = (await deployment.find('default'))!;
  if (!(await missingStorage(deployment, tenant))?.includesMain) await requireEmpty(tenant, true);
}

/**
 * A cluster without saved settings gets new keys, unless its source supplies them. It takes the version of the
 * objects that will be written.
 */
async function storeSettings(
  { env }: Deployment,
  progress: Progress,
  saved: StoredSettings | undefined,
  kubernetesVersion: Release,
): Promise<void> {
  const { tenant } = progress;
  if (saved !== undefined) {
    const { moved: _moved, interrupted: _interrupted, ...kept } = saved;
    // What the target has stored must stay readable until it is cleared. Older keys are of no use: all is written anew.
    const own = await tenant.settings();
    const encryption = own?.encryption ?? (kept.encryption && { keys: kept.encryption.keys.slice(0, 1) });
    // The saved shards are groups of another time or deployment.
    const { shards = saved.shards && [], resharding, retiredShards } = own ?? {};
    const stored: StoredSettings = {
      ...kept,
      encryption,
      shards,
      resharding,
      retiredShards,
      placement: tenant.ref.placement,
      state: 'restoring',
    };
    const value = await encryptSettings(stored, env.GUNWALE_ROOT_KEY!, tenant.ref.uid);
    await commitTo(progress.tenant)([{ type: 'put', key: SETTINGS_KEY, value, meta: PLAIN_META }]);
  }
  const restoring = (current: StoredSettings) => withState(withVersion(current, kubernetesVersion), 'restoring');
  await tenant.updateSettings(restoring, [beginEpoch(Date.now())], { rebuild: 'begin' });
}

async function clear(deployment: Deployment, progress: Progress): Promise<void> {
  const view = progress.tenant.view();
  const advance = progress.advance(deployment.now(), 'everyShard');
  await commitTo(progress.tenant)(advance);
  for await (const _ of clearObjects(view, (operations) => commitTo(progress.tenant)([...operations, ...advance])));
}

async function clearCredentials(progress: Progress): Promise<void> {
  const keyspace = progress.tenant.keyspace();
  const remove = (records: StoredRecord[]) => records.length > 0 && commitTo(progress.tenant)(deletesOf(records));
  for (const query of [BOOTSTRAP_TOKENS, ...CREDENTIAL_PREFIXES.map((prefix) => ({ prefix }))])
    while ((await visitPage(keyspace, query, remove)) !== undefined);
}
