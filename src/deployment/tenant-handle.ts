import type { Config } from '../apiserver/config/index.ts';
import { notePolicyRevision } from '../apiserver/policy/bundle.ts';
import {
  capacityError,
  encryptSettings,
  ifAbsent,
  type StoredSettings,
  tenantSettingsError,
} from '../apiserver/tenants/settings.ts';
import type { TenantSource } from '../apiserver/tenants/settings-source.ts';
import type { FirstBatch, SettingsChange, Tenant, TenantRef } from '../apiserver/tenants/tenant.ts';
import { SharedRound } from '../keyspace/shared-round.ts';
import type { KeyspaceView } from '../keyspace/view.ts';
import { badRequest, tooManyRequests } from '../machinery/status/status.ts';
import { traitsOfName } from '../protocol/cluster-traits.ts';
import { resyncOperation, WAKE_LOOPS } from '../protocol/controller-work.ts';
import { type Operation, PLAIN_META, type Revision, SETTINGS_KEY } from '../protocol/keyspace.ts';
import { encodeStorageLimits, STORAGE_LIMITS_KEY } from '../protocol/replica-settings.ts';
import { noSuchCluster } from './not-serving.ts';
import type { TenantRuntime } from './runtime.ts';

const ATTEMPTS = 20;

const configurationOf = ({ settings, inherited, deployment, keys, nodeAgents, limits }: StoredSettings): string =>
  JSON.stringify([settings, inherited, deployment, keys, nodeAgents, limits?.simulatedNodes]);

/** A change of settings and the end of a restore or suspension are to a tenant what a restart is to kube-apiserver. */
const needsResync = (before: StoredSettings, after: StoredSettings): boolean =>
  after.state === undefined &&
  (before.state === 'restoring' || before.state === 'suspended' || configurationOf(before) !== configurationOf(after));

/** The steps of a tenant's first change of settings. */
export interface Creation {
  /** What the change starts from. */
  settings(): Promise<StoredSettings>;
  /** Runs once the change is valid, and before it is stored. */
  record(): Promise<void>;
}

/** Finds the runtime at each call, so that holding a handle keeps nothing in memory. */
export class TenantHandle implements Tenant {
  readonly ref: TenantRef;
  readonly api: Tenant['api'];
  readonly #runtime: () => TenantRuntime;
  readonly #creation: Creation;
  readonly #round: SharedRound | undefined;

  constructor(
    ref: TenantRef,
    runtime: () => TenantRuntime,
    api: Tenant['api'],
    creation: Creation,
    round?: SharedRound,
  ) {
    this.#round = round;
    this.ref = ref;
    this.api = api;
    this.#runtime = runtime;
    this.#creation = creation;
  }

  get source(): TenantSource {
    return this.#runtime().source;
  }

  keyspace(): KeyspaceView {
    return this.#inRound(this.#runtime().keyspace());
  }

  #inRound(keyspace: KeyspaceView): KeyspaceView {
    return this.#round?.over(keyspace) ?? keyspace;
  }

  sharingRound(): Tenant {
    const round = this.#round ?? new SharedRound(() => this.#runtime().keyspace().latestRevision?.());
    return new TenantHandle(this.ref, this.#runtime, this.api, this.#creation, round);
  }

  async create(batchOf: FirstBatch): Promise<boolean> {
    const prepare = async (): Promise<Operation[]> => {
      const { stored, alongside } = await batchOf(await this.#creation.settings(), (each) => this.#validate(each));
      return [...(await this.#operations(stored, false)), ...alongside];
    };
    const keyspace = this.#runtime().creatingKeyspace({ isNew: true });
    const [, operations] = await Promise.all([keyspace.found?.(), prepare()]);
    const result = await this.#inRound(keyspace).propose({
      conditions: [{ type: 'absent', key: SETTINGS_KEY }],
      operations,
    });
    notePolicyRevision(this.ref.uid, result.policyRevision);
    return result.ok;
  }

  async config(): Promise<Config> {
    const runtime = this.#runtime();
    const stored = await this.settings();
    if (stored === undefined && runtime.source.needsRecord) throw runtime.notServing();
    return runtime.configOf(stored);
  }

  async settings(): Promise<StoredSettings | undefined> {
    return (await this.#read())?.stored;
  }

  async updateSettings(change: SettingsChange, alongside: Operation[] = []): Promise<StoredSettings> {
    const key = SETTINGS_KEY;
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const existing = await this.#read();
      const state = existing?.stored.state;
      const stored = await change(existing?.stored ?? (await this.#creation.settings()));
      if (state === 'deleted' && stored.state !== state) throw noSuchCluster(this.ref.name);
      const operations = await this.#operations(stored, state !== undefined && stored.state === undefined);
      if (existing ? needsResync(existing.stored, stored) : stored.nodeAgents) operations.push(resyncOperation());
      if (existing === undefined) await this.#creation.record();
      const result = await (existing ? this.keyspace() : this.#runtime().creatingKeyspace()).propose({
        conditions: [existing ? { type: 'revision', key, revision: existing.revision } : { type: 'absent', key }],
        operations: [...operations, ...alongside],
      });
      notePolicyRevision(this.ref.uid, result.policyRevision);
      if (result.ok) return stored;
    }
    throw tooManyRequests('the settings keep changing, please try again', 1);
  }

  async #read(): Promise<{ stored: StoredSettings; revision: Revision } | undefined> {
    const record = (await this.keyspace().get([SETTINGS_KEY], { type: 'linearizable' }).catch(ifAbsent))?.records[0];
    return record && { stored: await this.#runtime().decrypt(record), revision: record.modRevision };
  }

  async #operations(stored: StoredSettings, resumes: boolean): Promise<Operation[]> {
    const limits = encodeStorageLimits(await this.#validate(stored));
    const value = await encryptSettings(stored, this.#runtime().rootKey, this.ref.uid);
    return [
      { type: 'put', key: SETTINGS_KEY, value, meta: PLAIN_META, ...(resumes && { work: WAKE_LOOPS }) },
      { type: 'put', key: STORAGE_LIMITS_KEY, value: limits, meta: PLAIN_META },
    ];
  }

  async #validate(stored: StoredSettings): Promise<Config> {
    const excess = capacityError(stored.settings);
    if (excess !== undefined) throw excess;
    const error = traitsOfName(this.ref.name).hasDeploymentSettings ? undefined : tenantSettingsError(stored.settings);
    if (error !== undefined) throw badRequest(error);
    try {
      return await this.#runtime().configOf(stored);
    } catch (error) {
      throw badRequest((error as Error).message);
    }
  }
}
