import {
  type Batch,
  type Condition,
  type Consistency,
  type GetResult,
  isPolicyKey,
  type ListPage,
  type ListRequest,
  type Operation,
  OutcomeUnknownError,
  OverloadedError,
  type PolicyChanges,
  type ProposeResult,
  type Revision,
  type Store,
  type StoredRecord,
  type WatchRequest,
  type WatchStream,
  type WorkItem,
} from '../protocol/keyspace.ts';
import { MAIN, Placement, prefixesOf, type ShardSpec } from './shards.ts';
import { type Floor, openNamespace, SideShard } from './side-shard.ts';
import { isEmpty } from './single-page.ts';
import type { KeyspaceView } from './view.ts';

const NAMESPACES = '/registry/namespaces/';
/** Index of `main` among a tenant's shards. */
const HOME = 0;
const ATTEMPTS = 10;

type Refused = Extract<ProposeResult, { ok: false }>;
type Committed = Extract<ProposeResult, { ok: true }>;

/** The part of a batch that belongs to one shard, with the places of its operations in the whole. */
interface Part {
  shard: number;
  batch: Batch;
  operationsAt: number[];
}

/**
 * The keyspace of a tenant with several shards, as one. Every resource lives in one shard, so lists, watches and revisions
 * are as with one; revisions of different shards have nothing to do with each other, as in kube-apiserver with an etcd
 * per resource. What crosses shards:
 *
 * - policy: a change of it in `main` raises the floor of every other shard before it is answered;
 * - a namespace: a write into another shard is conditioned on the namespace in `main` by reading it, and fenced by its uid
 *   once the namespace is removed. A restore brings uids back, so a fence of a namespace that is alive is removed;
 * - the outbox: the rows of all shards are one list, and a row that depends on records elsewhere is always written;
 * - quota: it is charged in `main` first, and given back where the write fails. A Worker lost between leaves a charge too
 *   many, until the next recount.
 */
export class ShardedKeyspace implements Store {
  readonly #main: KeyspaceView;
  readonly #sides: readonly SideShard[];
  readonly #placement: Placement;
  readonly #count: number;

