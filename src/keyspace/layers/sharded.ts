import { logPlatformError } from '../../protocol/platform-errors.ts';
import {
  type Batch,
  type Condition,
  type Consistency,
  type GetResult,
  isPolicyKey,
  type Keyspace,
  keysOf,
  type ListPage,
  type ListRequest,
  type Operation,
  type Outbox,
  OutcomeUnknownError,
  OverloadedError,
  type PolicyChanges,
  type ProposeResult,
  type Revision,
  SETTINGS_KEY,
  type Store,
  type StoredRecord,
  type WatchRequest,
  type WatchStream,
  type WorkItem,
} from '../../protocol/storage/keyspace.ts';
import { DeadlineExceededError, requireInTime } from '../../protocol/storage/write-deadline.ts';
import { within } from '../../protocol/within.ts';
import { ifShardGone } from '../routing/tombstone.ts';
import { MAIN, Placement, type ShardSpec } from '../shared/shards.ts';
import { isEmpty } from '../shared/single-page.ts';
import type { ShardView } from '../shared/view.ts';
import { isFence, proposeInShard } from './fence.ts';
import { type ConfirmationOptions, PolicyConfirmation } from './policy-confirmation.ts';
import { atLeader, type Floor, openNamespace, SideShard } from './side-shard.ts';

const NAMESPACES = '/registry/namespaces/';
/** Index of `main` among a tenant's shards. */
const HOME = 0;
const ATTEMPTS = 10;
/** Outbox rows of shard N have the ids from N times this. */
const ROW_IDS = 2 ** 48;
/** How long a change of settings waits to tell an expendable shard. Its next write tells it too. */
const EXPENDABLE_MS = 2_000;

/** Returns a shard's view, and the isolate's cached floor of it. */
export type OpenShard = (name: string) => { view: ShardView; floor: Floor };

type Rejected = Extract<ProposeResult, { ok: false }>;
type Committed = Extract<ProposeResult, { ok: true }>;

/** The part of a batch that belongs to one shard, with the places of its operations in the whole. */
interface Part {
  shard: number;
  batch: Batch;
  operationsAt: number[];
}

/**
 * The keyspace of a tenant with several shards, as one. Every resource lives in one shard, so lists, watches and revisions
 * are as with one; revisions of different shards are unrelated, as in kube-apiserver with an etcd
 * per resource. What crosses shards:
 *
 * - policy: a change of it in `main` raises the floor of the shard of leases before it is acknowledged. If that fails,
 *   `policy-confirmation.ts` bounds the delay;
 * - a namespace: a write into another shard is conditioned on the namespace in `main` by reading it, and fenced by its uid
 *   once the namespace is removed. A restore brings uids back, so a fence of a namespace that is alive is removed;
 * - the outbox: the rows of all shards are one list, and a row that depends on records elsewhere is always written;
 * - quota: it is charged in `main` first, and refunded if the write fails. A Worker that dies in between leaves a
 *   surplus charge until the next recount.
 */
export class ShardedKeyspace implements Store {
  readonly #home: ShardView;
  readonly #main: Keyspace;
  readonly #sides: readonly SideShard[];
  readonly #placement: Placement;

