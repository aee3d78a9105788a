import { pagesOf } from '../../../src/keyspace/shared/pages.ts';
import {
  type Batch,
  CompactedError,
  type Condition,
  type Consistency,
  FutureRevisionError,
  type GetResult,
  type ListPage,
  type ListRequest,
  NoSpaceError,
  OutcomeUnknownError,
  OverloadedError,
  type ProposeResult,
  type Selector,
  type Store,
  type StoredRecord,
  UnavailableError,
  type Operation as Write,
} from '../../../src/protocol/storage/keyspace.ts';
import type { Listing, Outcome, Precondition, Request, Shown } from '../../support/history/index.ts';
import { storeOf } from '../../support/view.ts';
import type { History } from './history.ts';
import type { Isolate } from './isolate.ts';
import { isRefusal } from './refusals.ts';
import { type Interest, Watching } from './watcher.ts';
import { draw, type Weighted } from './weighted.ts';
import type { Actor, World } from './world.ts';

const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];
const TAG = { storageVersion: 'v1', schema: 0, typeMetaEnd: 1, resourceVersionAt: 1 };
const PODS = '/registry/pods/';
/** A record's node is named after its colour. Selectors for this prefix use the node, the others the label. */
const BY_NODE = `${PODS}a/`;
const NAMESPACES = ['a', 'b'];
const NAMES = 6;
const EVENTS = '/registry/events/';
const LOCK = '/registry/leases/a/lock';
const LEASES = '/registry/leases/b/';
const COLORS = ['red', 'green', 'blue'];
/** Many update it at once, so that their changes share batches. */
const HOT_KEY = `${PODS}a/0`;
/** Above all real revisions: those of records that an isolate has not committed yet. */
const UNCOMMITTED = 2 ** 52;
/** Watches of a run, with those that take the place of ended ones. */
const MAX_WATCHES = 24;

export interface Plan {
  operations: number;
  /** Milliseconds between two operations of a client, on average. */
  pause: number;
  /** Until when nobody asks anything. */
  quietUntil: number;
  /** Whether clients drop the history now and then. */
  compacts: boolean;
  /** Whether several ask for each list at once, as informers that start together do. */
  crowds: boolean;
  /** Whether events come many at once, so that their expiry times share a row. */
  floods: boolean;
  /** Whether half of the operations renew one lease, with pauses in which the group sleeps. */
  isSparse: boolean;
  /** Clients that are not done yet. */
  working: number;
}

/** What a client may do next, with its weight. */
const ACTIONS: Weighted<(client: SimulatedClient) => Promise<unknown>> = [
  ['get at any replica', 10, (client) => client.get({ type: 'linearizable' }, client.isolate.misdirected())],
  ['get', 14, (client) => client.get({ type: 'linearizable' })],
  ['relaxed get', 4, (client) => client.get({ type: 'any' })],
  ['put', 12, (client) => client.put()],
  ['create', 10, (client) => client.create()],
  ['update', 12, (client) => client.update({ type: 'linearizable' })],
  ['update in turn', 4, (client) => client.update({ type: 'lock' })],
  ['update from the cache', 4, (client) => client.update({ type: 'leader', cached: true })],
  ['update of a hot key', 6, (client) => client.update({ type: 'lock', cached: true }, HOT_KEY)],
  ['update from a nearby replica', 3, (client) => client.update({ type: 'lock', cached: 'unlessNearby' })],
  ['put on a nearby read', 6, (client) => client.putOnNearbyRead()],
  ['delete', 9, (client) => client.remove()],
  ['batch', 8, (client) => client.batch()],
  ['list', 5, (client) => client.list({ type: 'linearizable' })],
  ['relaxed list', 2, (client) => client.list({ type: 'any' })],
  ['paged list', 2, (client) => client.pagedList()],
  ['list with read-ahead', 1, (client) => client.listAhead()],
  ['event', 3, (client) => client.event()],
  ['lock', 4, (client) => client.lock()],
  ['renewals', 4, (client) => client.renew()],
  ['policy', 0.5, (client) => client.policy()],
  ['work', 1, (client) => client.work()],
  ['compact', 0.3, (client) => client.compact()],
  ['watch is interrupted', 0.5, async (client) => client.interruptWatch()],
];

