import type { Config } from '../apiserver/config/index.ts';
import { TenantCache } from '../apiserver/policy/tenant-cache.ts';
import { Directory } from '../apiserver/tenants/directory.ts';
import type { Deployment, Tenant, TenantRef } from '../apiserver/tenants/tenant.ts';
import { type SideGroups, sideGroups } from '../keyspace/admin/side-groups.ts';
import { ifShardGone } from '../keyspace/routing/tombstone.ts';
import { MAIN, shardNames } from '../keyspace/shared/shards.ts';
import type { TenantUid } from '../machinery/api/identity.ts';
import type { Bindings } from '../protocol/bindings.ts';
import { traitsOfName } from '../protocol/cluster-traits.ts';
import { type CreationRecord, creationRecord } from '../protocol/groups/creation.ts';
import { folderShards } from '../protocol/groups/folder-shards.ts';
import type { Placement } from '../protocol/groups/placement.ts';
import { type Condition, type Operation, PLAIN_META } from '../protocol/storage/keyspace.ts';
import { isolateMemory } from '../util/memory-budget.ts';
import type { Call } from './call.ts';
import { type Environment, type Isolates, type Platform, readEnvironment } from './environment.ts';
import { type ClusterId, IsolateGate } from './isolates/gate.ts';
import { notServing } from './not-serving.ts';
import { Repairs } from './repairs.ts';
import { TenantRuntime } from './runtime.ts';
import { serveCall } from './serve-call.ts';
import { TenantHandle } from './tenant-handle.ts';

/** An outbox row needs a write to go with. */
const RECONCILE_KEY = '/gunwale/reconcile';

/** A deployment as one isolate sees it: the directory, and the runtimes of recently used tenants. */
export class IsolateDeployment implements Deployment {
  readonly env: Bindings;
  readonly environment: Environment;
  readonly placement: Placement;
  readonly system: Tenant;
  readonly directory: Directory;
  /** These two are never evicted. */
  readonly defaultRuntime: TenantRuntime;
  readonly systemRuntime: TenantRuntime;
  readonly creations: CreationRecord;
  readonly sideGroups: SideGroups;
  readonly repairs: Repairs;
  readonly #platform: Platform;
  /** Only with isolates, and with the root key that `system` needs. */
  readonly #gate: IsolateGate | undefined;
  readonly #runtimes = new TenantCache<TenantRuntime>(isolateMemory, (runtime) => runtime.release());

