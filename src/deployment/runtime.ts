import { resyncIfStale } from '../apiserver/bootstrap/marker.ts';
import type { Config } from '../apiserver/config/index.ts';
import { currentPolicy, forgetPolicy, passivePolicy, policyFor } from '../apiserver/policy/bundle.ts';
import type { ClientRequest } from '../apiserver/request/client-request.ts';
import { DirectRequest, type ServerRequest } from '../apiserver/request/direct.ts';
import type { ReplayableRequest } from '../apiserver/request/replayable.ts';
import { createServer, type Instruments, instrumentsOf, type Server } from '../apiserver/server.ts';
import { isSameRef } from '../apiserver/tenants/directory.ts';
import { DataKeys } from '../apiserver/tenants/encryption/data-keys.ts';
import { encryptingKeyspace } from '../apiserver/tenants/encryption/keyspace.ts';
import { PacedReads } from '../apiserver/tenants/paced-reads.ts';
import { RecentValue } from '../apiserver/tenants/recent-value.ts';
import {
  decodeVersionOnly,
  decryptSettings,
  decryptSettingsWith,
  encodeVersionOnly,
  encryptSettings,
  ifAbsent,
  type StoredSettings,
} from '../apiserver/tenants/settings.ts';
import type { SettingsSource, TenantSource } from '../apiserver/tenants/settings-source.ts';
import { shardsOf } from '../apiserver/tenants/settings-source.ts';
import type { Deployment, TenantRef } from '../apiserver/tenants/tenant.ts';
import { configOf, type DeploymentConfig } from '../apiserver/tenants/tenant-config.ts';
import { TenantMemory } from '../keyspace/routing/tenant-memory.ts';
import type { ShardedTenant } from '../keyspace/routing/tenant-routes.ts';
import { ShardDeletedError } from '../keyspace/routing/tombstone.ts';
import { type ShardSpec, shardNames } from '../keyspace/shared/shards.ts';
import { type KeyspaceView, partsOf, unauthenticatedBudget } from '../keyspace/shared/view.ts';
import { management } from '../management/hooks.ts';
import { traitsOf } from '../protocol/cluster-traits.ts';
import { logPlatformError } from '../protocol/platform-errors.ts';
import { EPOCH_HEADER, EpochEndedError } from '../protocol/storage/epoch.ts';
import { type Revision, type StoredRecord, UnavailableError } from '../protocol/storage/keyspace.ts';
import { elapsedSince } from '../util/elapsed.ts';
import { type Platform, requireRootKey } from './environment.ts';
import { notServing } from './not-serving.ts';
import { observer } from './observer.ts';
import { type SettingsReader, unlessSuspended, whileSuspended } from './suspension.ts';

/** Estimated size of a tenant's server and keyspace client. Policy and record caches count themselves. */
const BASE_BYTES = 96 << 10;
/** Memory for each byte of the settings record, which is held decrypted, parsed and compiled. */
const SETTINGS_EXPANSION = 3;
const RECHECK_MS = 5000;
/** How often a request is served before it gets the rejection that a change of settings has caused. */
const SETTINGS_ATTEMPTS = 20;

export interface RuntimeDeps {
  platform: Pick<Platform, 'env' | 'keep' | 'connect'>;
  environment: DeploymentConfig;
  /** For `system` only. */
  deployment?: Deployment;
  /** Whether the creation of one of the tenant's shards is on record. */
  existed?: (shard: string) => Promise<boolean>;
}

type PolicySource = typeof policyFor;
/** The server's entry point: for clients, or past authentication. */
export type Entry = 'fetch' | 'loopback';

export const hasCredentials = (request: ClientRequest): boolean => request.headers.get('authorization') !== null;

const isServing = (server: Server | undefined): boolean => server !== undefined && server.stored?.state === undefined;

async function repeatable(request: ServerRequest): Promise<() => ClientRequest> {
  if (request instanceof DirectRequest || request.body === null) return () => request;
  const body = await request.arrayBuffer();
  return () => new Request(request, { body });
}

