import { STORAGE_LIMITS_KEY } from '../../protocol/groups/replica-settings.ts';
import { GENERATION_KEY } from '../../protocol/services/loops-generation.ts';
import { atRevision } from '../../protocol/storage/at-revision.ts';
import { touch } from '../../protocol/storage/json-record.ts';
import {
  type Batch,
  type Condition,
  type Consistency,
  type GetResult,
  isUnconfirmed,
  type Keyspace,
  type ListPage,
  type ListRequest,
  type Operation,
  OverloadedError,
  PLAIN_META,
  POLICY_FLOOR_KEY,
  type ProposeResult,
  type Revision,
  type StoredRecord,
} from '../../protocol/storage/keyspace.ts';
import { SUSPENDED_KEY } from '../../protocol/storage/suspension.ts';
import { readFrom } from '../shared/read-from.ts';
import { isExpendable, prefixesOf, type ShardSpec } from '../shared/shards.ts';
import type { ShardView } from '../shared/view.ts';
import { type Confirmed, type PolicyConfirmation, unconfirmed } from './policy-confirmation.ts';

/** The prefix of the fences of removed namespaces, by uid. */
const CLOSED = '/shard/closed-namespaces/';
/** The lifetime of such a fence: far longer than an earlier write can be in flight. */
const CLOSED_SECONDS = 3600;
const ATTEMPTS = 10;
/** Keys deleted by one proposal, whose response carries the deleted records. */
const SWEEP_BYTES = 1 << 10;

/** What replicas need to know of the cluster. Each changes only together with the policy. */
const COPIED = [STORAGE_LIMITS_KEY, SUSPENDED_KEY, GENERATION_KEY];

/**
 * The newest policy floor of a shard that an isolate knows. `policy` is a policy revision of `main`. `revision` is the
 * shard's revision of the floor record, or -1 before the first read.
 */
export interface Floor {
  revision: Revision;
  policy: Revision;
  /** The revisions in `main` of the records that were copied with it. */
  copied?: string | undefined;
  /** Only that of `main` is used. */
  confirmed: Confirmed;
}

export const unknownFloor = (): Floor => ({ revision: -1, policy: 0, confirmed: unconfirmed() });

const put = (key: string, fields: Record<string, string>, ttlSeconds?: number) => ({
  ...touch(key),
  meta: { ...PLAIN_META, fields },
  ...(ttlSeconds === undefined ? {} : { ttlSeconds }),
});

function copyOf(record: StoredRecord | undefined, index: number): Operation {
  const key = COPIED[index]!;
  return record === undefined ? { type: 'delete', key } : { ...put(key, record.meta.fields), value: record.value };
}

/** The leader of `main` cannot check what was read from this shard's follower. */
export const atLeader = (consistency: Consistency): Consistency =>
  consistency.type === 'leader' && consistency.nearby ? { type: 'leader' } : consistency;

/** The condition that a new record's namespace, as read from `main`, has not been closed in this shard. */
export function openNamespace(namespace: StoredRecord | undefined): Condition[] {
  const uid = namespace && uidOf(namespace);
  return uid === undefined ? [] : [{ type: 'absent', key: CLOSED + uid }];
}

const uidOf = ({ meta }: StoredRecord) => meta.terms.find((term) => term.startsWith('uid:'))?.slice(4);

/**
 * A shard beside `main`. It holds no policy, but a *floor*: the newest policy revision of `main` that it was told of.
 * It rejects writes decided under an older one, which a revoked permission could otherwise still allow, and its
 * responses carry the floor as their policy revision. Its replicas compare the floor record's own revision instead. The
 * floor can lag after a failure, so a recent confirmation by `main` overrides it.
 */
export class SideShard {
  readonly name: string;
  /**
   * Events can be lost without harm, so a change of policy does not wait for their shard. Each call confirms the policy in
   * `main` instead, and the floor only fences calls that are under way.
   */
  readonly isExpendable: boolean;
  readonly #main: Keyspace;
  readonly #confirmation: PolicyConfirmation;
  /** The shard itself, whose responses carry its own policy revision. */
  readonly bare: ShardView;
  readonly #inner: Keyspace;
  readonly #floor: Floor;
  readonly #prefixes: readonly string[];

  /** `floor` is shared by the isolate's requests. */
  constructor(spec: ShardSpec, confirmation: PolicyConfirmation, bare: ShardView, floor: Floor) {
    this.name = spec.name;
    this.isExpendable = isExpendable(spec);
    this.#main = confirmation.main.records;
    this.#confirmation = confirmation;
    this.bare = bare;
    this.#inner = bare.records;
    this.#floor = floor;
    this.#prefixes = prefixesOf(spec);
  }