const HEARTBEAT: (typeof ACTIONS)[number] = ['heartbeat', 1, (client) => client.heartbeat()];

/** A user of an isolate, who does one thing after the other. */
export class SimulatedClient {
  readonly name: string;
  readonly world: World;
  readonly isolate: Isolate;
  readonly #record: History;
  readonly #plan: Plan;
  /** What it has last seen of each key. */
  readonly #known = new Map<string, number>();
  #values = 0;
  #policy = 0;

  constructor(number: number, world: World, isolate: Isolate, record: History, plan: Plan) {
    this.name = `client-${number}`;
    this.world = world;
    this.isolate = isolate;
    this.#record = record;
    this.#plan = plan;
  }

  /** The view of a new request. */
  get keyspace(): Store {
    return storeOf(this.isolate.open());
  }

  actor(): Actor {
    return this.isolate.actor();
  }

  /** Works until the plan is done. */
  start(): void {
    this.#plan.working++;
    this.world.after(this.world.between(0, this.#plan.isSparse ? this.#plan.pause : 50), this.actor(), () => {
      this.#work()
        .catch((error) => this.world.fail(error))
        .finally(() => {
          this.#plan.working--;
        });
    });
  }

  async #work(): Promise<void> {
    const { world } = this;
    while (this.#record.begun < this.#plan.operations) {
      const [name, , act] = this.#plan.isSparse && world.chance(0.5) ? HEARTBEAT : draw(world.random, ACTIONS);
      if (world.now < this.#plan.quietUntil) await this.sleep(this.#plan.quietUntil - world.now);
      await act(this);
      world.count(`operation: ${name}`);
      await this.sleep(-this.#plan.pause * Math.log(1 - world.random()));
    }
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.world.after(ms, this.actor(), resolve);
    });
  }

  #key(): string {
    const { world } = this;
    return `${PODS}${world.pick(NAMESPACES)}/${Math.floor(world.random() * NAMES)}`;
  }

  #write(key: string, extra: { ttlSeconds?: number } = {}): Write & { type: 'put' } {
    const value = `${this.name}-${++this.#values}`;
    const usual = COLORS[key.charCodeAt(key.length - 1) % COLORS.length]!;
    const labels = { color: this.world.chance(0.3) ? this.world.pick(COLORS) : usual };
    const fields = { 'metadata.name': key, 'spec.nodeName': labels.color };
    const meta = { labels, fields, terms: [`node:${labels.color}`], tag: TAG };
    return { type: 'put', key, value: encoder.encode(value), meta, ...extra };
  }

  /** Returns whether it was answered. */
  async get(consistency: Consistency, keyspace = this.keyspace): Promise<boolean> {
    const key = this.#key();
    const start = this.world.now;
    const found = await this.#answered(keyspace.get([key], consistency));
    if (found === undefined) return false;
    const record = shown(found.records[0]);
    if (record !== undefined) this.#known.set(key, record.revision);
    if (consistency.type === 'linearizable') this.#note(key, start, { type: 'get' }, { type: 'read', record });
    else this.#listed(PODS_OF(key), found.revision, found.records, start, false);
    return true;
  }

  put(): Promise<void> {
    return this.propose([], [this.#write(this.#key())]);
  }

  create(): Promise<void> {
    const key = this.#key();
    return this.propose([{ type: 'absent', key }], [this.#write(key)]);
  }

  /** Changes a record as it was read, or as it was once known. */
  async update(consistency: Consistency, key = this.#key()): Promise<void> {
    const known = this.#known.get(key);
    if (known !== undefined && this.world.chance(0.3))
      return this.propose([{ type: 'revision', key, revision: known }], [this.#write(key)]);
    const [view, start] = [this.isolate.open(), this.world.now];
    const found = await this.#answered(view.records.get([key], consistency));
    const record = shown(found?.records[0]);
    if (found !== undefined && consistency.type === 'linearizable')
      this.#note(key, start, { type: 'get' }, { type: 'read', record });
    if (record === undefined) return view.replicas.unlock();
    if (found?.revision === 0 && record.revision < UNCOMMITTED) {
      this.world.count('isolate: record from the cache');
      this.#record.cached.push({ key, ...record });
    }
    // Admission takes time, during which others queue for their turns.
    if (key === HOT_KEY) await this.sleep(this.world.between(0, 5));
    const write = this.#write(key);
    this.#record.decidedOn.set(decoder.decode(write.value), record.value);
    await this.propose([{ type: 'revision', key, revision: record.revision }], [write], storeOf(view));
  }

  /** A write that depends on other records, as a pod does on its namespace and the priority classes. */
  async putOnNearbyRead(): Promise<void> {
    const { world } = this;
    const consistency = { type: 'leader', nearby: true } as const;
    const key = world.chance(0.5) ? this.#key() : world.pick([BY_NODE, '/registry/roles/']);
    const read = await this.#answered<GetResult | ListPage>(
      key.endsWith('/')
        ? this.keyspace.list({ prefix: key, limit: 0, consistency })
        : this.keyspace.get([key], consistency),
    );
    const revision = key.endsWith('/') ? read?.revision : read?.records[0]?.modRevision;
    if (!read?.nearby || revision === undefined) return;
    await this.sleep(world.between(0, 60));
    const write = this.#write(`${PODS}b/dependent`);
    this.#record.preconditions.set(decoder.decode(write.value), { key, revision, start: world.now });
    await this.propose([{ type: 'unchanged', key, revision }], [write]);
  }

  async remove(): Promise<void> {
    const key = this.#key();
    const revision = this.#known.get(key);
    const conditions: Condition[] =
      revision !== undefined && this.world.chance(0.5)
        ? [{ type: 'revision', key, revision }]
        : this.world.chance(0.5)
          ? [{ type: 'exists', key }]
          : [];
    await this.propose(conditions, [{ type: 'delete', key }]);
  }

  /** Several keys at once. */
  batch(): Promise<void> {
    const keys = [...new Set([this.#key(), this.#key(), this.#key()])];
    const writes = keys.map((key): Write => (this.world.chance(0.2) ? { type: 'delete', key } : this.#write(key)));
    const conditions: Condition[] = this.world.chance(0.5) ? [{ type: 'exists', key: keys[0]! }] : [];
    return this.propose(conditions, writes);
  }

  event(): Promise<void> {
    const first = Math.floor(this.world.random() * 20);
    const ttlSeconds = Math.ceil(this.world.between(1, 30));
    const keys = Array.from({ length: this.#plan.floods ? 10 : 1 }, (_, i) => `${EVENTS}a/${first + 7 * i}`);
    return this.propose(
      [],
      keys.map((key) => this.#write(key, { ttlSeconds })),
    );
  }

  /** Takes the lock if nobody has it and gives it back; two holders at once would show in the order of its key. */
  async lock(): Promise<void> {
    const write = this.#write(LOCK);
    await this.propose([{ type: 'absent', key: LOCK }], [write]);
    const revision = this.#known.get(LOCK);
    if (revision === undefined) return;
    await this.sleep(this.world.between(0, 20));
    await this.propose([{ type: 'revision', key: LOCK, revision }], [{ type: 'delete', key: LOCK }]);
    this.#known.delete(LOCK);
  }

  /** Several at once, of which two may compete. */
  async renew(): Promise<void> {
    const one = async (): Promise<void> => {
      const key = `${LEASES}${Math.floor(this.world.random() * 12)}`;
      if (this.#known.has(key)) await this.update({ type: 'linearizable' }, key);
      else await this.propose([{ type: 'absent', key }], [this.#write(key)]);
    };
    await Promise.all([one(), one(), one()]);
  }

  async heartbeat(): Promise<void> {
    const key = `${LEASES}${Math.floor(this.world.random() * 3)}`;
    if (this.#known.has(key)) await this.update({ type: this.world.pick(['leader', 'linearizable'] as const) }, key);
    else await this.propose([], [this.#write(key)]);
  }

  /** Moves the policy revision; writes that were decided under an older one are refused. */
  async policy(): Promise<void> {
    await this.propose([], [this.#write(`/registry/roles/a/${Math.floor(this.world.random() * 3)}`)]);
  }

  /** Drops all history as a key rotation does, or with a jump of the revision as a restore does. */
  async compact(): Promise<void> {
    if (!this.#plan.compacts) return;
    const advanceTo = this.world.chance(0.4) ? Math.max(0, ...this.#known.values()) + 5_000 : 0;
    await this.propose([], [this.#write(this.#key()), { type: 'compact', key: PODS, advanceTo }]);
    this.world.count('storage: all history dropped');
  }

  /** Does what the outbox asks for. */
  async work(): Promise<void> {
    const rows = await this.#answered(this.keyspace.work(10));
    const ids = (rows ?? []).map(({ id }) => id);
    const done = ids.map((id): Write => ({ type: 'done', id }));
    const item = { loop: 'garbage-collector', item: this.name } as const;
    await this.propose([], [...done, { ...this.#write(this.#key()), work: [item] }]);
  }

  /** Proposes a batch and notes what it means for each of its keys. */
  async propose(conditions: Condition[], operations: Write[], keyspace = this.keyspace): Promise<void> {
    const start = this.world.now;
    // Most ask for the replaced records, which tell the checker more.
    const asks = this.#record.begun % 4 !== 0 || operations.some(({ type }) => type === 'delete');
    const batch: Batch = { conditions, operations, returnsPrevious: asks || undefined };
    const underPolicy = this.world.chance(0.1) ? this.#policy : undefined;
    let result: ProposeResult;
    this.#record.begun++;
    try {
      result = await keyspace.propose(batch, underPolicy);
    } catch (error) {
      if (isRefusal(error, [OverloadedError, UnavailableError, NoSpaceError])) {
        this.world.count(`refused: ${error.constructor.name}`);
        this.#rejected(operations);
        return;
      }
      if (!(error instanceof OutcomeUnknownError)) throw error;
      this.world.count('outcome: unknown');
      for (const operation of operations) this.#noteWrite(operation, conditions, start, { type: 'unknown' });
      return;
    }
    this.#policy = Math.max(this.#policy, result.policyRevision);
    this.world.count(`outcome: ${result.ok ? 'done' : 'policyMoved' in result ? 'policy moved' : 'failed'}`);
    const isConditional = conditions[0]?.type === 'unchanged';
    if (isConditional && !('policyMoved' in result))
      this.world.count(result.ok ? 'nearby: read checked' : 'nearby: stale read refused');
    if (result.ok) {
      const { revisions, previous } = result;
      operations.forEach((operation, at) => {
        const told = asks && { replaced: shown(previous[at]) ?? null };
        this.#noteWrite(operation, conditions, start, { type: 'done', revision: revisions[at]!, ...told });
      });
      return;
    }
    this.#rejected(operations);
    // The failure of a change that rested on an uncommitted one says nothing about the key.
    if ('policyMoved' in result || isConditional || result.aborted || conditions.some(isUncommitted)) return;
    const { key } = result.failed;
    const current = shown(result.current) ?? null;
    const own = operations.find((operation) => operation.type !== 'done' && operation.key === key);
    if (current !== null) this.#known.set(key, current.revision);
    if (own !== undefined) this.#noteWrite(own, conditions, start, { type: 'failed', current });
  }

  #rejected(operations: readonly Write[]): void {
    for (const write of operations) if (write.type === 'put') this.#record.rejected.add(decoder.decode(write.value));
  }

  #noteWrite(operation: Write, conditions: readonly Condition[], start: number, outcome: Outcome): void {
    // What expires by itself is no register.
    if (operation.type === 'done' || operation.type === 'compact' || operation.key.startsWith(EVENTS)) return;
    const { key } = operation;
    const found = conditions.find((condition) => condition.key === key && !isUncommitted(condition));
    const condition =
      found === undefined || found.type === 'field' || found.type === 'unchanged' ? undefined : preconditionOf(found);
    const base: Request =
      operation.type === 'put' ? { type: 'put', value: decoder.decode(operation.value) } : { type: 'delete' };
    this.#note(key, start, condition === undefined ? base : { ...base, condition }, outcome);
    if (outcome.type !== 'done') return;
    if (operation.type === 'put') this.#known.set(key, outcome.revision!);
    else this.#known.delete(key);
  }

  #note(key: string, start: number, request: Request, outcome: Outcome): void {
    const end = outcome.type === 'unknown' ? Number.POSITIVE_INFINITY : this.world.now;
    this.#record.operations.push({ client: this.name, key, start, end, request, outcome });
    this.world.tell(() => `${this.name}: ${JSON.stringify(request)} of ${key}: ${JSON.stringify(outcome)}`);
  }

  async list(consistency: Consistency): Promise<void> {
    const { world } = this;
    const prefix = world.pick([PODS, `${PODS}a/`, EVENTS, LEASES]);
    const color = world.chance(0.4) ? world.pick(COLORS) : undefined;
    const read = async (): Promise<ListPage | undefined> => {
      const start = world.now;
      const page = await this.#answered(this.keyspace.list({ ...asked(prefix, color), limit: 0, consistency }));
      if (page !== undefined)
        this.#listed({ prefix, color }, page.revision, page.records, start, consistency.type === 'linearizable');
      return page;
    };
    if (!this.#plan.crowds) return void (await read());
    // The last one must show the write, though it may find a read of the same list under way.
    const [, second, third] = await Promise.all([read(), read(), read(), this.put().then(read)]);
    if (second !== undefined && second === third) world.count('isolate: lists share a read');
  }

  /** A list in pages of one state. */
  async pagedList(): Promise<void> {
    const { world } = this;
    const start = world.now;
    const prefix = world.pick([PODS, BY_NODE]);
    const color = world.chance(0.5) ? world.pick(COLORS) : undefined;
    const request = {
      ...asked(prefix, color),
      ...world.pick([{ limit: 3 }, { limit: 0, maxBytes: world.pick([1, 400]) }]),
    };
    const records: StoredRecord[] = [];
    let page: ListPage | undefined = await this.#answered(
      this.keyspace.list({ ...request, consistency: { type: 'linearizable' } }),
    );
    const revision = page?.revision;
    for (; page !== undefined; page = await this.#nextPage(request, page)) {
      records.push(...page.records);
      if (!page.more) {
        this.#listed({ prefix, color }, revision!, records, start, true);
        return;
      }
      await this.sleep(this.world.between(0, 30));
    }
  }

  /** A list as the API server reads it: it asks for the next page while it has one. */
  async listAhead(): Promise<void> {
    const { world } = this;
    const start = world.now;
    const color = world.chance(0.5) ? world.pick(COLORS) : undefined;
    const consistency = { type: 'linearizable' } as const;
    const request = { ...asked(PODS, color), limit: 0, maxBytes: world.pick([400, 800]), consistency };
    const pages = await this.#answered(Array.fromAsync(pagesOf(this.keyspace, request)));
    const records = pages?.flatMap((page) => page.records) ?? [];
    if (pages !== undefined) this.#listed({ prefix: PODS, color }, pages[0]!.revision, records, start, true);
  }

  #nextPage(request: Omit<ListRequest, 'consistency'>, { revision, records }: ListPage): Promise<ListPage | undefined> {
    const after = records.at(-1)!.key;
    return this.#answered(this.keyspace.list({ ...request, after, consistency: { type: 'exact', revision } }));
  }

  #listed(
    { prefix, color }: { prefix: string; color?: string | undefined },
    revision: number,
    found: readonly (StoredRecord | undefined)[],
    start: number,
    linearizable: boolean,
  ): void {
    const records = found.flatMap((record) => {
      return record === undefined ? [] : [{ key: record.key, ...shown(record)! }];
    });
    const base: Listing = {
      client: this.name,
      prefix,
      revision,
      records,
      start,
      end: this.world.now,
      linearizable,
    };
    this.#record.lists.push(color === undefined ? base : { ...base, label: ['color', color] });
  }

  /** Opens watches of one thing, which share a stream in the isolate. */
  watch(count: number): void {
    const { world } = this;
    const prefix = world.pick([PODS, PODS, `${PODS}a/`, `${PODS}b/2`, EVENTS, LEASES, '/registry/']);
    const color = world.chance(0.4) ? world.pick(COLORS) : undefined;
    if (count > 1) world.count('isolate: watches of the same');
    for (let n = 0; n < count; n++) {
      const slow = world.chance(0.2);
      if (slow) world.count('fault: slow watcher');
      world.after(n * world.between(0, 300), this.actor(), () => {
        const from = world.chance(0.5) ? Math.max(0, ...this.#known.values()) : undefined;
        this.#follow({ prefix, color, from, slow }).catch((error) => world.fail(error));
      });
    }
  }

  /** Watches until the run ends, and begins with the state again whenever history is gone. */
  async #follow(interest: Interest): Promise<void> {
    const { watches } = this.#record;
    for (let { from } = interest; watches.length < MAX_WATCHES; from = undefined) {
      const watching = new Watching(this, `${this.name}-${watches.length}`, { ...interest, from });
      watches.push(watching);
      await watching.follow();
    }
  }

  interruptWatch(): void {
    const open = this.#record.watches.filter(({ over }) => !over);
    if (open.length > 0) this.world.pick(open).interrupt();
  }

  /** What an operation without effect answers; undefined when it could not be answered. */
  async #answered<T>(asked: Promise<T>): Promise<T | undefined> {
    this.#record.begun++;
    try {
      return await asked;
    } catch (error) {
      if (!isRefusal(error, [UnavailableError, OverloadedError, CompactedError, FutureRevisionError])) throw error;
      this.world.count(`refused: ${error.constructor.name}`);
      return undefined;
    }
  }
}

const isUncommitted = (condition: Condition): boolean =>
  condition.type === 'revision' && condition.revision >= UNCOMMITTED;

const PODS_OF = (key: string) => ({ prefix: key });

/** The selector of a list or watch for one colour. */
export function asked(prefix: string, color: string | undefined): { prefix: string; selector?: Selector } {
  if (color === undefined) return { prefix };
  if (prefix === BY_NODE)
    return { prefix, selector: { labels: [], fields: [{ op: 'in', key: 'spec.nodeName', values: [color] }] } };
  return { prefix, selector: { labels: [{ op: 'in' as const, key: 'color', values: [color] }], fields: [] } };
}

/** A record as the checks compare it. */
function shown(record: StoredRecord | undefined): Shown | undefined {
  return record && { value: decoder.decode(record.value), revision: record.modRevision };
}

function preconditionOf(condition: Exclude<Condition, { type: 'field' | 'unchanged' }>): Precondition {
  return condition.type === 'revision' ? { type: 'revision', revision: condition.revision } : { type: condition.type };
}