/** All that an isolate holds of one tenant. */
export class TenantRuntime {
  /** Whether the tenant is known to be deleted, which is final. */
  deleted = false;
  /** Counts the responses that a newer directory entry could have changed. */
  doubts = 0;
  readonly #deps: RuntimeDeps;
  readonly #memory = new TenantMemory();
  readonly #dataKeys = new DataKeys(async (record) => (await this.decrypt(record)).encryption);
  /** A 401 may come from outdated settings, but anyone can cause one. */
  readonly #checks = unauthenticatedBudget();
  /** For requests to a tenant that was not serving when last seen: without credentials, and with them. */
  readonly #searches = unauthenticatedBudget();
  readonly #rereads = new PacedReads<void, Server | undefined>(async () => [await this.server(currentPolicy)]);
  readonly #whileSuspended = whileSuspended();
  #recentPolicy: RecentValue<void> | undefined;
  #ref: TenantRef;
  #connection: (() => KeyspaceView) | undefined;
  /** From the settings of the latest server. */
  #storedShards: readonly ShardSpec[] | undefined;
  #instruments: Instruments | undefined;
  #latest: { revision: Revision; source: SettingsSource; server: Server } | undefined;
  /** The source that the stored objects were last compared with. */
  #checked: SettingsSource | undefined;
  /** Set from a failed comparison until a request repeats it. */
  #checkFailedAt: number | undefined;
  #absent = false;
  #settingsBytes = 0;

  constructor(ref: TenantRef, deps: RuntimeDeps) {
    this.#ref = ref;
    this.#deps = deps;
  }

  get ref(): TenantRef {
    return this.#ref;
  }

  get source(): TenantSource {
    return this.#deps.environment.source.of(this.#ref.uid);
  }

  /** Undefined until the first server is built. */
  get instruments(): Instruments | undefined {
    return this.#instruments;
  }

  /** As last seen. */
  get suspended(): boolean {
    return this.#latest?.server.stored?.state === 'suspended';
  }

  get bytes(): number {
    return BASE_BYTES + this.#settingsBytes + (this.#instruments?.metrics.limit.bytes ?? 0);
  }

