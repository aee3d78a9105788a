/** Drives a rebuild. The server records each step, so repeating the command continues it. */

import type { Buffer } from 'node:buffer';
import { type ClusterObject, isBuiltIn } from '../../apiserver/tenants/cluster-resource.ts';
import { fingerprintOf } from '../../apiserver/tenants/root-key.ts';
import { UsageError } from '../../local/usage.ts';
import { DEFAULT_RELEASE } from '../../machinery/api/releases.ts';
import {
  BACKUP_PATH,
  type DeploymentInfo,
  type RebuildRequest,
  type RebuildStatus,
  type RecreateRequest,
  type RecreateResult,
  seal,
  unseal,
} from '../../management/backup/protocol.ts';
import { chunksOf, SnapshotError, snapshotProtections } from '../../management/snapshots/format.ts';
import { type Client, hasCause, hasStatus, RequestError } from '../shared/client.ts';
import type { ConfirmFlags } from '../shared/confirm.ts';
import { say } from '../shared/output.ts';
import { retry } from '../shared/retry.ts';
import { progressPrinter } from '../snapshot/source.ts';
import { clusterObjects } from './contents.ts';
import type { BackupFile } from './file.ts';
import type { RootKeys } from './keys.ts';
import { initialSectionState, sectionLines } from './section.ts';
import { type VerifiedSection, verifyCluster } from './verify.ts';

const PART_BYTES = 1 << 20;
const RETRY_MS = 60_000;

type Operator = Pick<Client, 'json'>;

/** What became of each cluster. `Recreated`: it had been deleted. `Unchanged`: an earlier command has restored it. */
export type Outcome = Map<string, 'Restored' | 'Recreated' | 'Unchanged' | 'Kept' | 'Deleted'>;

type RestoreFlags = Pick<ConfirmFlags, 'dryRun'>;

/** Waiting does not bring lost storage back. */
const isTransient = (error: unknown): boolean =>
  error instanceof RequestError &&
  (error.status === undefined || hasStatus(error, 429, 500, 502, 503, 504)) &&
  !hasCause(error, 'StorageLost');

export const deploymentInfo = (operator: Operator): Promise<DeploymentInfo> =>
  operator.json('GET', `${BACKUP_PATH}/info`);

class Rebuild {
  readonly outcome: Outcome = new Map();
  readonly #operator: Operator;
  readonly #id: string;
  readonly #whole: boolean;
  readonly #begun = new Map<string, RebuildStatus>();
  readonly #dryRun: boolean;
  #recreation: RecreateResult | undefined;

  constructor(operator: Operator, id: string, whole: boolean, { dryRun = false }: RestoreFlags) {
    this.#dryRun = dryRun;
    this.#operator = operator;
    this.#id = id;
    this.#whole = whole;
  }

