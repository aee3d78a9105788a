/** Checks that the data folder and the root key belong to the Worker, and reaches its clusters. */

import { isDeletionProtected } from '../../apiserver/tenants/cluster-resource.ts';
import { phaseOf } from '../../apiserver/tenants/conditions.ts';
import { fingerprintOf, operatorToken } from '../../apiserver/tenants/root-key.ts';
import { UsageError } from '../../local/usage.ts';
import { ownerOf } from '../../management/lifecycle/objects.ts';
import { rootKeysByFingerprint } from '../backup/keys.ts';
import { deploymentInfo } from '../backup/restore.ts';
import { listClusters } from '../cluster/show.ts';
import { nameFlag } from '../deploy/target.ts';
import { ApiError, BlockedError, Client } from '../shared/client.ts';
import { clusterUrl } from '../shared/target.ts';
import { bindingOf, type Worker } from './worker.ts';

const REQUEST_MS = 20_000;

export interface Access {
  /** At the URL of `default`. */
  operator: Client;
  /** The key of the ring that encrypts. */
  rootKey: string;
}

/** Why the clusters can be neither listed nor backed up. */
export interface NoAccess {
  reason: string;
  /** A setting or limit of the account is in the way, so the user can mend it. */
  blocked?: BlockedError | undefined;
}

export const withoutKeyAdvice = (name: string): string =>
  `To remove the Worker ${name} without a key, pass ${nameFlag(name)} and a --data folder that does not exist, and leave GUNWALE_ROOT_KEY unset.`;

const otherKey = ({ name }: Worker): UsageError =>
  new UsageError(
    `The Worker ${name} has a different root key, so it may be another deployment: check --name, --account-id and --data. Nothing was changed.\n${withoutKeyAdvice(name)}`,
  );

/** Whether the key is known to be the Worker's. Throws UsageError if it is known not to be. */
export async function checkKey(worker: Worker, ring: string | undefined): Promise<boolean> {
  const { keyId } = worker.metadata;
  if (ring === undefined || keyId === undefined) return false;
  // During a rotation the two rings differ, and share a key.
  const own = (await fingerprintOf(ring)).split(',');
  if (keyId.split(',').some((id) => own.includes(id))) return true;
  throw otherKey(worker);
}

/**
 * The URLs that lead to the Worker, the most certain first. A domain that has moved to another Worker is left out:
 * that one may have been restored with the same key, and a backup would then be of the wrong deployment.
 */
export function addressesOf(worker: Worker, recordedUrl: string | undefined): string[] {
  const { metadata, workersDev, domains = metadata.domain ? [metadata.domain] : [] } = worker;
  const named = recordedUrl?.startsWith(`https://${worker.name}.`) && !metadata.domain && !metadata.server;
  const urls = [
    workersDev ? workersDev.enabled && workersDev.url : named && recordedUrl,
    ...domains.map((host) => `https://${host}`),
    metadata.server,
  ];
  return [...new Set(urls.filter((url): url is string => Boolean(url)))];
}

/** Whether the URL in a data folder is, or was, one of the Worker's. */
export function isOwnUrl(worker: Worker, url: string): boolean {
  const { metadata, workersDev } = worker;
  if (workersDev === undefined && url.startsWith(`https://${worker.name}.`)) return true;
  return [...addressesOf(worker, url), workersDev?.url, metadata.domain && `https://${metadata.domain}`].includes(url);
}

/** Throws if the server does not accept any key of the ring. */
export async function connect(url: string, ring: string): Promise<Access> {
  const keys = await rootKeysByFingerprint([ring]);
  let failure: unknown;
  for (const key of keys.values()) {
    const authorization = `Bearer ${await operatorToken(key)}`;
    const operator = new Client({ server: clusterUrl(url, 'default'), authorization }, REQUEST_MS);
    try {
      const rootKey = keys.get((await deploymentInfo(operator)).keyId);
      if (rootKey !== undefined) return { operator, rootKey };
      failure = new UsageError('it encrypts with a root key that this machine lacks');
    } catch (error) {
      failure ??= error;
    }
  }
  throw failure;
}

export async function reach(worker: Worker, ring: string | undefined, urls: string[]): Promise<Access | NoAccess> {
  if (bindingOf(worker, 'GUNWALE_ROOT_KEY') === undefined)
    return { reason: 'the Worker has no root key (gunwale deploy --enable-clusters adds one)' };
  if (ring === undefined) return { reason: 'there is no root key in the data folder or in GUNWALE_ROOT_KEY' };
  const reasons: string[] = [];
  let blocked: BlockedError | undefined;
  for (const url of urls) {
    try {
      return await connect(url, ring);
    } catch (error) {
      // A key that was set by hand has no fingerprint, so only the server can tell.
      if (error instanceof ApiError && error.status === 401 && !worker.metadata.keyId) throw otherKey(worker);
      if (error instanceof BlockedError) blocked = error;
      reasons.push(`${url} failed with "${(error as Error).message}"`);
    }
  }
  return { reason: reasons.join(', and ') || 'its address is unknown (pass --server)', blocked };
}

interface ClusterListing extends Pick<NoAccess, 'blocked'> {
  /** One for each cluster. */
  lines: string[];
  /** The operator's clusters that have deletion protection. An owner's does not hold against the operator. */
  protectedNames?: string[];
}

export async function describeClusters(worker: Worker, access: Access | NoAccess): Promise<ClusterListing> {
  if ('reason' in access) {
    const single = bindingOf(worker, 'GUNWALE_CONFIG') && !bindingOf(worker, 'GUNWALE_ROOT_KEY');
    return {
      lines: [single ? 'default (configured by GUNWALE_CONFIG)' : 'all; they cannot be listed'],
      blocked: access.blocked,
    };
  }
  const { operator } = access;
  try {
    const clusters = await listClusters(operator.at(clusterUrl(operator.target.server, 'system')));
    return {
      lines: clusters.map(
        (cluster) =>
          `${cluster.metadata.name} (${phaseOf(cluster)}${isDeletionProtected(cluster) ? ', protected' : ''})`,
      ),
      protectedNames: clusters
        .filter((cluster) => isDeletionProtected(cluster) && ownerOf(cluster) === undefined)
        .map(({ metadata }) => metadata.name),
    };
  } catch (error) {
    if (error instanceof BlockedError) return { lines: ['all; they cannot be listed'], blocked: error };
    return { lines: [`all; they cannot be listed: ${(error as Error).message}`] };
  }
}
