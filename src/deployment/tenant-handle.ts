import * as v from 'valibot';
import { installDefinitionsIfRoom } from '../apiserver/bootstrap/gateway-install.ts';
import { isBootstrapped } from '../apiserver/bootstrap/index.ts';
import { gateFields } from '../apiserver/config/fields/gates.ts';
import type { Config } from '../apiserver/config/index.ts';
import type { ApiSettings } from '../apiserver/config/served-apis.ts';
import { notePolicyRevision } from '../apiserver/policy/bundle.ts';
import { CLUSTER_RESOURCE } from '../apiserver/tenants/cluster-resource.ts';
import {
  capacityError,
  ifAbsent,
  normalized,
  type StoredSettings,
  tenantSettingsError,
  underlyingState,
} from '../apiserver/tenants/settings.ts';
import type { TenantSource } from '../apiserver/tenants/settings-source.ts';
import { shardsOf } from '../apiserver/tenants/settings-source.ts';
import type { FirstBatch, SettingsChange, Tenant, TenantRef, UpdateOptions } from '../apiserver/tenants/tenant.ts';
import { fenced, type RunFence } from '../keyspace/layers/fence.ts';
import { SharedRound } from '../keyspace/layers/shared-round.ts';
import type { ShardSpec } from '../keyspace/shared/shards.ts';
import type { KeyspaceView } from '../keyspace/shared/view.ts';
import { releaseOf } from '../machinery/api/releases.ts';
import { badRequest, conflict, StatusError, tooManyRequests } from '../machinery/status/status.ts';
import type { VersionChange } from '../management/versions/change.ts';
import type { Transition } from '../management/versions/transition.ts';
import { traitsOfName } from '../protocol/cluster-traits.ts';
import { encodeStorageLimits, STORAGE_LIMITS_KEY } from '../protocol/groups/replica-settings.ts';
import { logPlatformError } from '../protocol/platform-errors.ts';
import { resyncOperation, WAKE_LOOPS } from '../protocol/services/controller-work.ts';
import { atRevision } from '../protocol/storage/at-revision.ts';
import {
  type Keyspace,
  type Operation,
  PLAIN_META,
  type Revision,
  SETTINGS_KEY,
} from '../protocol/storage/keyspace.ts';
import { OPERATION_KEY } from '../protocol/storage/operation-record.ts';
import { allSteps, type Steps } from '../util/steps.ts';
import { withLazyMap } from './lazy-map.ts';
import { noSuchCluster } from './not-serving.ts';
import type { TenantRuntime } from './runtime.ts';

const ATTEMPTS = 20;

const configurationOf = ({
  settings,
  inherited,
  deployment,
  keys,
  nodeAgents,
  nodes,
  limits,
  kubernetesVersion,
}: StoredSettings): string =>
  JSON.stringify([
    releaseOf({ kubernetesVersion }),
    settings,
    inherited,
    deployment,
    keys,
    nodeAgents,
    limits?.simulatedNodes,
    Boolean(nodes),
  ]);

/** A change of settings and the end of a restore or suspension are to a tenant what a restart is to kube-apiserver. */
const needsResync = (before: StoredSettings, after: StoredSettings): boolean =>
  after.state === undefined &&
  (before.state === 'restoring' || before.state === 'suspended' || configurationOf(before) !== configurationOf(after));

const versions = () => import('../management/versions/transition.ts');

interface Existing {
  stored: StoredSettings;
  revision: Revision;
}

/** The steps of a tenant's first change of settings. */
export interface Creation {
  /** What the change starts from. */
  settings(): Promise<StoredSettings>;
  /** Runs once the change is valid, and before it is stored. */
  record(): Promise<void>;
}

interface HandleOptions {
  /** From the settings that the handle has last read or written. The isolate's may be older. */
  map: { shards: readonly ShardSpec[] | undefined; isFixed?: true };
  round?: SharedRound | undefined;
  layer?: (records: Keyspace) => Keyspace;
  fence?: RunFence;
}

/** Finds the runtime at each call, so that holding a handle keeps nothing in memory. */
export class TenantHandle implements Tenant {
  readonly ref: TenantRef;
  readonly api: Tenant['api'];
  readonly #runtime: () => TenantRuntime;
  readonly #creation: Creation;
  readonly #options: HandleOptions;

  constructor(
    ref: TenantRef,
    runtime: () => TenantRuntime,
    api: Tenant['api'],
    creation: Creation,
    options?: HandleOptions,
  ) {
    this.#options = options ?? { map: { shards: ref.name === 'system' ? [] : undefined } };
    this.ref = ref;
    this.api = api;
    this.#runtime = runtime;
    this.#creation = creation;
  }

  get source(): TenantSource {
    return this.#runtime().source;
  }