  /** Throws 503 if a binding is missing or invalid. */
  constructor(platform: Platform) {
    const environment = readEnvironment(platform.env);
    this.#platform = platform;
    this.env = platform.env;
    this.environment = environment;
    this.placement = environment.systemRef.placement;
    this.creations = platform.creations ?? creationRecord(platform.env);
    const groups = platform.sideGroups ?? sideGroups(platform.env);
    this.sideGroups = {
      ...groups,
      purge: async (ref, lost) => {
        if (ref.uid === this.defaultRuntime.ref.uid) await this.updateFolder();
        return groups.purge(ref, lost);
      },
    };
    this.repairs = new Repairs(this, this.creations);
    this.defaultRuntime = this.#newRuntime(environment.defaultRef);
    this.systemRuntime = this.#newRuntime(environment.systemRef, this);
    this.system = this.open(environment.systemRef);
    this.directory = new Directory(this.systemRuntime.view);
    if (platform.isolates !== undefined && environment.rootKey !== undefined)
      this.#gate = new IsolateGate({
        system: this.systemRuntime.view,
        directory: this.directory,
        keep: (work) => this.keep(work),
      });
  }

  #newRuntime(ref: TenantRef, deployment?: Deployment): TenantRuntime {
    const existed = (shard: string): Promise<boolean> => this.#existed(ref, shard);
    return new TenantRuntime(ref, { platform: this.#platform, environment: this.environment, deployment, existed });
  }

  /** A created cluster serves only after it is published, so its directory entry is the record. */
  async #existed({ name, uid }: TenantRef, shard: string): Promise<boolean> {
    if (this.reserved(uid) !== undefined) return this.creations.has(uid, shard);
    return this.directory.cached(name)?.uid === uid || (await this.directory.find(name))?.uid === uid;
  }

  /** Founds the shards of `default` or `system` that never existed, and records all. It must precede their first write. */
  async recordCreation(runtime: TenantRuntime): Promise<void> {
    const [{ uid }, names] = [runtime.ref, shardNames(runtime.source.shards)];
    if ((await Promise.all(names.map((name) => this.creations.has(uid, name)))).every(Boolean)) return;
    // This read goes to every shard.
    await runtime.creatingView().outbox.work(1);
    await Promise.all(names.map((name) => this.creations.add(uid, name)));
  }

  /** Removes from a local data folder the shards that `default` no longer has. */
  async updateFolder(): Promise<void> {
    const { ref, source } = this.defaultRuntime;
    if (source.shards.length === 0) return;
    const current = (await this.open(ref).settings())?.shards?.map(({ name }) => name);
    if (current !== undefined) await folderShards(this.env, { current });
  }

  async foundAgain(ref: TenantRef): Promise<void> {
    const runtime = this.runtimeOf(ref);
    const { existed: _existed, memory: _memory, onRetired: _onRetired, ...tenant } = runtime.shards();
    const { shards } = runtime.source;
    const keyspace = this.#platform.connect({
      ...tenant,
      shards,
      replicas: ref.members,
      create: true,
      rebuilt: true,
    })();
    await keyspace.replicas.outboxOf(MAIN)!.work(1);
    await Promise.all(shards.map(({ name }) => keyspace.replicas.outboxOf(name)?.work(1).catch(ifShardGone)));
    if (this.reserved(ref.uid) !== undefined) await this.creations.add(ref.uid, MAIN, ref.members);
  }

  keep(work: Promise<unknown>): void {
    this.#platform.keep(work);
  }

  now(): Date {
    return new Date();
  }

  /** The runtime of `default` or `system`. */
  reserved(uid: TenantUid): TenantRuntime | undefined {
    return [this.defaultRuntime, this.systemRuntime].find(({ ref }) => ref.uid === uid);
  }

  /** A tenant's runtime, if this isolate holds one. */
  loaded(uid: TenantUid): TenantRuntime | undefined {
    return this.reserved(uid) ?? this.#runtimes.get(uid);
  }

  runtimeOf(ref: TenantRef): TenantRuntime {
    const cached = this.#runtimes.get(ref.uid);
    cached?.relocate(ref);
    if (cached !== undefined) this.measure(cached);
    const existing = cached ?? this.reserved(ref.uid);
    if (existing !== undefined) return existing;
    const runtime = this.#newRuntime(ref);
    this.#runtimes.set(ref.uid, runtime, runtime.bytes);
    return runtime;
  }

  get isolates(): Isolates | undefined {
    return this.#platform.isolates;
  }

  /** `system` needs the root key and every cluster, so it stays in the shared Worker. */
  #isolatesOf(uid: TenantUid): Isolates | undefined {
    return uid === this.systemRuntime.ref.uid ? undefined : this.isolates;
  }

  servesHere(uid: TenantUid): boolean {
    return this.#isolatesOf(uid) === undefined;
  }

  /** Every call of a cluster's API passes here. Throws if the cluster is not serving. */
  serve(runtime: TenantRuntime, call: Call): Promise<Response> {
    const isolates = this.#isolatesOf(runtime.ref.uid);
    return isolates === undefined ? serveCall(runtime, call) : this.#serveIsolated(isolates, runtime, call);
  }

  async #serveIsolated(isolates: Isolates, runtime: TenantRuntime, call: Call): Promise<Response> {
    await this.#requireServing(runtime);
    const isStopped = (): Promise<boolean> => this.isIsolateStopped(runtime.ref);
    const response = await isolates.serve(runtime, this.environment, call, isStopped, this.#gate?.ownerOf(runtime.ref));
    // An isolate that is stopped during a request sees only that its storage fails.
    if (response.status >= 500)
      await this.#requireServing(runtime).catch(async (error: unknown) => {
        await response.body?.cancel();
        throw error;
      });
    return response;
  }

  async #requireServing(runtime: TenantRuntime): Promise<void> {
    const stopped = await this.#gate?.stopped(runtime.ref);
    // The name may belong to another cluster by now.
    if (stopped === 'deleted') runtime.doubts++;
    if (stopped !== undefined) throw notServing(runtime.ref.name, stopped);
  }

  /** Whether a cluster with an isolate of its own is suspended or deleted, whatever its own storage says. */
  async isIsolateStopped(cluster: ClusterId): Promise<boolean> {
    return !this.servesHere(cluster.uid) && (await this.#gate?.stopped(cluster)) !== undefined;
  }

  /** Sends what was counted here for a tenant to its Telemetry object. */
  async reportMetrics(uid: TenantUid): Promise<void> {
    const runtime = this.loaded(uid);
    await Promise.all([
      runtime?.instruments?.reporter?.reportGrowth(),
      runtime && this.#isolatesOf(uid)?.reportMetrics(runtime.ref),
    ]);
  }

  /** Reports what a runtime has grown to. */
  measure(runtime: TenantRuntime): void {
    this.#runtimes.resize(runtime.ref.uid, runtime, runtime.bytes);
  }

  evict(uid: TenantUid): void {
    this.#runtimes.delete(uid);
  }

  open(ref: TenantRef): Tenant {
    const runtime = (): TenantRuntime => this.runtimeOf(ref);
    const api: Tenant['api'] = (request) => this.serve(runtime(), { access: 'management', request });
    return new TenantHandle(ref, runtime, api, {
      settings: () => runtime().source.firstRecord(ref, () => this.#defaultConfig()),
      record: async () => this.reserved(ref.uid) && this.recordCreation(runtime()),
    });
  }

  /** An isolate that has not served `default` may be in another jurisdiction, so it does not load that cluster's policy. */
  async #defaultConfig(): Promise<Config | undefined> {
    const runtime = this.defaultRuntime;
    if (runtime.instruments !== undefined) return (await runtime.server())?.config;
    const stored = await this.open(runtime.ref).settings();
    return stored && runtime.configOf(stored);
  }

  async find(name: string, freshness?: 'asLastRead'): Promise<Tenant | undefined> {
    if (name === 'system') return this.system;
    const ref = name === 'default' ? this.defaultRuntime.ref : await this.directory.find(name, freshness);
    return ref && this.open(ref);
  }

  async publish(ref: TenantRef, conditions?: Condition[]): Promise<boolean> {
    if (this.reserved(ref.uid) === undefined) return this.directory.publish(ref, conditions);
    await this.creations.add(ref.uid, MAIN, ref.members);
    return true;
  }

  unpublish(ref: TenantRef): Promise<void> {
    return this.directory.unpublish(ref);
  }

  async purge(ref: TenantRef, lost?: readonly number[]): Promise<void> {
    if (this.reserved(ref.uid) !== undefined) throw new TypeError(`cluster ${ref.name} cannot be purged`);
    await this.#platform.purge(ref, lost);
    this.evict(ref.uid);
  }

  async requestReconcile(name: string): Promise<void> {
    const record = { key: RECONCILE_KEY, value: new TextEncoder().encode(name), meta: PLAIN_META };
    const operations: Operation[] = [{ type: 'put', ...record, work: [{ loop: 'cluster', item: name }] }];
    await this.system.keyspace().propose({ conditions: [], operations });
  }

  async urlOf(name: string): Promise<string> {
    const origin =
      this.env.GUNWALE_URL?.replace(/\/$/, '') || (await this.systemRuntime.server())?.stored?.origin || '';
    return traitsOfName(name).servedAtRoot ? origin : `${origin}/clusters/${name}`;
  }
}