  constructor(shards: readonly ShardSpec[], open: OpenShard, options: ConfirmationOptions = {}) {
    const main = open(MAIN);
    const confirmation = new PolicyConfirmation(main.view, main.floor.confirmed, options);
    this.#home = confirmation.main;
    this.#main = confirmation.main.records;
    this.#sides = shards.map((spec) => {
      const { view, floor } = open(spec.name);
      return new SideShard(spec, confirmation, view, floor);
    });
    this.#placement = new Placement(shards);
  }

  async get(keys: string[], consistency: Consistency): Promise<GetResult> {
    const homes = keys.map((key) => this.#placement.of(key));
    const shards = [...new Set(homes)];
    if (shards.length < 2) return this.#getFrom(shards[0] ?? HOME, keys, consistency);
    const results = await Promise.all(
      shards.map((shard) =>
        this.#getFrom(
          shard,
          keys.filter((_, i) => homes[i] === shard),
          atLeader(consistency),
        ),
      ),
    );
    const rest = results.map(({ records }) => [...records]);
    const records = homes.map((home) => rest[shards.indexOf(home)]!.shift());
    const policyRevision = Math.max(...results.map((response) => response.policyRevision));
    return { records, revision: results[0]!.revision, policyRevision };
  }

  #getFrom(shard: number, keys: string[], consistency: Consistency): Promise<GetResult> {
    return (shard === HOME ? this.#main : this.#side(shard)).get(keys, consistency);
  }

  /** A prefix that spans shards is read shard by shard: its pages are no snapshot, and there is none of an exact revision. */
  async list(request: ListRequest): Promise<ListPage> {
    const shards = this.#shardsOf(request);
    if (shards.length === 1) return this.#listIn(shards[0]!, request);
    if (request.consistency.type === 'exact' || request.since) throw new TypeError(`${request.prefix} spans shards`);
    const pages = await Promise.all(
      shards.map((shard) => this.#listIn(shard, { ...request, consistency: atLeader(request.consistency) })),
    );
    const unfinished = pages.filter((page) => page.more).map((page) => page.records.at(-1)?.key ?? '');
    const end = unfinished.sort()[0];
    const records = pages.flatMap((page) => page.records).sort((a, b) => (a.key < b.key ? -1 : 1));
    const kept = end === undefined ? records : records.filter(({ key }) => key <= end);
    const policyRevision = Math.max(...pages.map((page) => page.policyRevision));
    return { records: kept, revision: pages[0]!.revision, policyRevision, more: end !== undefined };
  }

  /** As upstream, the garbage collector does not look for dependents among events. */
  #shardsOf({ prefix, mainOnly, term }: ListRequest): number[] {
    const shards = mainOnly ? [HOME] : this.#placement.below(prefix);
    if (shards.length === 1 || !term?.startsWith('owner:')) return shards;
    return shards.filter((shard) => shard === HOME || !this.#side(shard).isExpendable);
  }

  #listIn(shard: number, request: ListRequest): Promise<ListPage> {
    return shard === HOME ? this.#main.list(request) : this.#side(shard).list(request);
  }

  watch(request: WatchRequest, signal: AbortSignal): Promise<WatchStream> {
    const [shard, other] = this.#placement.below(request.prefix);
    if (other !== undefined) throw new TypeError(`${request.prefix} spans shards`);
    return (shard === HOME ? this.#main : this.#side(shard!).bare.records).watch(request, signal);
  }

  policyRevision(): Promise<Revision> {
    return this.#home.policy.policyRevision();
  }

  policyChanges(after: Revision): Promise<PolicyChanges> {
    return this.#home.policy.policyChanges(after);
  }

  async enforcePolicy(revision: Revision): Promise<void> {
    await Promise.all(this.#sides.map((side) => announce(side, revision, [])));
  }

  async work(limit: number, notOlderThan?: Revision): ReturnType<Outbox['work']> {
    const others = this.#sides.map(({ name }) => this.outboxOf(name)!.work(limit));
    return (await Promise.all([this.#home.outbox.work(limit, notOlderThan), ...others])).flat();
  }

  outboxOf(name: string): Outbox | undefined {
    if (name === MAIN) return this.#home.outbox;
    const shard = 1 + this.#sides.findIndex((side) => side.name === name);
    if (shard === HOME) return undefined;
    const { outbox } = this.#side(shard).bare;
    return {
      work: async (limit) => (await outbox.work(limit)).map((row) => ({ ...row, id: shard * ROW_IDS + row.id })),
    };
  }

  async propose(batch: Batch, policyRevision?: Revision): Promise<ProposeResult> {
    const parts = await this.#split(batch, policyRevision !== undefined);
    const written = keysOf(batch);
    const writesPolicy = written.some(isPolicyKey);
    // A condition on policy, such as the epoch, holds in another shard only by that shard's floor.
    const spansPolicy = !writesPolicy && parts.length > 1 && batch.conditions.some(({ key }) => isPolicyKey(key));
    const needsFloor = spansPolicy && policyRevision === undefined;
    const result = await (needsFloor
      ? this.#proposeAtFloor(batch, parts)
      : this.#proposeParts(batch, parts, policyRevision));
    if (!result.ok || !writesPolicy) return result;
    await Promise.all(this.#sides.map((side) => announce(side, result.policyRevision, written))).catch(
      (cause: unknown) => {
        throw new OutcomeUnknownError('the write is committed, but not yet in force in every shard', { cause });
      },
    );
    return result;
  }

  async #proposeAtFloor(batch: Batch, parts: Part[]): Promise<ProposeResult> {
    let policyRevision = await this.#home.policy.policyRevision();
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const result = await this.#proposeParts(batch, parts, policyRevision);
      if (!('policyMoved' in result)) return result;
      ({ policyRevision } = result);
    }
    throw new OverloadedError('the policy keeps changing');
  }

  async #proposeParts(
    batch: Batch,
    parts: Part[],
    policyRevision: Revision | undefined,
    attempt: number = 1,
  ): Promise<ProposeResult> {
    const whole: Committed = { ok: true, revisions: [], previous: [], policyRevision: 0 };
    let committed: { part: Part; result: Committed } | undefined;
    let fences: Condition[] = [];
    const undo = async (): Promise<void> => {
      if (committed !== undefined && !isBulkCopy(batch)) await this.#rollBack(committed.part, committed.result);
    };
    const undoIfLate = async (error: unknown): Promise<never> => {
      if (error instanceof DeadlineExceededError) await undo();
      throw error;
    };
    for (const part of parts) {
      const isBase = part.shard === HOME && parts.length > 1;
      const onlyChecked = isBase && part.operationsAt.length === 0;
      const base = isBase && !isBulkCopy(batch) ? await this.#base(part, policyRevision) : undefined;
      if (base !== undefined) ({ fences } = base);
      const result = onlyChecked
        ? base!.result
        : await this.#proposePart(part, fences, policyRevision).catch(undoIfLate);
      if (!result.ok) {
        await undo();
        const rejection = 'policyMoved' in result ? result : await this.#rejection(batch, part, result);
        if (rejection !== undefined) return rejection;
        if (attempt === ATTEMPTS) throw namespaceReplaced();
        return this.#proposeParts(batch, parts, policyRevision, attempt + 1);
      }
      if (part.shard === HOME && !onlyChecked) committed = { part, result };
      for (const [i, at] of part.operationsAt.entries()) {
        whole.revisions[at] = result.revisions[i]!;
        whole.previous[at] = result.previous[i];
      }
      whole.policyRevision = Math.max(whole.policyRevision, result.policyRevision);
    }
    return whole;
  }

  /** Splits the batch by shard. `main` comes first, because the other parts depend on its conditions. */
  async #split(batch: Batch, isUnderPolicy: boolean): Promise<Part[]> {
    const { conditions, operations } = batch;
    const parts = new Map<number, Part>();
    const partOf = (shard: number): Part => {
      const known = parts.get(shard);
      if (known !== undefined) return known;
      const made = { shard, batch: { ...batch, conditions: [], operations: [] }, operationsAt: [] };
      parts.set(shard, made);
      return made;
    };
    const updatesSide = conditions.some(({ type, key }) => type === 'revision' && this.#placement.of(key) !== HOME);
    for (const condition of conditions) {
      // Other shards are emptied before a namespace is removed, so a record there proves that its namespace exists.
      if (updatesSide && condition.type === 'exists' && condition.key.startsWith(NAMESPACES)) continue;
      partOf(this.#placement.of(condition.key)).batch.conditions.push(condition);
    }
    for (const [i, operation] of operations.entries()) {
      for (const part of this.#homesOf(operation).map(partOf)) {
        part.batch.operations.push(await this.#placed(operation, part.shard));
        part.operationsAt.push(i);
      }
    }
    for (const part of parts.values())
      if (part.shard !== HOME) part.batch.conditions.push(...conditions.filter(isFence));
    const confirmsPolicy = isUnderPolicy && this.#sides.some((side, i) => side.isExpendable && parts.has(i + 1));
    if (parts.size === 0 || confirmsPolicy) partOf(HOME);
    const home = parts.get(HOME);
    // For `#rollBack`.
    if (home !== undefined && parts.size > 1 && !isBulkCopy(batch)) home.batch.returnsPrevious = true;
    return [...parts.values()].sort((a, b) => a.shard - b.shard);
  }

  #homesOf(operation: Operation): number[] {
    if (operation.type === 'done') return [Math.floor(operation.id / ROW_IDS)];
    if (operation.type === 'compact' && operation.everyShard) return this.#placement.below('');
    return [this.#placement.of(operation.key)];
  }

  /** Translates an operation for its shard. */
  async #placed(operation: Operation, shard: number): Promise<Operation> {
    if (operation.type === 'done') return { type: 'done', id: operation.id % ROW_IDS };
    if (operation.type === 'compact' || operation.work === undefined) return operation;
    return { ...operation, work: await Promise.all(operation.work.map((item) => this.#workIn(item, shard))) };
  }

  /**
   * A shard can evaluate `ifTerm` only on its own records. An owner in `main` may have dependents in any shard, so its
   * work is unconditional. For an event or a lease, which rarely has dependents, `main` is checked first.
   */
  async #workIn(item: WorkItem, shard: number): Promise<WorkItem> {
    const { ifTerm: term, ...always } = item;
    if (term === undefined) return item;
    if (shard === HOME)
      return term.startsWith('owner:') && this.#sides.some((side) => !side.isExpendable) ? always : item;
    return (await isEmpty(this.#main, { prefix: '/registry/', term })) ? item : always;
  }

  async #proposePart({ shard, batch }: Part, fences: Condition[], policyRevision?: Revision): Promise<ProposeResult> {
    requireInTime(batch);
    if (shard !== HOME) {
      const fenced = { ...batch, conditions: [...batch.conditions, ...fences] };
      return proposeInShard(this.#main, fenced, (each) => this.#side(shard).propose(each, policyRevision));
    }
    for (const key of removedNamespaces(batch)) {
      const rejection = await this.#close(key, policyRevision);
      if (rejection !== undefined) return rejection;
    }
    return this.#main.propose(batch, policyRevision);
  }

  /**
   * Evaluates the conditions in `main` by a read. Also returns the conditions with which the other shard rejects a
   * write into a namespace that has been removed since.
   */
  async #base(
    { batch }: Part,
    policyRevision: Revision | undefined,
  ): Promise<{ result: ProposeResult; fences: Condition[] }> {
    const conditions = batch.conditions.filter(({ key }) => !key.endsWith('/'));
    // Only the leader can tell whether a list from its follower is current.
    const lists = batch.conditions.filter(({ key }) => key.endsWith('/'));
    const [{ records, policyRevision: policy }, listed] = await Promise.all([
      this.#main.get(
        conditions.map(({ key }) => key),
        { type: 'linearizable' },
      ),
      lists.length > 0 ? this.#main.propose({ conditions: lists, operations: [] }) : undefined,
    ]);
    const namespaces = records.filter((record) => record?.key.startsWith(NAMESPACES));
    const fences = namespaces.flatMap(openNamespace);
    if (policyRevision !== undefined && policy > policyRevision)
      return { result: { ok: false, policyMoved: true, policyRevision: policy }, fences };
    if (listed?.ok === false) return { result: listed, fences };
    const failed = conditions.findIndex((condition, i) => !holds(condition, records[i]));
    if (failed < 0) return { result: { ok: true, revisions: [], previous: [], policyRevision: policy }, fences };
    return {
      result: { ok: false, failed: conditions[failed]!, current: records[failed], policyRevision: policy },
      fences,
    };
  }

  /** Maps a failed namespace fence to the batch's own condition. If the fence is stale, removes it and returns nothing. */
  async #rejection(
    batch: Batch,
    part: Part,
    result: Exclude<Rejected, { policyMoved: true }>,
  ): Promise<ProposeResult | undefined> {
    if (batch.conditions.includes(result.failed)) return result;
    const failed = batch.conditions.find(({ key }) => key.startsWith(NAMESPACES))!;
    const [current] = (await this.#main.get([failed.key], { type: 'linearizable' })).records;
    if (!holds(failed, current)) return { ...result, failed, current };
    const fence = result.current;
    const isStale = current?.meta.fields['status.phase'] === 'Active' && openNamespace(current)[0]?.key === fence?.key;
    if (fence === undefined || !isStale) throw namespaceReplaced();
    await this.#side(part.shard).reopen(fence);
    return undefined;
  }

  /** Undoes a part's puts in `main`, unless one of the records has changed since. */
  async #rollBack({ batch }: Part, { revisions, previous }: Committed): Promise<void> {
    const conditions: Condition[] = [];
    const operations: Operation[] = [];
    for (const [i, operation] of batch.operations.entries()) {
      const before = previous[i];
      if (operation.type !== 'put' || before === undefined) continue;
      conditions.push({ type: 'revision', key: operation.key, revision: revisions[i]! });
      operations.push({ type: 'put', key: operation.key, value: before.value, meta: before.meta });
    }
    if (operations.length > 0) await this.#main.propose({ conditions, operations });
  }

  async #close(key: string, policyRevision: Revision | undefined): Promise<ProposeResult | undefined> {
    const [record] = (await this.#main.get([key], { type: 'linearizable' })).records;
    if (record === undefined) return undefined;
    const name = key.slice(NAMESPACES.length);
    return (await Promise.all(this.#sides.map((side) => side.close(record, name, policyRevision)))).find(Boolean);
  }

  #side(shard: number): SideShard {
    return this.#sides[shard - 1]!;
  }
}

const namespaceReplaced = (): Error => new OverloadedError('the namespace is being replaced');

/** Tells a shard of a change of policy. */
async function announce(side: SideShard, policy: Revision, written: readonly string[]): Promise<void> {
  if (!side.isExpendable) await side.raise(policy).catch(ifShardGone);
  else if (written.includes(SETTINGS_KEY))
    await within(EXPENDABLE_MS, side.raise(policy)).catch((error) => logPlatformError(`shard ${side.name}`, error));
}

const isBulkCopy = ({ operations }: Batch): boolean =>
  operations.some((each) => each.type === 'compact' && each.everyShard);

/** None for a restore: the epoch stops earlier writes, and it clears every shard. */
function removedNamespaces(batch: Batch): string[] {
  if (isBulkCopy(batch)) return [];
  return batch.operations.flatMap((each) =>
    each.type === 'delete' && each.key.startsWith(NAMESPACES) ? [each.key] : [],
  );
}

/** Whether a condition holds for the record at its key. One on a prefix counts as unmet. */
export function holds(condition: Condition, current: StoredRecord | undefined): boolean {
  if (condition.type === 'absent') return current === undefined;
  if (condition.type === 'unchanged') return (current?.modRevision ?? 0) === condition.revision;
  if (current === undefined) return false;
  if (condition.type === 'revision') return current.modRevision === condition.revision;
  if (condition.type === 'field') return (current.meta.fields[condition.field] ?? '') === condition.value;
  return true;
}