  /** Creates the Cluster object again if it was deleted. Returns whether there is one. */
  async recreate({ name, head }: VerifiedSection, object: ClusterObject | undefined): Promise<boolean> {
    // The operator's first request creates or upgrades `system`. If this fails, so does the next, with the reason.
    await this.#operator.json('GET', '/clusters/system/version').catch(() => undefined);
    const request: RecreateRequest = { head: head!, object, dryRun: this.#dryRun };
    this.#recreation = await this.#call<RecreateResult>('recreate', name, request);
    const { created, warnings } = this.#recreation;
    for (const warning of warnings) say(`Warning: cluster ${name}: ${warning}`);
    if (created) this.outcome.set(name, 'Recreated');
    return !(created && this.#dryRun);
  }

  async begin({ name, head, header }: VerifiedSection): Promise<RebuildStatus['phase']> {
    const request: RebuildRequest = { id: this.#id, whole: this.#whole, revision: header.revision, head };
    // A plain snapshot has no head to tell the version. Older servers reject the field, and know only the default.
    const { kubernetesVersion } = header.settings;
    if (head === undefined && kubernetesVersion !== DEFAULT_RELEASE) request.kubernetesVersion = kubernetesVersion;
    const protections = snapshotProtections(header);
    if (head === undefined && protections.length > 0) request.protections = protections;
    request.successor = this.#recreation?.uid;
    const status = await this.#call(this.#dryRun ? 'check' : 'begin', name, request);
    this.#begun.set(name, status);
    const written = request.successor === undefined ? 'Restored' : 'Recreated';
    this.outcome.set(name, status.phase === 'Kept' ? 'Kept' : status.phase === 'Done' ? 'Unchanged' : written);
    if (status.deleted) this.outcome.set(name, 'Deleted');
    return status.phase;
  }

  async write(section: VerifiedSection): Promise<void> {
    const { name } = section;
    let { phase, lines: from } = this.#begun.get(name)!;
    if (phase !== 'Writing' || this.#dryRun) return;
    const progress = progressPrinter();
    for await (const part of chunksOf(linesAfter(section, from), PART_BYTES)) {
      const { lines } = await this.#call('part', name, part, `&id=${this.#id}&from=${from}`);
      from += part.reduce((count, byte) => count + Number(byte === 0x0a), 0);
      progress(`Restoring ${name}: ${lines} of ${section.lines} objects and records`);
    }
  }

  async finish({ name, lines }: VerifiedSection): Promise<void> {
    if (this.#begun.get(name)!.phase === 'Writing' && !this.#dryRun)
      await this.#call('finish', name, { id: this.#id, lines });
  }

  async #call<T = RebuildStatus>(action: string, name: string, body: object, query = ''): Promise<T> {
    const send = (): Promise<T> =>
      this.#operator.json('POST', `${BACKUP_PATH}/${action}?cluster=${name}${query}`, body);
    try {
      return await retry(RETRY_MS, send, isTransient);
    } catch (error) {
      const isRefused = this.outcome.size === 0 && error instanceof RequestError && !isTransient(error);
      const advice = isRefused || this.#dryRun ? 'Nothing was changed.' : 'Run the same command again to continue.';
      throw new UsageError(`${(error as Error).message}\n${advice}`);
    }
  }
}

async function* linesAfter({ open }: VerifiedSection, skipped: number): AsyncGenerator<Buffer, void> {
  let index = 0;
  for await (const { line, kind } of sectionLines(await open(), initialSectionState()))
    if (kind !== 'framing' && index++ >= skipped) yield line;
}

/**
 * `system` stops first, and gets its Cluster objects only once every cluster has its data. So its controller never sees a
 * Cluster that it would create.
 */
export async function restoreDeployment(
  operator: Operator,
  backup: BackupFile,
  sections: VerifiedSection[],
  flags: RestoreFlags = {},
): Promise<Outcome> {
  const system = sections.find(({ name }) => name === 'system');
  if (system === undefined)
    throw new UsageError(
      `${backup.path} lacks cluster system: use an older backup, or restore clusters with --cluster.`,
    );
  const others = sections.filter((section) => section !== system);
  const { keyId, defaultUid } = await deploymentInfo(operator);
  if (keyId !== (await fingerprintOf(backup.rootKey)))
    throw new UsageError(`This deployment has another root key than the backup. ${PREPARE}`);
  if (others.some(({ name, head }) => name === 'default' && head!.ref.uid !== defaultUid))
    throw new UsageError(`This deployment lacks the keys of the backup's cluster default. ${PREPARE}`);
  const rebuild = new Rebuild(operator, backup.manifest.id, true, flags);
  if ((await rebuild.begin(system)) === 'Done') return rebuild.outcome;
  for (const section of others) {
    await rebuild.begin(section);
    await rebuild.write(section);
  }
  await rebuild.write(system);
  for (const section of [...others, system]) await rebuild.finish(section);
  return rebuild.outcome;
}

const PREPARE = 'Make a new one with "gunwale backup prepare". Nothing was changed.';

/** The deployment's root key may have been rotated since the backup. */
export async function restoreCluster(
  operator: Operator,
  backup: BackupFile,
  name: string,
  keys: RootKeys,
  flags: RestoreFlags = {},
): Promise<Outcome> {
  const section = await verifyCluster(backup, name);
  const { keyId, protocol } = await deploymentInfo(operator);
  const rootKey = keys.get(keyId);
  if (rootKey === undefined)
    throw new UsageError(
      "The deployment has another root key than the backup: set GUNWALE_ROOT_KEY to the deployment's.",
    );
  const { ref } = section.head!;
  const secrets = (await unseal(section.head!, backup.rootKey))!;
  // Scheduled snapshots from the time of the backup need its key.
  if (name === 'system' && rootKey !== backup.rootKey)
    secrets.settings!.retiredRootKeys = [backup.rootKey, ...(secrets.settings!.retiredRootKeys ?? [])];
  const head = { ref, sealed: await seal(secrets, rootKey, ref.uid) };
  const resealed = { ...section, head };
  const rebuild = new Rebuild(operator, backup.manifest.id, false, flags);
  const mayBeDeleted = protocol !== undefined && !isBuiltIn(name);
  if (mayBeDeleted && !(await rebuild.recreate(resealed, await savedObject(backup, name)))) return rebuild.outcome;
  return rebuildOne(rebuild, resealed).catch((error: unknown) => {
    if (protocol !== undefined || !(error as Error).message.includes('it does not exist')) throw error;
    throw new UsageError(`${(error as Error).message}\nTo bring back a deleted cluster, upgrade the server first.`);
  });
}

/** A cluster that still exists is restored even if the section of `system` is damaged. */
async function savedObject(backup: BackupFile, name: string): Promise<ClusterObject | undefined> {
  let found: ClusterObject | undefined;
  try {
    for await (const cluster of clusterObjects(backup)) if (cluster.metadata.name === name) found = cluster;
  } catch (error) {
    if (error instanceof SnapshotError) return undefined;
    throw error;
  }
  return found && { ...found, metadata: { ...found.metadata, managedFields: undefined }, status: undefined };
}

export const restoreSection = (
  operator: Operator,
  section: VerifiedSection,
  id: string,
  flags: RestoreFlags = {},
): Promise<Outcome> => rebuildOne(new Rebuild(operator, id, false, flags), section);

async function rebuildOne(rebuild: Rebuild, section: VerifiedSection): Promise<Outcome> {
  await rebuild.begin(section);
  await rebuild.write(section);
  await rebuild.finish(section);
  return rebuild.outcome;
}
