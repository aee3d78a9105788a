import { bootstrap } from '../../src/apiserver/bootstrap/index.ts';
import { forgetPolicy } from '../../src/apiserver/policy/bundle.ts';
import { generateRootKey, operatorToken } from '../../src/apiserver/tenants/root-key.ts';
import type { Tenant } from '../../src/apiserver/tenants/tenant.ts';
import { IsolateDeployment } from '../../src/deployment/deployment.ts';
import type { Isolates } from '../../src/deployment/environment.ts';
import { errorResponse, Router } from '../../src/deployment/router.ts';
import { latestInMain } from '../../src/keyspace/combine.ts';
import { cachesOf } from '../../src/keyspace/layers/caches.ts';
import type { OpenShard } from '../../src/keyspace/layers/sharded.ts';
import { PurgeError } from '../../src/keyspace/routing/purge.ts';
import { TenantMemory } from '../../src/keyspace/routing/tenant-memory.ts';
import { ShardDeletedError } from '../../src/keyspace/routing/tombstone.ts';
import { partsOf } from '../../src/keyspace/shared/view.ts';
import type { TenantUid } from '../../src/machinery/api/identity.ts';
import type { Bindings } from '../../src/protocol/bindings.ts';
import { tenantUidOf } from '../../src/protocol/groups/placement.ts';
import { ShardAbsentError, StorageLostError, type Store } from '../../src/protocol/storage/keyspace.ts';
import { type MemoryKeyspace, memoryKeyspace } from './memory-keyspace.ts';
import { unreplicatedView } from './view.ts';

const METHODS = ['get', 'list', 'propose', 'watch', 'policyRevision', 'policyChanges', 'work'] as const;

/** What the isolates of one deployment share. */
export class MemoryStorage {
  /** By tenant uid, or `UID/SHARD` beside `main`. With values as replicas would store them. */
  readonly shards = new Map<string, MemoryKeyspace>();
  readonly purged = new Set<string>();
  /** By tenant uid, the replicas that cannot be purged. */
  readonly damaged = new Map<string, number[]>();
  /** The shards of `default` and `system` whose creation is on record. */
  readonly created = new Set<string>();
  /** Runs before every call; throw to fail it. */
  intercept: ((uid: string, method: keyof Store, args: unknown[]) => unknown) | undefined;

  keyspace(uid: string, create = false, existed?: (shard: string) => Promise<boolean>): Store {
    const name = uid.split('/')[1] ?? 'main';
    const call = async (method: keyof Store, args: unknown[]): Promise<unknown> => {
      await this.intercept?.(uid, method, args);
      if (this.purged.has(uid)) throw new ShardDeletedError();
      if (!this.shards.has(uid) && (await existed?.(name)) && !this.shards.has(uid))
        throw new StorageLostError({ shard: name, missing: [1, 2, 3], survivors: [], unreachable: [] });
      if (create && !this.shards.has(uid)) this.shards.set(uid, memoryKeyspace());
      const shard = this.shards.get(uid);
      if (shard === undefined) throw new ShardAbsentError('the shard has not been created');
      return Reflect.apply(shard[method], shard, args);
    };
    return Object.fromEntries(METHODS.map((method) => [method, (...args: unknown[]) => call(method, args)])) as never;
  }
}

/** One isolate. The policy cache is module state, so use `default` and `system` of one storage at a time. */
export class MemoryDeployment extends IsolateDeployment {
  readonly storage: MemoryStorage;
  operatorToken = '';
  /** The work that has outlived its request. */
  readonly background: ReadonlySet<Promise<unknown>>;
  readonly #router = new Router(this);

  constructor(env: Bindings, storage: MemoryStorage = new MemoryStorage(), isolates?: Isolates) {
    const background = new Set<Promise<unknown>>();
    super({
      env,
      isolates,
      keep(work) {
        background.add(work);
        void work.finally(() => background.delete(work));
      },
      creations: {
        has: async (uid, shard) => storage.created.has(`${uid}/${shard}`),
        add: async (uid, shard) => void storage.created.add(`${uid}/${shard}`),
      },
      connect(tenant) {
        const { uid, create, isNew, existed, decorate, memory = new TenantMemory() } = tenant;
        const open: OpenShard = (name) => {
          const keyspace = storage.keyspace(
            name === 'main' ? uid : `${uid}/${name}`,
            create,
            isNew ? undefined : existed,
          );
          return {
            view: ((name === 'main' && decorate) || partsOf)(keyspace),
            floor: cachesOf(memory.shard(name)).floor,
          };
        };
        const latestRevision = latestInMain(tenant.shards, () => storage.shards.get(uid)?.latestRevision() ?? 0);
        return () => unreplicatedView(tenant, open, latestRevision);
      },
      sideGroups: {
        async look({ uid, shard }) {
          const name = `${uid}/${shard}`;
          return {
            state: storage.purged.has(name) ? 'purged' : storage.shards.has(name) ? 'used' : 'unused',
            unreachable: [],
          };
        },
        found: ({ uid, shard, members }) =>
          storage
            .keyspace(`${uid}/${shard}`, true)
            .work(1)
            .then(() => members),
        async purge({ uid, shard }) {
          storage.shards.delete(`${uid}/${shard}`);
          storage.purged.add(`${uid}/${shard}`);
        },
      },
      async purge({ uid }, lost = []) {
        const damaged = storage.damaged.get(uid)?.find((id) => !lost.includes(id));
        if (damaged !== undefined) throw new PurgeError(damaged, 'its file is damaged');
        storage.shards.delete(uid);
        storage.purged.add(uid);
      },
    });
    this.storage = storage;
    this.background = background;
    for (const { ref } of [this.defaultRuntime, this.systemRuntime]) forgetPolicy(ref.uid);
  }

  async fetch(request: Request): Promise<Response> {
    try {
      return await this.#router.route(request);
    } catch (error) {
      return errorResponse(error, request);
    }
  }

  /** A serving tenant without a Cluster object. */
  async create(name: string, settings: Record<string, unknown> = {}): Promise<Tenant> {
    const ref = { ...this.system.ref, name, uid: tenantUidOf(crypto.randomUUID()) as TenantUid };
    const tenant = this.open(name === 'default' ? this.defaultRuntime.ref : ref);
    await tenant.updateSettings((stored) => ({ ...stored, settings }));
    await this.publish(tenant.ref);
    await bootstrap(await tenant.config(), tenant.ref.uid, tenant.keyspace(), this.now());
    return tenant;
  }
}

/** A deployment in which `system` exists. No control loops run. */
export async function memoryDeployment(
  bindings: Bindings = {},
  storage?: MemoryStorage,
  isolates?: Isolates,
): Promise<MemoryDeployment> {
  const placement = JSON.stringify({ replicas: 3, locations: ['wnam'] });
  const env = { GUNWALE_ROOT_KEY: generateRootKey(), GUNWALE_PLACEMENT: placement, ...bindings };
  const deployment = new MemoryDeployment(env, storage, isolates);
  deployment.operatorToken = await operatorToken(env.GUNWALE_ROOT_KEY);
  const headers = { authorization: `Bearer ${deployment.operatorToken}` };
  const response = await deployment.fetch(new Request('https://test/clusters/system/version', { headers }));
  if (!response.ok) throw new Error(await response.text());
  // It would put this storage's policy into the cache of the next deployment.
  await Promise.all(deployment.background);
  return deployment;
}
