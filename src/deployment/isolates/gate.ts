/**
 * Decides in the shared Worker whether a cluster's isolate may serve. The isolate can write all of its cluster's storage,
 * so this goes by the Cluster object in `system`.
 */
import { LRUCache } from 'lru-cache';
import type { Directory } from '../../apiserver/tenants/directory.ts';
import { PacedReads } from '../../apiserver/tenants/paced-reads.ts';
import { ifAbsent } from '../../apiserver/tenants/settings.ts';
import type { TenantRef } from '../../apiserver/tenants/tenant.ts';
import type { KeyspaceView } from '../../keyspace/shared/view.ts';
import { initialRef, ownerOf, readCluster } from '../../management/lifecycle/objects.ts';
import { traitsOf } from '../../protocol/cluster-traits.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import type { Keyspace } from '../../protocol/storage/keyspace.ts';
import { within } from '../../protocol/within.ts';

/** An older state is read again in the background, so a busy cluster never waits for `system`. */
const REFRESH_MS = 5_000;
const MAX_AGE_MS = 10_000;
const WAIT_MS = 2_000;
/** A passive read can be stale, but a quorum read wakes `system`. */
const CONFIRM_INTERVAL_MS = 600_000;
const MAX_ENTRIES = 2_000;

export type ClusterId = Pick<TenantRef, 'name' | 'uid'>;
/** Undefined if the cluster may serve. */
type Stopped = 'suspended' | 'deleted' | undefined;

interface Entry {
  stopped: Stopped;
  owner?: string | undefined;
  /** When the read that gave `stopped` began. */
  readAt: number;
  refreshAt: number;
  expiresAt: number;
  confirmAt: number;
  reads: PacedReads<void, void>;
}

interface Dependencies {
  system(): KeyspaceView;
  directory: Pick<Directory, 'find'>;
  keep(work: Promise<unknown>): void;
}

export class IsolateGate {
  readonly #deps: Dependencies;
  readonly #entries = new LRUCache<string, Entry>({ max: MAX_ENTRIES });

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** A stopped cluster is always read again, so that it resumes at once. While `system` is down, the last state holds. */
  async stopped(cluster: ClusterId): Promise<Stopped> {
    const entry = this.#entryOf(cluster);
    const now = Date.now();
    const waits = entry.stopped !== undefined || now >= entry.expiresAt;
    if (!waits && now < entry.refreshAt) return undefined;
    entry.refreshAt = now + REFRESH_MS;
    const reading = entry.reads.read().catch(() => undefined);
    const settled = within(WAIT_MS, reading)
      .catch(() => undefined)
      .then(() => (entry.expiresAt = Math.max(entry.expiresAt, now + MAX_AGE_MS)));
    this.#deps.keep(Promise.all([reading, settled]));
    if (waits) await settled;
    return entry.stopped;
  }

  /** As of the last read. Undefined for the operator's clusters. */
  ownerOf({ uid }: ClusterId): string | undefined {
    return this.#entries.get(uid)?.owner;
  }

  #entryOf(cluster: ClusterId): Entry {
    const cached = this.#entries.get(cluster.uid);
    if (cached !== undefined) return cached;
    const reads = new PacedReads<void, void>(async () => [
      await this.#refresh(cluster, entry).catch((error: unknown) =>
        logPlatformError(`checking whether cluster ${cluster.name} is suspended`, error),
      ),
    ]);
    const entry: Entry = { stopped: undefined, readAt: 0, refreshAt: 0, expiresAt: 0, confirmAt: 0, reads };
    this.#entries.set(cluster.uid, entry);
    return entry;
  }

  async #refresh(cluster: ClusterId, entry: Entry): Promise<void> {
    const { system, directory } = this.#deps;
    const readAt = Date.now();
    const store = (stopped: Stopped): unknown => readAt >= entry.readAt && Object.assign(entry, { stopped, readAt });
    const seen = await stateIn(system().passive.records, cluster, entry);
    const isConfirmed = seen === entry.stopped && readAt < entry.confirmAt;
    // The replica may not have heard of a new cluster yet.
    if (seen !== 'deleted') store(seen);
    if (seen === undefined || isConfirmed) return;
    entry.confirmAt = readAt + CONFIRM_INTERVAL_MS;
    const current = await stateIn(system().records, cluster, entry);
    // A restore from a backup can publish a cluster before its object.
    store(current === 'deleted' && (await directory.find(cluster.name))?.uid === cluster.uid ? undefined : current);
  }
}

/** Also notes the cluster's owner in `entry`. */
async function stateIn(system: Keyspace, { name, uid }: ClusterId, entry: Entry): Promise<Stopped> {
  const { inDirectory } = traitsOf(uid);
  const object = await readCluster(system, inDirectory ? name : 'default').catch(ifAbsent);
  if (inDirectory && (object === undefined || initialRef(object).uid !== uid)) return 'deleted';
  entry.owner = object && ownerOf(object);
  return object?.spec.suspended === true ? 'suspended' : undefined;
}