  /** Replaces the shard's own policy revision in a response with that of `main`. */
  async #translated<T extends { policyRevision: Revision }>(response: Promise<T>): Promise<T> {
    const result = await response;
    if (result.policyRevision > this.#floor.revision) await this.#readFloor();
    return { ...result, policyRevision: this.#floor.policy };
  }

  get(keys: string[], consistency: Consistency): Promise<GetResult> {
    return this.#confirmed(this.#inner.get(keys, atLeader(consistency)), consistency);
  }

  list(request: ListRequest): Promise<ListPage> {
    const { consistency } = request;
    return this.#confirmed(this.#inner.list({ ...request, consistency: atLeader(consistency) }), consistency);
  }

  async #confirmed<T extends { policyRevision: Revision }>(read: Promise<T>, consistency: Consistency): Promise<T> {
    if (isUnconfirmed(consistency)) return this.#translated(read);
    if (!this.isExpendable) {
      const [result, policy] = await Promise.all([this.#translated(read), this.#confirmation.forRead(consistency)]);
      return { ...result, policyRevision: Math.max(result.policyRevision, policy) };
    }
    const type = consistency.type === 'linearizable' ? consistency.type : 'any';
    const [result, { policyRevision }] = await Promise.all([read, this.#main.get([], { type })]);
    return { ...result, policyRevision };
  }

  /** `policyRevision` is a revision of `main`. A lower floor is raised to it first. */
  async propose(batch: Batch, policyRevision?: Revision): Promise<ProposeResult> {
    if (policyRevision === undefined) return this.#translated(this.#inner.propose(batch));
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const [confirmed] = await Promise.all([
        this.isExpendable ? 0 : this.#confirmation.recent(),
        this.#readFloorOnce(),
      ]);
      await this.raise(Math.max(policyRevision, confirmed));
      const { policy, revision } = this.#floor;
      if (policy > policyRevision) return { ok: false, policyMoved: true, policyRevision: policy };
      const result = await this.#inner.propose(batch, revision);
      if (result.ok || !('policyMoved' in result)) return this.#translated(Promise.resolve(result));
      await this.#readFloor();
    }
    throw new OverloadedError('the policy keeps changing');
  }

  /** Raises the floor, so that nothing decided under an older policy is written or served any more. */
  async raise(policy: Revision): Promise<void> {
    await this.#readFloorOnce();
    for (let attempt = 0; this.#floor.policy < policy; attempt++) {
      if (attempt === ATTEMPTS) throw new OverloadedError('the policy keeps changing');
      const { revision, copied: before } = this.#floor;
      const { records } = await readFrom(policy, (consistency) => this.#main.get(COPIED, consistency));
      const copied = records.map((record) => record?.modRevision).join();
      const condition = atRevision(POLICY_FLOOR_KEY, revision || undefined);
      const operations = [
        ...(copied === before ? [] : records.map(copyOf)),
        put(POLICY_FLOOR_KEY, { policy: String(policy), copied }),
      ];
      const result = await this.#inner.propose({ conditions: [condition], operations });
      if (result.ok) this.#know({ revision: result.revisions.at(-1)!, policy, copied });
      else await this.#readFloor();
    }
  }

  /**
   * Fences a namespace that is about to be removed from `main`, so that no write in flight can commit, and deletes its
   * records. Stops at the first write that the policy floor rejects, and returns that rejection.
   */
  async close(namespace: StoredRecord, name: string, policyRevision?: Revision): Promise<ProposeResult | undefined> {
    const uid = uidOf(namespace);
    if (uid === undefined) return undefined;
    for await (const operations of this.#closing(uid, name)) {
      const result = await this.propose({ conditions: [], operations }, policyRevision);
      if (!result.ok) return result;
    }
    return undefined;
  }

  /** Removes a fence, unless it has been set again since it was read. */
  async reopen({ key, modRevision: revision }: StoredRecord): Promise<void> {
    await this.#inner.propose({ conditions: [atRevision(key, revision)], operations: [{ type: 'delete', key }] });
  }

  async *#closing(uid: string, name: string): AsyncGenerator<Operation[], void> {
    yield [put(CLOSED + uid, {}, CLOSED_SECONDS)];
    for (const prefix of this.#prefixes) yield* this.#sweep(`${prefix}${name}/`);
  }

  async *#sweep(prefix: string): AsyncGenerator<Operation[], void> {
    for (;;) {
      const page = await this.#inner.list({
        prefix,
        limit: 0,
        maxBytes: SWEEP_BYTES,
        consistency: { type: 'linearizable' },
        keysOnly: true,
      });
      const operations = page.records.map(({ key }) => ({ type: 'delete' as const, key }));
      if (operations.length > 0) yield operations;
      if (!page.more) return;
    }
  }

  async #readFloorOnce(): Promise<void> {
    if (this.#floor.revision < 0) await this.#readFloor();
  }

  async #readFloor(): Promise<void> {
    const [record] = (await this.#inner.get([POLICY_FLOOR_KEY], { type: 'linearizable' })).records;
    const { policy = 0, copied } = record?.meta.fields ?? {};
    this.#know({ revision: record?.modRevision ?? 0, policy: Number(policy), copied });
  }

  #know(floor: Omit<Floor, 'confirmed'>): void {
    if (floor.revision > this.#floor.revision) Object.assign(this.#floor, floor);
  }
}