  view(): KeyspaceView {
    const { map, layer } = this.#options;
    const open = (): KeyspaceView => this.#inRound(this.#mapped());
    const view = this.#fenced(
      map.shards ? open() : withLazyMap(open, async (read) => map.shards ?? this.settings(read)),
    );
    return layer ? { ...view, records: layer(view.records) } : view;
  }

  keyspace(): Keyspace {
    return this.view().records;
  }

  async awaitReplicas(): Promise<number> {
    if (this.#options.map.shards === undefined) await this.settings();
    const { policy, replicas } = this.#mapped();
    if (this.#options.map.shards?.length) await replicas.enforcePolicy(await policy.policyRevision());
    return replicas.awaitApplied();
  }

  #mapped(): KeyspaceView {
    const { shards } = this.#options.map;
    return shards ? this.#runtime().viewWith(shards) : this.#runtime().view();
  }

  #noteMap(stored: StoredSettings | undefined): void {
    const { map } = this.#options;
    if (!map.isFixed) map.shards = shardsOf(this.source, stored);
  }

  #inRound(keyspace: KeyspaceView): KeyspaceView {
    return this.#options.round?.share(keyspace) ?? keyspace;
  }

  #fenced(keyspace: KeyspaceView): KeyspaceView {
    const { fence } = this.#options;
    return fence ? fenced(keyspace, fence) : keyspace;
  }

  #with(options: Partial<HandleOptions>): Tenant {
    return new TenantHandle(this.ref, this.#runtime, this.api, this.#creation, { ...this.#options, ...options });
  }

  sharingRound(): Tenant {
    return this.#with({
      round: this.#options.round ?? new SharedRound((paths) => this.#mapped().replicas.latestRevision(paths)),
    });
  }

  withLayer(layer: (records: Keyspace) => Keyspace): Tenant {
    const inner = this.#options.layer;
    return this.#with({ layer: inner ? (records) => layer(inner(records)) : layer });
  }

  withFence(fence: RunFence): Tenant {
    return this.#with({ fence });
  }

  withShards(shards: readonly ShardSpec[]): Tenant {
    return this.#with({ map: { shards, isFixed: true }, round: undefined });
  }

  async create(batchOf: FirstBatch): Promise<Revision | undefined> {
    const prepare = async (): Promise<Operation[]> => {
      const { stored, alongside } = await batchOf(await this.#creation.settings(), (each) => this.#validate(each));
      return [...(await this.#operations(stored, false)), ...alongside];
    };
    const keyspace = this.#runtime().creatingView({ isNew: true });
    const [isFounded, operations] = await Promise.all([keyspace.replicas.bootstrap(), prepare()]);
    if (!isFounded) return undefined;
    const result = await this.#inRound(keyspace).records.propose({
      conditions: [SETTINGS_KEY, OPERATION_KEY].map((key) => ({ type: 'absent', key })),
      operations,
    });
    notePolicyRevision(this.ref.uid, result.policyRevision);
    if (!result.ok) return undefined;
    this.#noteMap(undefined);
    return result.revisions.at(-1);
  }

  async config(): Promise<Config> {
    const runtime = this.#runtime();
    const stored = await this.settings();
    if (stored === undefined && runtime.source.needsRecord) throw runtime.notServing();
    return runtime.configOf(stored);
  }

  async settings(freshness?: 'passive'): Promise<StoredSettings | undefined> {
    return (await this.#read(freshness && this.#runtime().view().passive.records))?.stored;
  }

  updateSettings(change: SettingsChange, alongside?: Operation[], options?: UpdateOptions): Promise<StoredSettings> {
    return allSteps(this.updateSettingsInSteps(change, alongside, options));
  }

  async *updateSettingsInSteps(
    change: SettingsChange,
    alongside: Operation[] = [],
    { dryRun, fenceFor, warnings, rebuild }: UpdateOptions = {},
  ): Steps<StoredSettings> {
    let transition: Transition | undefined;
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const existing = await this.#read();
      const state = existing?.stored.state;
      const changed = await change(existing?.stored ?? (await this.#creation.settings()), existing === undefined);
      const stored = normalized(changed);
      if (state === 'deleted' && stored.state !== state) throw noSuchCluster(this.ref.name);
      const versionChange = rebuild === 'begin' ? undefined : await this.#versionChange(existing?.stored, stored);
      if (versionChange !== undefined) {
        if (underlyingState(existing?.stored) === 'restoring' && rebuild === undefined)
          throw conflict(CLUSTER_RESOURCE, this.ref.name, 'its version cannot change until the restore is complete');
        transition ??= new (await versions()).Transition(this, warnings, rebuild ? undefined : existing?.stored.fence);
        if (!(yield* this.#clear(transition, versionChange, { existing, stored, dryRun, fenceFor }))) continue;
      } else if (rebuild === undefined && Date.now() < (changed.fence?.until ?? 0)) stored.fence = changed.fence;
      const operations = await this.#operations(stored, state !== undefined && stored.state === undefined);
      if (dryRun) return stored;
      const restarts = existing !== undefined && needsResync(existing.stored, stored);
      if (existing ? restarts : stored.nodeAgents || versionChange) operations.push(resyncOperation());
      if (versionChange !== undefined) operations.push((await versions()).leftoversMarker(versionChange));
      if (existing === undefined) await this.#creation.record();
      if (!(await this.#replace(existing, [...operations, ...alongside]))) continue;
      this.#noteMap(stored);
      if (versionChange !== undefined) yield* this.#removeLeftovers(versionChange);
      // The resync does this too, but only after the caller has reported that the settings are in force.
      if (restarts && this.source.given(stored).gatewayApi)
        await installDefinitionsIfRoom(await this.#runtime().configOf(stored), this.keyspace(), new Date());
      return stored;
    }
    throw tooManyRequests('the settings keep changing, please try again', 1);
  }

  /** False if the record has changed since it was read. */
  async #replace(existing: Existing | undefined, operations: Operation[]): Promise<boolean> {
    const result = await (existing ? this.keyspace() : this.#fenced(this.#runtime().creatingView()).records).propose({
      conditions: [atRevision(SETTINGS_KEY, existing?.revision)],
      operations,
    });
    notePolicyRevision(this.ref.uid, result.policyRevision);
    return result.ok;
  }

  /** Undefined if the version stays, or the cluster is new. A cluster that needs no record can exist without one. */
  async #versionChange(before: StoredSettings | undefined, after: StoredSettings): Promise<VersionChange | undefined> {
    if (releaseOf(before) === releaseOf(after)) return undefined;
    if (before === undefined && (this.source.needsRecord || !(await isBootstrapped(this.keyspace())))) return undefined;
    return { from: this.#apiSettings(before), to: this.#apiSettings(after) };
  }

  /** Not validated against the release: the check names what does not fit. */
  #apiSettings(stored: StoredSettings | undefined): ApiSettings {
    const given = { ...this.source.given(stored), kubernetesVersion: stored?.kubernetesVersion };
    const { success, output, issues } = v.safeParse(v.object(gateFields), given);
    if (success) return output;
    throw badRequest(`configuration: ${v.getDotPath(issues[0])}: ${issues[0].message}`);
  }

  /** Checks a change of version. False if it has put up a fence, behind which the check must be repeated. */
  async *#clear(
    transition: Transition,
    change: VersionChange,
    { existing, stored, dryRun, fenceFor }: { existing: Existing | undefined; stored: StoredSettings } & UpdateOptions,
  ): Steps<boolean> {
    const mayFence = existing !== undefined && (!dryRun || fenceFor !== undefined);
    const setFence = async (fence: StoredSettings['fence']): Promise<void> => {
      const value = await this.#runtime().encrypt({ ...existing!.stored, fence });
      await this.#replace(existing, [{ type: 'put', key: SETTINGS_KEY, value, meta: PLAIN_META }]);
    };
    const invalid = await this.#validate(stored).then(
      () => undefined,
      ({ message }: StatusError) => message,
    );
    try {
      yield* transition.check(change, stored, invalid);
    } catch (error) {
      // After any other error an accepted change is retried, and still needs its fence.
      const isRefused = error instanceof StatusError && error.status.code === 422;
      if (isRefused && mayFence && existing.stored.fence !== undefined) await setFence(undefined);
      throw error;
    }
    const fence = mayFence ? transition.missingFence(change, existing.stored, fenceFor) : undefined;
    if (fence !== undefined) await setFence(fence);
    return fence === undefined;
  }

  /** The version has changed already. After a failure, the control loops finish this. */
  async *#removeLeftovers({ to }: VersionChange): Steps<void> {
    const { removeLeftovers } = await versions();
    try {
      yield* removeLeftovers(this.keyspace(), to);
    } catch (error) {
      logPlatformError('finishing a rollback', error);
    }
  }

  async #read(keyspace: Keyspace = this.keyspace()): Promise<Existing | undefined> {
    const record = (await keyspace.get([SETTINGS_KEY], { type: 'linearizable' }).catch(ifAbsent))?.records[0];
    const existing = record && { stored: await this.#runtime().decrypt(record), revision: record.modRevision };
    this.#noteMap(existing?.stored);
    return existing;
  }

  async #operations(stored: StoredSettings, resumes: boolean): Promise<Operation[]> {
    const limits = encodeStorageLimits(await this.#validate(stored));
    const value = await this.#runtime().encrypt(stored);
    return [
      { type: 'put', key: SETTINGS_KEY, value, meta: PLAIN_META, ...(resumes && { work: WAKE_LOOPS }) },
      { type: 'put', key: STORAGE_LIMITS_KEY, value: limits, meta: PLAIN_META },
    ];
  }

  async #validate(stored: StoredSettings): Promise<Config> {
    const excess = capacityError(stored.settings);
    if (excess !== undefined) throw excess;
    const error = traitsOfName(this.ref.name).hasDeploymentSettings
      ? undefined
      : tenantSettingsError(stored.settings, stored.kubernetesVersion);
    if (error !== undefined) throw badRequest(error);
    try {
      return await this.#runtime().configOf(stored);
    } catch (error) {
      throw badRequest((error as Error).message);
    }
  }
}
