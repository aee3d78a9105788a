import { type Config, parseConfig } from '../../../../src/apiserver/config/index.ts';
import type { ClusterObject } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { ifAbsent, type StoredSettings } from '../../../../src/apiserver/tenants/settings.ts';
import { storedTenantSource } from '../../../../src/apiserver/tenants/stored-source.ts';
import type { Deployment, SettingsChange, Tenant, TenantRef } from '../../../../src/apiserver/tenants/tenant.ts';
import { sideGroups } from '../../../../src/keyspace/admin/side-groups.ts';
import { keyspaceClient } from '../../../../src/keyspace/connect.ts';
import { fenced, type RunFence } from '../../../../src/keyspace/layers/fence.ts';
import { SharedRound } from '../../../../src/keyspace/layers/shared-round.ts';
import type { Route } from '../../../../src/keyspace/routing/route.ts';
import { TenantMemory } from '../../../../src/keyspace/routing/tenant-memory.ts';
import { routeOf, type ShardedTenant } from '../../../../src/keyspace/routing/tenant-routes.ts';
import type { ShardSpec } from '../../../../src/keyspace/shared/shards.ts';
import type { KeyspaceView } from '../../../../src/keyspace/shared/view.ts';
import type { ManagedCluster } from '../../../../src/management/operations.ts';
import type { Bindings } from '../../../../src/protocol/bindings.ts';
import { encodeStorageLimits, STORAGE_LIMITS_KEY } from '../../../../src/protocol/groups/replica-settings.ts';
import {
  type Keyspace,
  type Operation,
  PLAIN_META,
  SETTINGS_KEY,
  UnavailableError,
} from '../../../../src/protocol/storage/keyspace.ts';
import type { Place } from '../network.ts';
import { stubOf } from '../stub.ts';
import { Actor } from '../world.ts';
import type { Site } from './site.ts';

/** What the directory would say of a tenant. Its members stay the first ones, so new isolates must find the group. */
export interface Cluster {
  ref: TenantRef;
  shards: readonly ShardSpec[];
  config: Config;
  /** Whether its creation is on record. */
  created: boolean;
}

/** What all isolates share. */
export interface Installation {
  site: Site;
  system: Cluster;
  /** Whether a run of the controller is queued. */
  reconcile: boolean;
}

export function newCluster(ref: TenantRef, shards: readonly ShardSpec[], settings: object): Cluster {
  const tenant = { uid: ref.uid, name: ref.name, replicas: ref.members, shards };
  return { ref, shards, config: parseConfig(JSON.stringify({ ...settings, tenant })), created: false };
}

/** One life of a Worker's isolate. */
export class Worker implements Place {
  readonly name: string;
  readonly env: Bindings;
  /** Messages that it sends before `onFuse` is called. */
  fuse = Number.POSITIVE_INFINITY;
  onFuse: () => void = () => undefined;
  readonly #actor: Actor;
  readonly #installation: Installation;
  readonly #tenants = new Map<Cluster, Tenant>();

  constructor(name: string, installation: Installation) {
    const { site } = installation;
    this.name = name;
    this.#actor = new Actor(name);
    this.#installation = installation;
    const getByName = (object: string) => stubOf(this, site.at(object), site.world, site.network);
    this.env = { REPLICA: { getByName } } as unknown as Bindings;
  }

  actor(): Actor {
    return this.#actor;
  }

