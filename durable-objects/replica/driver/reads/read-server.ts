import { REGISTRY_PREFIX, type Revision } from '../../../../src/protocol/storage/keyspace.ts';
import {
  type Encoded,
  encodeChangesResponse,
  encodeGetResponse,
  encodeListResponse,
  encodePolicyResponse,
  type ListQuery,
} from '../../../../src/protocol/wire/messages.ts';
import { MemoryExhaustedError } from '../../../../src/util/memory-budget.ts';
import { RECORD_OVERHEAD } from '../../../keyspace/cache.ts';
import { type ChangedPage, changedPage } from '../../../keyspace/changed-page.ts';
import { countKeys, type KeyCounts } from '../../../keyspace/counts.ts';
import { PageReader, policyPage } from '../../../keyspace/list.ts';
import type { StateMachine } from '../../../keyspace/state.ts';
import { rangeOf } from '../../../keyspace/storage.ts';
import type { Host } from '../host.ts';
import { Rejection } from '../rejection.ts';

/** Smaller responses are built without a reservation. */
const SMALL_BYTES = 32 << 10;
/** The records, the response and the socket's frame. */
const COPIES = 3;
/** The platform's limit for a message. */
const MAX_RESPONSE_BYTES = 32 << 20;
const MEMORY_WAIT_MS = 5_000;
/** A longer scan responds with its position, well before the Worker's attempt times out. */
const STEPS_PER_RESPONSE = 8;

const EMPTY_PAGE = { records: [], more: false, remaining: undefined };

export interface ReadSource {
  /** Undefined once the replica has stopped. */
  state(): StateMachine | undefined;
  leader(): number;
  /** See `Pins.note`. */
  pin?(reader: number, revision: Revision, isFinished: boolean): void;
}

/**
 * Builds the responses to reads under the isolate's memory budget. A long read yields to other requests, and checks
 * after each wait that its revision still exists, or compaction could leave gaps in a page.
 */
export class ReadServer {
  readonly #host: Pick<Host, 'memory' | 'yieldTask'>;
  readonly #source: ReadSource;

  constructor(host: Pick<Host, 'memory' | 'yieldTask'>, source: ReadSource) {
    this.#host = host;
    this.#source = source;
  }

  get(keys: readonly string[], maxBytes = Infinity): Encoded<'get'> | Promise<Encoded<'get'>> {
    const state = this.#state();
    const records: (Uint8Array | undefined)[] = [];
    let bytes = 0;
    for (const key of keys) {
      const record = state.get(key)?.record;
      bytes += record?.length ?? 0;
      if (bytes > MAX_RESPONSE_BYTES) throw new Rejection('tooLarge');
      if (bytes <= SMALL_BYTES) records.push(record);
    }
    if (bytes > maxBytes) throw new Rejection('tooLarge', bytes);
    if (bytes <= SMALL_BYTES) return this.#encodeGet(records);
    return this.#withMemory(bytes, () => this.#encodeGet(keys.map((key) => this.#state().get(key)?.record)));
  }

  async list({ consistency, known, resumable, since, ...query }: ListQuery): Promise<Encoded<'list'>> {
    const state = this.#state();
    const revision = consistency.type === 'exact' ? consistency.revision : state.scalars.revision;
    if (known !== undefined && state.isUnchanged(known, rangeOf(query.prefix)))
      return encodeListResponse(this.#source.leader(), revision, state.scalars.policy, undefined);
    if (since !== undefined && consistency.type !== 'exact' && query.limit === 0) {
      const changes = this.#changes(() => changedPage(this.#state(), query, since));
      if (changes !== undefined) return changes;
      if (since.valuesOf) return encodeListResponse(this.#source.leader(), revision, state.scalars.policy, EMPTY_PAGE);
    }
    const pin = consistency.type === 'exact' ? (query.pin ?? implicitPin(query, revision)) : undefined;
    const reader = new PageReader(state, { ...query, revision, pin, since });
    this.#requireSnapshot(state, revision);
    if (pin !== undefined) this.#source.pin?.(pin, revision, false);
    for (const _ of reader.select(resumable ? STEPS_PER_RESPONSE : undefined)) {
      const selected = this.#host.memory.charge(reader.length * RECORD_OVERHEAD);
      await this.#host.yieldTask();
      selected.release();
      this.#requireSnapshot(state, revision);
    }
    return this.#withMemory(reader.bytes, () => {
      this.#requireSnapshot(state, revision);
      const page = reader.load();
      if (pin !== undefined && !page.more) this.#source.pin?.(pin, revision, true);
      return encodeListResponse(this.#source.leader(), revision, state.scalars.policy, page);
    });
  }

  async count(prefixes: readonly string[], earlier?: KeyCounts): Promise<KeyCounts> {
    const state = this.#state();
    const { revision } = state.scalars;
    const steps = countKeys(state, revision, prefixes, earlier);
    for (let step = steps.next(); ; step = steps.next()) {
      if (step.done) return step.value;
      await this.#host.yieldTask();
      this.#requireSnapshot(state, revision);
    }
  }

  policy(after: Revision): Promise<Encoded<'policy'>> {
    let bytes = 0;
    for (const record of policyPage(this.#state(), after).changed?.values() ?? []) bytes += record?.length ?? 0;
    return this.#withMemory(bytes, () => encodePolicyResponse(this.#source.leader(), policyPage(this.#state(), after)));
  }

  /** A large page is dropped, and selected again once there is memory for it. */
  #changes(select: () => ChangedPage | undefined): Uint8Array | Promise<Uint8Array> | undefined {
    const encode = (page: ChangedPage | undefined): Uint8Array => {
      if (page === undefined) throw new Rejection('unavailable');
      const { revision, policy } = this.#state().scalars;
      return encodeChangesResponse(this.#source.leader(), revision, policy, page);
    };
    const page = select();
    if (page === undefined) return undefined;
    return page.bytes <= SMALL_BYTES ? encode(page) : this.#withMemory(page.bytes, () => encode(select()));
  }

  #encodeGet(records: readonly (Uint8Array | undefined)[]): Uint8Array {
    const { revision, policy } = this.#state().scalars;
    return encodeGetResponse(this.#source.leader(), revision, policy, records);
  }

  /** Holds the reservation until the next task, by which time the runtime has taken the response. */
  async #withMemory<T>(bytes: number, build: () => T): Promise<T> {
    const { memory } = this.#host;
    if (bytes <= SMALL_BYTES) return build();
    const { release } = await memory.reserve(COPIES * bytes, { kind: 'storage', waitMs: MEMORY_WAIT_MS }).catch(reject);
    this.#host.yieldTask().then(release, release);
    return build();
  }

  #state(): StateMachine {
    const state = this.#source.state();
    if (state === undefined) throw new Rejection('unavailable');
    return state;
  }

  /** During any wait the state may be compacted, or replaced by a transfer. */
  #requireSnapshot(state: StateMachine, revision: Revision): void {
    if (this.#state() !== state || revision > state.scalars.revision) throw new Rejection('unavailable');
    if (revision < state.scalars.compacted) throw new Rejection('compacted', state.scalars.compacted);
  }
}

/** A Worker of release f110e01 sends no pin. Only its snapshots list everything, and those of one revision share this one. */
function implicitPin(query: Pick<ListQuery, 'prefix' | 'selector' | 'term'>, revision: Revision): number | undefined {
  return query.prefix === REGISTRY_PREFIX && (query.selector ?? query.term) === undefined ? -revision : undefined;
}

function reject(error: unknown): never {
  throw error instanceof MemoryExhaustedError ? new Rejection('overloaded') : error;
}