  /** Takes another directory entry of the same tenant. */
  relocate(ref: TenantRef): void {
    if (!isSameRef(ref, this.#ref)) this.#connection = undefined;
    this.#ref = ref;
  }

  /** Frees the caches. Requests in progress continue. */
  release(): void {
    forgetPolicy(this.#ref.uid);
  }

  /** Makes the next request build the server again. */
  resetServer(): void {
    if (this.#latest !== undefined) this.#latest.revision = -1;
  }

  readonly view = (): KeyspaceView => {
    this.#connection ??= this.#deps.platform.connect(this.shards());
    return this.#connection();
  };

  /** For a caller that has read the settings itself. */
  viewWith(shards: readonly ShardSpec[]): KeyspaceView {
    return this.#isMappedBy(shards) ? this.view() : this.#deps.platform.connect({ ...this.shards(), shards })();
  }

  #isMappedBy(shards: readonly ShardSpec[]): boolean {
    return JSON.stringify(shards) === JSON.stringify(this.#storedShards ?? this.source.shards);
  }

  /** Creates the shards on first use. */
  creatingView(options: Pick<ShardedTenant, 'isNew'> = {}): KeyspaceView {
    return this.#deps.platform.connect({ ...this.shards(), shards: this.source.shards, ...options, create: true })();
  }

  readonly shards = (): ShardedTenant => ({
    uid: this.#ref.uid,
    name: this.#ref.name,
    replicas: this.#ref.members,
    together: this.#deps.environment.source.defaultTenant.together,
    shards: this.#storedShards ?? this.source.shards,
    onRetired: () => this.server(currentPolicy),
    create: !this.source.needsRecord,
    // Only a change of the map founds the shards that it adds.
    existed: async (shard) =>
      !shardNames(this.source.shards).includes(shard) || (await this.#deps.existed?.(shard)) === true,
    placement: this.#placement,
    memory: this.#memory,
    decorate: (client) => {
      const store = observer.keyspace?.(this.#ref.name, client) ?? client;
      return { ...partsOf(store), records: encryptingKeyspace(store, this.#dataKeys) };
    },
  });

  /** `default` and `system` follow `GUNWALE_PLACEMENT`, and get no location hint without it. */
  get #placement(): TenantRef['placement'] | undefined {
    return traitsOf(this.#ref.uid).inDirectory ? this.#ref.placement : undefined;
  }

  get rootKey(): string {
    return requireRootKey(this.#deps.platform.env);
  }

  /** Without a key, the settings record holds only the version, if it exists. */
  get #hasKeys(): boolean {
    const { rootKey, delegated } = this.#deps.environment;
    return (rootKey ?? delegated) !== undefined;
  }

  async encrypt(stored: StoredSettings): Promise<Uint8Array> {
    const isKeyless = !this.#hasKeys && !this.source.needsRecord && stored.kubernetesVersion !== undefined;
    return isKeyless ? encodeVersionOnly(stored) : encryptSettings(stored, this.rootKey, this.#ref.uid);
  }

  async decrypt({ value }: StoredRecord): Promise<StoredSettings> {
    const version = this.source.needsRecord ? undefined : decodeVersionOnly(value);
    if (version !== undefined)
      return { ...(await this.source.firstRecord(this.#ref, async () => undefined)), ...version };
    const { delegated } = this.#deps.environment;
    if (delegated !== undefined) return decryptSettingsWith(value, delegated.settingsKeys);
    return decryptSettings(value, this.rootKey, this.#ref.uid);
  }

  configOf(stored: StoredSettings | undefined): Promise<Config> {
    return configOf(this.#ref, stored, this.#deps.environment);
  }

  /** The server for the settings in the policy from `source`, in any state. Undefined if the tenant does not exist. */
  async server(source: PolicySource = policyFor): Promise<Server | undefined> {
    let record: StoredRecord | undefined;
    try {
      record = (await this.#settingsReader(source)(this.#ref.uid, this.view())).settings;
      this.#dataKeys.note(record);
    } catch (error) {
      this.noteError(error);
      ifAbsent(error);
    }
    this.#absent = record === undefined && this.source.needsRecord;
    return this.#absent ? undefined : this.serverFor(record);
  }

  #settingsReader(source: PolicySource): SettingsReader {
    if (this.#latest !== undefined) return this.suspended ? this.#whileSuspended : source;
    return unlessSuspended(source, async (record) => (await this.serverFor(record)).stored?.state === 'suspended');
  }

  /** A server for this settings record or a newer one. */
  async serverFor(record: StoredRecord | undefined): Promise<Server> {
    const revision = record?.modRevision ?? 0;
    const { source } = this.#deps.environment;
    if (this.#latest?.source !== source) this.resetServer();
    if (this.#latest !== undefined && this.#latest.revision >= revision) {
      if (this.#checkFailedAt !== undefined && elapsedSince(this.#checkFailedAt) >= RECHECK_MS)
        this.#checkSynced(this.#latest.server, source);
      return this.#latest.server;
    }
    const stored = record && (await this.decrypt(record));
    const config = await this.configOf(stored);
    // A concurrent request may have built the server meanwhile.
    if (this.#latest === undefined || this.#latest.revision < revision) {
      if (!this.#isMappedBy(shardsOf(this.source, stored))) this.#connection = undefined;
      this.#storedShards = stored?.shards;
      this.#checkSynced({ config, stored }, source);
      this.#latest = { revision, source, server: this.#build(config, stored, revision) };
      this.#memory.moved(stored?.moved, config.tenant.shards);
      this.deleted ||= stored?.state === 'deleted';
      this.#settingsBytes = SETTINGS_EXPANSION * (record?.value.length ?? 0);
    }
    return this.#latest.server;
  }

  #checkSynced({ config, stored }: Pick<Server, 'config' | 'stored'>, source: SettingsSource): void {
    // The ingress domain is a binding.
    const followsBindings = source.changesWithoutWrite || config.ingress !== 'off';
    if (!followsBindings || stored?.state !== undefined || this.#checked === source) return;
    this.#checkFailedAt = undefined;
    const restarted = this.#checked === undefined && this.source.restartsWithIsolate;
    this.#checked = source;
    const check = resyncIfStale(this.view(), config, restarted).catch((error: unknown) => {
      this.#checked = undefined;
      this.#checkFailedAt = Date.now();
      logPlatformError('checking for changed settings', error);
    });
    this.#deps.platform.keep(check);
  }

  #build(config: Config, stored: StoredSettings | undefined, revision: Revision): Server {
    const { platform, deployment } = this.#deps;
    const { env, keep } = platform;
    this.#instruments ??= instrumentsOf(env, this.shards, keep);
    return createServer(env, {
      ...this.#instruments,
      config,
      stored,
      keyspace: this.view,
      shards: this.shards,
      settingsRevision: this.#hasKeys || revision > 0 ? revision : undefined,
      onError: this.noteError,
      management,
      deployment,
      keep,
    });
  }

  readonly noteError = (error: unknown): void => {
    // A request to `system` can meet another cluster's purged shard. Built-in clusters are never deleted.
    this.deleted ||= error instanceof ShardDeletedError && traitsOf(this.#ref.uid).inDirectory;
    if (error instanceof UnavailableError) this.doubts++;
  };

  /** The server if the tenant is serving. A cached or passive read may be behind, so only a quorum can say that it is not. */
  async servingServer(credentials = true): Promise<Server | undefined> {
    if (this.deleted) return undefined;
    const cached = this.#absent || this.suspended ? undefined : await this.server();
    if (isServing(cached)) return cached;
    if (this.deleted || !(credentials || this.#searches.take(Date.now()))) return undefined;
    const current = await this.#rereads.read();
    return isServing(current) ? current : undefined;
  }

  /** The server as of a recent passive read, or the last one while reads fail. Throws if the tenant is not serving. */
  async recentServer(): Promise<Server> {
    this.#recentPolicy ??= new RecentValue();
    const read = async (): Promise<void> => void (await this.server(passivePolicy));
    if (!this.deleted) await this.#recentPolicy.get({ read, keep: (work) => this.#deps.platform.keep(work) });
    const server = this.#latest?.server;
    if (this.deleted || server === undefined || !isServing(server)) throw this.notServing();
    return server;
  }

  /** The error for a tenant that is not serving. */
  notServing(): Error {
    return notServing(this.#ref.name, this.deleted ? 'deleted' : this.#latest?.server.stored?.state);
  }

  /** Serves a request, and again whenever the settings turn out to have changed. Throws if the tenant is not serving. */
  async fetch(request: ReplayableRequest, entry: Entry = 'fetch'): Promise<Response> {
    const startedAt = Date.now();
    let server = await this.servingServer(hasCredentials(request));
    if (server === undefined) throw this.notServing();
    // A change of version can write the settings twice in a row.
    for (let attempt = 1; ; attempt++) {
      const response: Response = await server[entry](request);
      // These two are what outdated settings cause; see `RequestPolicy.pinSettings`.
      if (response.status !== 401 && response.status !== 429) return response;
      const source: PolicySource = response.status === 401 ? this.#afterUnauthorized(request) : policyFor;
      const newer: Server | undefined = await this.server(source).catch(() => server);
      if (newer !== server) await this.#requireSameEpoch(request, startedAt);
      if (newer === undefined || !isServing(newer)) throw this.notServing();
      if (newer === server || !request.canReplay || attempt === SETTINGS_ATTEMPTS) return response;
      server = newer;
    }
  }

  /**
   * For a request that met newer settings. The cached epoch may have been outdated when it arrived, so only the clock tells
   * whether it began before a restore. Clock skew matters only if it exceeds the duration of the restore.
   */
  async #requireSameEpoch({ method }: Pick<Request, 'method'>, startedAt: number): Promise<void> {
    if (method === 'GET' || method === 'HEAD' || this.#absent || this.deleted || this.suspended) return;
    if (startedAt <= (await policyFor(this.#ref.uid, this.view())).epoch.beganAt) throw new EpochEndedError();
  }

  #afterUnauthorized(request: ClientRequest): PolicySource {
    if (!this.#hasKeys) return policyFor;
    if (this.#checks.take(Date.now())) return passivePolicy;
    if (hasCredentials(request)) this.doubts++;
    return policyFor;
  }

  /** Serves a call of the server itself on the server that `select` gives, and again after each change of the settings. */
  async call(request: ServerRequest, select: () => Promise<Server | undefined>): Promise<Response> {
    const startedAt = Date.now();
    const repeat = await repeatable(request);
    for (let [server, attempt] = [await select(), 1]; server !== undefined; attempt++) {
      const response = await server.loopback(repeat());
      const newer: Server | undefined = response.status === 429 ? await select() : server;
      if (newer === server || attempt === SETTINGS_ATTEMPTS) return response;
      if (newer !== undefined && !request.headers.has(EPOCH_HEADER)) await this.#requireSameEpoch(request, startedAt);
      server = newer;
    }
    throw this.notServing();
  }
}