  /** `open` gives the client of a shard with the isolate's memory of its floor. */
  constructor(shards: readonly ShardSpec[], open: (name: string) => { keyspace: Store; floor: Floor }) {
    this.#main = open(MAIN).keyspace;
    this.#sides = shards.map((spec) => {
      const { keyspace, floor } = open(spec.name);
      return new SideShard(keyspace, floor, prefixesOf(spec));
    });
    this.#placement = new Placement(shards);
    this.#count = shards.length + 1;
  }

  async get(keys: string[], wanted: Consistency): Promise<GetResult> {
    const consistency = atLeader(wanted);
    const homes = keys.map((key) => this.#placement.of(key));
    const shards = [...new Set(homes)];
    if (shards.length < 2) return this.#getFrom(shards[0] ?? HOME, keys, consistency);
    const answers = await Promise.all(
      shards.map((shard) =>
        this.#getFrom(
          shard,
          keys.filter((_, i) => homes[i] === shard),
          consistency,
        ),
      ),
    );
    const rest = answers.map(({ records }) => [...records]);
    const records = homes.map((home) => rest[shards.indexOf(home)]!.shift());
    const policyRevision = Math.max(...answers.map((answer) => answer.policyRevision));
    return { records, revision: answers[0]!.revision, policyRevision };
  }

  #getFrom(shard: number, keys: string[], consistency: Consistency): Promise<GetResult> {
    if (shard === HOME) return this.#main.get(keys, consistency);
    const side = this.#side(shard);
    return side.translated(side.bare.get(keys, consistency));
  }

  /** A prefix that spans shards is read shard by shard: its pages are no snapshot, and there is none of an exact revision. */
  async list(wanted: ListRequest): Promise<ListPage> {
    const request = { ...wanted, consistency: atLeader(wanted.consistency) };
    const shards = request.mainOnly ? [HOME] : this.#placement.below(request.prefix);
    if (shards.length === 1) return this.#listIn(shards[0]!, request);
    if (request.consistency.type === 'exact' || request.since) throw new TypeError(`${request.prefix} spans shards`);
    const pages = await Promise.all(shards.map((shard) => this.#listIn(shard, request)));
    const unfinished = pages.filter((page) => page.more).map((page) => page.records.at(-1)?.key ?? '');
    const end = unfinished.sort()[0];
    const records = pages.flatMap((page) => page.records).sort((a, b) => (a.key < b.key ? -1 : 1));
    const kept = end === undefined ? records : records.filter(({ key }) => key <= end);
    const policyRevision = Math.max(...pages.map((page) => page.policyRevision));
    return { records: kept, revision: pages[0]!.revision, policyRevision, more: end !== undefined };
  }

  #listIn(shard: number, request: ListRequest): Promise<ListPage> {
    return shard === HOME ? this.#main.list(request) : this.#side(shard).list(request);
  }

  watch(request: WatchRequest, signal: AbortSignal): Promise<WatchStream> {
    const [shard, other] = this.#placement.below(request.prefix);
    if (other !== undefined) throw new TypeError(`${request.prefix} spans shards`);
    return (shard === HOME ? this.#main : this.#side(shard!).bare).watch(request, signal);
  }

  endTurn(): void {
    this.#main.endTurn?.();
  }

  policyRevision(): Promise<Revision> {
    return this.#main.policyRevision();
  }

  policyChanges(after: Revision): Promise<PolicyChanges> {
    return this.#main.policyChanges(after);
  }

  /** Ids are made unique among the shards. */
  async work(limit: number) {
    const lists = await Promise.all([this.#main, ...this.#sides.map(({ bare }) => bare)].map((k) => k.work(limit)));
    return lists.flatMap((rows, shard) => rows.map((row) => ({ ...row, id: row.id * this.#count + shard })));
  }

  async propose(batch: Batch, policyRevision?: Revision): Promise<ProposeResult> {
    const parts = await this.#split(batch);
    const writesPolicy = batch.operations.some((operation) => 'key' in operation && isPolicyKey(operation.key));
    // A condition on policy, such as the epoch, holds in another shard only by that shard's floor.
    const spansPolicy = !writesPolicy && parts.length > 1 && batch.conditions.some(({ key }) => isPolicyKey(key));
    const needsFloor = spansPolicy && policyRevision === undefined;
    const result = await (needsFloor
      ? this.#proposeAtFloor(batch, parts)
      : this.#proposeParts(batch, parts, policyRevision));
    if (!result.ok || !writesPolicy) return result;
    await Promise.all(this.#sides.map((side) => side.raise(result.policyRevision))).catch((cause: unknown) => {
      throw new OutcomeUnknownError('the write is committed, but not yet in force in every shard', { cause });
    });
    return result;
  }

  async #proposeAtFloor(batch: Batch, parts: Part[]): Promise<ProposeResult> {
    let policyRevision = await this.#main.policyRevision();
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const result = await this.#proposeParts(batch, parts, policyRevision);
      if (!('policyMoved' in result)) return result;
      ({ policyRevision } = result);
    }
    throw new OverloadedError('the policy keeps changing');
  }

  async #proposeParts(batch: Batch, parts: Part[], policyRevision: Revision | undefined): Promise<ProposeResult> {
    const whole: Committed = { ok: true, revisions: [], previous: [], policyRevision: 0 };
    let committed: { part: Part; result: Committed } | undefined;
    let fences: Condition[] = [];
    for (const part of parts) {
      const isBase = part.shard === HOME && parts.length > 1;
      const onlyChecked = isBase && part.operationsAt.length === 0;
      const base = isBase ? await this.#base(part, policyRevision) : undefined;
      if (base !== undefined) ({ fences } = base);
      // A restore's write must not arrive after the restore has ended, which raises the floor.
      const floor = policyRevision ?? (committed && isRestore(batch) ? committed.result.policyRevision : undefined);
      const result = onlyChecked ? base!.result : await this.#proposePart(part, fences, floor);
      if (!result.ok) {
        if (committed !== undefined && !isRestore(batch)) await this.#takeBack(committed.part, committed.result);
        return 'policyMoved' in result ? result : this.#refusal(batch, parts, part, result, policyRevision);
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

  /** The batch by shards, `main` first: a condition there is the base of what the others do. */
  async #split({ conditions, operations }: Batch): Promise<Part[]> {
    const parts = new Map<number, Part>();
    const partOf = (shard: number): Part => {
      const known = parts.get(shard);
      if (known !== undefined) return known;
      const made = { shard, batch: { conditions: [], operations: [] }, operationsAt: [] };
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
      const part = partOf(operation.type === 'done' ? operation.id % this.#count : this.#placement.of(operation.key));
      part.batch.operations.push(await this.#placed(operation, part.shard));
      part.operationsAt.push(i);
    }
    if (parts.size === 0) partOf(HOME);
    return [...parts.values()].sort((a, b) => a.shard - b.shard);
  }

  /** The operation as its shard is to carry it out. */
  async #placed(operation: Operation, shard: number): Promise<Operation> {
    if (operation.type === 'done') return { type: 'done', id: Math.floor(operation.id / this.#count) };
    if (operation.type === 'compact' || operation.work === undefined) return operation;
    return { ...operation, work: await Promise.all(operation.work.map((item) => this.#workIn(item, shard))) };
  }

  /**
   * A shard knows only of its own records that carry a term. An owner in `main` may have dependents anywhere, which the
   * control loop will look for; one elsewhere (an event, a lease) hardly has any, so `main` is asked.
   */
  async #workIn(item: WorkItem, shard: number): Promise<WorkItem> {
    const { ifTerm: term, ...always } = item;
    if (term === undefined) return item;
    if (shard === HOME) return term.startsWith('owner:') ? always : item;
    return (await isEmpty(this.#main, { prefix: '/registry/', term })) ? item : always;
  }

  async #proposePart({ shard, batch }: Part, fences: Condition[], policyRevision?: Revision): Promise<ProposeResult> {
    if (shard !== HOME) {
      const fenced = { ...batch, conditions: [...batch.conditions, ...fences] };
      return this.#side(shard).propose(fenced, policyRevision);
    }
    for (const key of removedNamespaces(batch)) {
      const refusal = await this.#close(key, policyRevision);
      if (refusal !== undefined) return refusal;
    }
    return this.#main.propose(batch, policyRevision);
  }

  /**
   * What a write elsewhere rests on: how the conditions in `main` are decided by a read, and the conditions by which the
   * other shard refuses a write into a namespace that has been removed since.
   */
  async #base(
    { batch }: Part,
    policyRevision: Revision | undefined,
  ): Promise<{ result: ProposeResult; fences: Condition[] }> {
    const { conditions } = batch;
    const keys = conditions.map(({ key }) => key);
    const { records, policyRevision: policy } = await this.#main.get(keys, { type: 'linearizable' });
    const namespaces = records.filter((record) => record?.key.startsWith(NAMESPACES));
    const fences = namespaces.flatMap(openNamespace);
    if (policyRevision !== undefined && policy > policyRevision)
      return { result: { ok: false, policyMoved: true, policyRevision: policy }, fences };
    const failed = conditions.findIndex((condition, i) => !holds(condition, records[i]));
    if (failed < 0) return { result: { ok: true, revisions: [], previous: [], policyRevision: policy }, fences };
    return {
      result: { ok: false, failed: conditions[failed]!, current: records[failed], policyRevision: policy },
      fences,
    };
  }

  /** The refusal in terms of the whole batch. A fence that failed is the namespace's condition, as it stands by now. */
  async #refusal(
    batch: Batch,
    parts: Part[],
    part: Part,
    result: Exclude<Refused, { policyMoved: true }>,
    policyRevision: Revision | undefined,
  ): Promise<ProposeResult> {
    if (batch.conditions.includes(result.failed)) return result;
    const failed = batch.conditions.find(({ key }) => key.startsWith(NAMESPACES))!;
    const [current] = (await this.#main.get([failed.key], { type: 'linearizable' })).records;
    if (!holds(failed, current)) return { ...result, failed, current };
    const fence = result.current;
    const isStale = current?.meta.fields['status.phase'] === 'Active' && openNamespace(current)[0]?.key === fence?.key;
    if (fence === undefined || !isStale) throw new OverloadedError('the namespace is being replaced');
    await this.#side(part.shard).reopen(fence);
    return this.#proposeParts(batch, parts, policyRevision);
  }

  /** Restores what a part of the batch changed in `main`, where nobody has changed it since. */
  async #takeBack({ batch }: Part, { revisions, previous }: Committed): Promise<void> {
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

/** One shard's leader cannot check what was read from another shard's follower. */
const atLeader = (consistency: Consistency): Consistency =>
  consistency.type === 'leader' && consistency.nearby ? { type: 'leader' } : consistency;

/** No other conditional batch across shards compacts. A restore repeats a batch that fails halfway. */
const isRestore = ({ conditions, operations }: Batch): boolean =>
  conditions.length > 0 && operations.some(({ type }) => type === 'compact');

/** None for a restore: the epoch stops earlier writes, and it clears every shard. */
function removedNamespaces(batch: Batch): string[] {
  if (isRestore(batch)) return [];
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