  gate(run: () => void): void {
    if (!this.#actor.alive) return;
    // The last message of an isolate may arrive after its successor has done the same work.
    const { network } = this.#installation.site;
    if (this.fuse === 1) network.straggler = this;
    run();
    network.straggler = undefined;
    if (--this.fuse === 0) this.onFuse();
  }

  tenant(cluster: Cluster): Tenant {
    if (!this.#tenants.has(cluster)) {
      const sharded = shardsOf(cluster);
      const first = keyspaceClient(this.env, sharded, this.#keep);
      const open: Open = (shards) =>
        (shards === cluster.shards ? first : keyspaceClient(this.env, { ...sharded, shards }, this.#keep))();
      this.#tenants.set(cluster, new PlainTenant(cluster, open, { shards: cluster.shards }));
    }
    return this.#tenants.get(cluster)!;
  }

  /** A route that knows only the first members. */
  route(cluster: Cluster, shard: string): Route {
    return routeOf(this.env, shardsOf(cluster), shard)!;
  }

  managed(cluster: Cluster): ManagedCluster {
    const installation = this.#installation;
    const deployment: Partial<Deployment> = {
      env: this.env,
      sideGroups: sideGroups(this.env),
      system: this.tenant(installation.system),
      now: () => new Date(Date.now()),
      keep: this.#keep,
      requestReconcile: async () => {
        installation.reconcile = true;
      },
    };
    const { name, uid } = cluster.ref;
    const object = { metadata: { name, uid }, spec: {} } as unknown as ClusterObject;
    return { deployment: deployment as Deployment, cluster: object, tenant: this.tenant(cluster) };
  }

  readonly #keep = (work: Promise<unknown>): void =>
    void work.catch((error) => this.#installation.site.world.fail(error));
}

export function shardsOf(cluster: Cluster): ShardedTenant {
  const { ref, shards } = cluster;
  const existed = async (): Promise<boolean> => cluster.created;
  const { uid, members: replicas, placement } = ref;
  return { uid, replicas, placement, shards, existed, together: false, memory: new TenantMemory() };
}

type Open = (shards: readonly ShardSpec[]) => KeyspaceView;

/** Stores its settings unencrypted, because WebCrypto completes outside the simulated clock. */
class PlainTenant implements Tenant {
  readonly ref: TenantRef;
  readonly source: Tenant['source'];
  readonly #fence: RunFence | undefined;
  readonly #fixed: readonly ShardSpec[] | undefined;
  readonly #cluster: Cluster;
  readonly #config: Config;
  readonly #open: Open;
  readonly #map: Pick<Cluster, 'shards'>;

  constructor(cluster: Cluster, open: Open, map: Pick<Cluster, 'shards'>, fence?: RunFence, isFixed = false) {
    [this.#fence, this.#fixed] = [fence, isFixed ? map.shards : undefined];
    [this.ref, this.#cluster, this.#config, this.#open, this.#map] = [cluster.ref, cluster, cluster.config, open, map];
    this.source = { ...storedTenantSource(), shards: [...cluster.shards] };
  }

  readonly keyspace = (): Keyspace => this.view().records;

  readonly view = (): KeyspaceView => {
    const view = this.#open(this.#fixed ?? this.#map.shards);
    return this.#fence ? fenced(view, this.#fence) : view;
  };

  async config(): Promise<Config> {
    await this.settings();
    return { ...this.#config, tenant: { ...this.#config.tenant, shards: [...this.#map.shards] } };
  }

  async settings(): Promise<StoredSettings | undefined> {
    return (await this.#read())?.stored;
  }

  async updateSettings(change: SettingsChange, alongside: Operation[] = []): Promise<StoredSettings> {
    for (const key = SETTINGS_KEY; ;) {
      const existing = await this.#read();
      const stored = await change(existing?.stored ?? ({ settings: {} } as StoredSettings));
      const { ok } = await this.keyspace().propose({
        conditions: [existing ? { type: 'revision', key, revision: existing.revision } : { type: 'absent', key }],
        operations: [
          { type: 'put', key, value: new TextEncoder().encode(JSON.stringify(stored)), meta: PLAIN_META },
          { type: 'put', key: STORAGE_LIMITS_KEY, value: encodeStorageLimits(this.#config), meta: PLAIN_META },
          ...alongside,
        ],
      });
      if (ok) this.#map.shards = stored.shards ?? this.#cluster.shards;
      if (ok) return stored;
    }
  }

  awaitReplicas(): never {
    throw new TypeError('the simulation revokes no credentials');
  }

  sharingRound(): Tenant {
    const round = new SharedRound((paths) => this.view().replicas.latestRevision(paths));
    return this.#overlaid((view) => round.share(view));
  }

  withLayer(layer: (records: Keyspace) => Keyspace): Tenant {
    return this.#overlaid((view) => ({ ...view, records: layer(view.records) }));
  }

  #overlaid(overlay: (view: KeyspaceView) => KeyspaceView): Tenant {
    return new PlainTenant(this.#cluster, (shards) => overlay(this.#open(shards)), this.#map, this.#fence);
  }

  withFence(fence: RunFence): Tenant {
    return new PlainTenant(this.#cluster, this.#open, this.#map, fence);
  }

  withShards(shards: readonly ShardSpec[]): Tenant {
    return new PlainTenant(this.#cluster, this.#open, { shards }, this.#fence, true);
  }

  create(): never {
    throw new TypeError('the simulation has no Cluster controller');
  }

  updateSettingsInSteps(): never {
    throw new TypeError('the simulation changes no version');
  }

  /** A restore calls it before it gives up a silent shard. The checks need a fixed map, so that attempt fails. */
  api(): never {
    if (this.ref.name === 'system') throw new UnavailableError('the simulation has no API server');
    throw new TypeError('the simulation has no API server');
  }

  async #read(): Promise<{ stored: StoredSettings; revision: number } | undefined> {
    const record = (await this.keyspace().get([SETTINGS_KEY], { type: 'linearizable' }).catch(ifAbsent))?.records[0];
    const stored = record && JSON.parse(new TextDecoder().decode(record.value));
    this.#map.shards = stored?.shards ?? this.#cluster.shards;
    return record && { stored, revision: record.modRevision };
  }
}
