import type { StoredSettings } from '../../../../src/apiserver/tenants/settings.ts';
import type { Entry } from '../../../../src/management/snapshots/entries.ts';
import {
  type Batch,
  type Condition,
  OverloadedError,
  SETTINGS_KEY,
  type StoredRecord,
} from '../../../../src/protocol/storage/keyspace.ts';
import { Violation, type World } from '../world.ts';
import type { Ledger } from './ledger.ts';
import { contentOf, entryFor, type Kind, keyFor, NAMESPACED, NAMESPACES, prefixFor } from './objects.ts';
import { sleep } from './process.ts';
import type { Site } from './site.ts';
import type { Worker } from './worker.ts';

const LINEARIZABLE = { type: 'linearizable' } as const;
const NAMES = ['a', 'b', 'c', 'd'];

/** What an isolate knows of the policy, and how many restores had finished when it read that. */
interface Policy {
  revision: number;
  era: number;
}

const decode = <T>({ value }: StoredRecord): T => JSON.parse(new TextDecoder().decode(value)) as T;

/**
 * Writes as the API server does: under the policy revision that it last read, and not while the settings forbid it.
 * Each method returns whether it succeeded.
 */
export class Writer {
  readonly #site: Site;
  readonly #world: World;
  readonly #ledger: Ledger;
  readonly #worker: Worker;
  /** The chance that a request waits long between its read and its write, as for an admission webhook. */
  readonly #slow: number;
  #policy: Policy | undefined;

  constructor(site: Site, ledger: Ledger, worker: Worker, slow = 0) {
    this.#site = site;
    this.#world = site.world;
    this.#ledger = ledger;
    this.#worker = worker;
    this.#slow = slow;
  }

  /** One request, chosen at random. */
  any(): Promise<boolean> {
    const world = this.#world;
    const [kind, namespace, name] = [world.pick(NAMESPACED), world.pick(NAMESPACES), world.pick(NAMES)];
    if (world.chance(0.15)) return this.turnNamespace(world.pick(NAMESPACES.slice(1)), world.chance(0.4));
    return world.chance(0.2) ? this.delete(keyFor(kind, namespace, name)) : this.put(kind, namespace, name, 20);
  }

  /** Creates or updates. */
  async put(kind: Kind, namespace: string, name: string, bytes: number): Promise<boolean> {
    const read = await this.#read(keyFor(kind, namespace, name));
    if (read === undefined) return false;
    const { policy, record } = read;
    const entry = entryFor(kind, namespace, name, ++this.#ledger.writes, contentOf(kind, bytes));
    if (record !== undefined) return this.#store(entry, record, policy);
    const key = keyFor('namespaces', '', namespace);
    const active: Condition = { type: 'field', key, field: 'status.phase', value: 'Active' };
    const live = () => this.#ledger.historyOf(key).current.live.get(key);
    const before = live();
    return this.#store(entry, undefined, policy, [active]).catch((error: unknown) => {
      const undisturbed = before !== undefined && before === live() && !this.#ledger.restoring;
      if (!(error instanceof OverloadedError && undisturbed)) throw error;
      throw new Violation(`takes writes: ${entry.key} is refused in an active namespace: ${error.message}`);
    });
  }

  async delete(key: string): Promise<boolean> {
    const read = await this.#read(key);
    if (read?.record === undefined) return read !== undefined;
    return this.#remove(read.record, read.policy, (other) => other === key);
  }

  /** Takes a namespace one step further: creates it, begins to delete it if `ends`, or finishes that. */
  async turnNamespace(name: string, ends: boolean): Promise<boolean> {
    const read = await this.#read(keyFor('namespaces', '', name));
    if (read === undefined) return false;
    const { policy, record } = read;
    if (record?.meta.fields['status.phase'] === 'Terminating') return this.#finalize(name, record, policy);
    if (record !== undefined && !ends) return true;
    const uid = record && decode<{ metadata: { uid: string } }>(record).metadata.uid;
    const status = { phase: record ? 'Terminating' : 'Active' };
    return this.#store(entryFor('namespaces', '', name, ++this.#ledger.writes, { status }, uid), record, policy);
  }

  async #finalize(name: string, namespace: StoredRecord, policy: Policy): Promise<boolean> {
    const prefixes = NAMESPACED.map((kind) => prefixFor(kind, name));
    const covers = (key: string): boolean => key === namespace.key || prefixes.some((each) => key.startsWith(each));
    const { records } = await this.#keyspace.list({ prefix: prefixes[0]!, limit: 0, consistency: LINEARIZABLE });
    for (const record of records) if (!(await this.#remove(record, policy, covers))) return false;
    const removed = await this.#remove(namespace, policy, covers);
    if (removed) this.#site.count('namespace deleted');
    return removed;
  }

  get #keyspace() {
    return this.#worker.tenant(this.#ledger.cluster).keyspace();
  }

  /** Undefined if the cluster does not serve, or its policy has changed. */
  async #read(key: string): Promise<{ policy: Policy; record: StoredRecord | undefined } | undefined> {
    if (this.#policy === undefined) {
      const { records, policyRevision } = await this.#keyspace.get([SETTINGS_KEY], LINEARIZABLE);
      if (decode<StoredSettings>(records[0]!).state !== undefined) return undefined;
      this.#policy = { revision: policyRevision, era: this.#ledger.era };
    }
    const policy = this.#policy;
    const { records, policyRevision } = await this.#keyspace.get([key], LINEARIZABLE);
    if (policyRevision <= policy.revision) return { policy, record: records[0] };
    this.#policy = undefined;
    return undefined;
  }

  async #store(
    entry: Entry,
    current: StoredRecord | undefined,
    policy: Policy,
    more: Condition[] = [],
  ): Promise<boolean> {
    const { key, value, meta } = entry;
    const began = this.#world.now;
    this.#ledger.putting(entry, { era: policy.era, began });
    const own: Condition = current ? { type: 'revision', key, revision: current.modRevision } : { type: 'absent', key };
    const batch: Batch = { conditions: [own, ...more], operations: [{ type: 'put', key, value, meta }] };
    const revision = await this.#propose(batch, policy);
    if (revision !== undefined) this.#ledger.acknowledged(this.#ledger.historyOf(key), entry, revision, began);
    return revision !== undefined;
  }

  async #remove(
    { key, modRevision }: StoredRecord,
    policy: Policy,
    covers: (key: string) => boolean,
  ): Promise<boolean> {
    this.#ledger.deleting(covers, { era: policy.era, began: this.#world.now });
    const conditions: Condition[] = [{ type: 'revision', key, revision: modRevision }];
    return (await this.#propose({ conditions, operations: [{ type: 'delete', key }] }, policy)) !== undefined;
  }

  async #propose(batch: Batch, policy: Policy): Promise<number | undefined> {
    if (this.#world.chance(this.#slow)) await sleep(this.#world.between(0, 10_000));
    if (policy.era < this.#ledger.era) this.#site.count('write proposed across a restore');
    const result = await this.#keyspace.propose(batch, policy.revision);
    if ('policyMoved' in result) this.#policy = undefined;
    return result.ok ? result.revisions[0] : undefined;
  }
}
