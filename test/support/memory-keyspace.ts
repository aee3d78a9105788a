import { changedPage } from '../../durable-objects/keyspace/changed-page.ts';
import { policyPage } from '../../durable-objects/keyspace/list.ts';
import { StateMachine } from '../../durable-objects/keyspace/state.ts';
import type { Version } from '../../durable-objects/keyspace/storage.ts';
import { rangeOf } from '../../durable-objects/keyspace/storage.ts';
import { type Cursor, Hub } from '../../durable-objects/keyspace/watch.ts';
import { SharedEntries } from '../../durable-objects/replica/driver/writes/shared-entries.ts';
import {
  type BatchCommand,
  decodeCommand,
  encodeCompact,
  encodeEntry,
  encodeExpire,
  encodeProposal,
  KIND,
  proposalId,
  writtenKeys,
} from '../../src/protocol/storage/commands.ts';
import {
  type Batch,
  CompactedError,
  type Consistency,
  FutureRevisionError,
  type GetResult,
  type ListPage,
  type ListRequest,
  type PolicyChanges,
  type ProposeResult,
  type Revision,
  type Store,
  type StoredRecord,
  TooLargeError,
  UnavailableError,
  type WatchEvent,
  type WatchRequest,
  type WatchStream,
} from '../../src/protocol/storage/keyspace.ts';
import { decodeRecord } from '../../src/protocol/storage/records.ts';
import { isValueTooLarge } from '../../src/protocol/storage/value-limit.ts';
import { decodePolicyResponse, decodeResponse, encodePolicyResponse } from '../../src/protocol/wire/messages.ts';
import { decodeFrame } from '../../src/protocol/wire/watch.ts';
import { MapStorage } from './map-storage.ts';
import { wholePage } from './whole-page.ts';

export interface MemoryKeyspace extends Store {
  latestRevision(): Revision;
  /** Drops history up to a revision (the present one when left out), as compaction does. */
  compact(revision?: Revision): void;
  /** Moves the log's time on by that many ms and expires what is due. */
  advance(ms: number): void;
  /** How many log entries a leader would append if these proposals arrived together now. */
  countEntries(proposals: Parameters<Store['propose']>[]): number;
}

/**
 * A shard in memory: the real state machine and watch hub over maps, each proposal applied at once. Waiting reads fail at
 * once, since nothing else can happen meanwhile.
 */
export function memoryKeyspace(): MemoryKeyspace {
  return new Memory();
}

class Memory implements MemoryKeyspace {
  readonly #state = new StateMachine(new MapStorage());
  readonly #streams = new Map<string, Stream>();
  readonly #hub: Hub;
  #index = 0;
  #now = Date.UTC(2026, 0, 1);
  #lastId = 0;

  constructor() {
    this.#hub = new Hub(this.#state, {
      send: (id, frame) => this.#streams.get(String(id))?.push(frame),
      end: (id) => this.#streams.get(String(id))?.end(),
      wake: () => queueMicrotask(() => this.#hub.pump()),
    });
  }

  async get(keys: string[], consistency: Consistency): Promise<GetResult> {
    this.#check(consistency);
    return { records: keys.map((key) => plain(this.#state.get(key))), ...this.#revisions() };
  }

  async list(request: ListRequest): Promise<ListPage> {
    this.#check(request.consistency);
    const revision = request.consistency.type === 'exact' ? request.consistency.revision : undefined;
    this.#state.flush();
    const query = {
      withTags: request.withTags ?? false,
      maxBytes: request.maxBytes,
      prefix: request.prefix,
      after: request.after,
      limit: request.limit,
      revision,
      selector: request.selector,
      term: request.term,
      keysOnly: request.keysOnly ?? false,
    };
    const { since, limit, known } = request;
    if (known !== undefined && this.#state.isUnchanged(known, rangeOf(request.prefix)))
      return { ...this.#revisions(), records: [], more: false, unchanged: true };
    const changes = since && revision === undefined && limit === 0 ? changedPage(this.#state, query, since) : undefined;
    const page = changes ?? wholePage(this.#state, { ...query, since });
    const { policyRevision, revision: now } = this.#revisions();
    const records = page.records.map((record) => toPlain(decodeRecord(record)));
    const result: ListPage = { records, revision: revision ?? now, policyRevision, more: page.more };
    if ('removed' in page) result.removed = page.removed;
    else if (page.remaining !== undefined) result.remaining = page.remaining;
    return result;
  }

  async propose(batch: Batch, policyRevision?: Revision): Promise<ProposeResult> {
    for (const operation of batch.operations) {
      if (operation.type === 'put' && isValueTooLarge(operation)) throw new TooLargeError('value is too large');
    }
    const payload = encodeProposal(this.#newId(), batch, policyRevision);
    const outcome = this.#apply(KIND.batch, payload)!;
    const { policyRevision: policy } = this.#revisions();
    if (outcome.type === 'expired') throw new UnavailableError('the id of the proposal is not of this time');
    if (outcome.type === 'policyMoved') return { ok: false, policyMoved: true, policyRevision: policy };
    if (outcome.type === 'failed') {
      return {
        ok: false,
        failed: batch.conditions[outcome.failed]!,
        current: plain(outcome.current),
        policyRevision: policy,
      };
    }
    return { ok: true, revisions: outcome.revisions, previous: outcome.previous.map(plain), policyRevision: policy };
  }

  async watch(request: WatchRequest, signal: AbortSignal): Promise<WatchStream> {
    const { start } = request;
    this.#check(start.type === 'after' ? { type: 'notOlderThan', revision: start.revision } : start.consistency);
    const revision = start.type === 'after' ? start.revision : this.#state.scalars.revision;
    const cursor: Cursor =
      start.type === 'initial' ? { phase: 'state', revision, after: '' } : { phase: 'events', revision };
    const id = String(++this.#lastId);
    const stream = new Stream(
      (bytes) => this.#hub.credit(id, bytes),
      () => this.#hub.progress(id),
      () => {
        this.#hub.close(id);
        this.#streams.delete(id);
      },
    );
    this.#streams.set(id, stream);
    this.#hub.open(id, request.prefix, request.selector, cursor);
    signal.addEventListener('abort', () => stream.close());
    if (signal.aborted) stream.close();
    return stream;
  }

  async policyRevision(): Promise<Revision> {
    return this.#state.scalars.policy;
  }

  async policyChanges(after: Revision): Promise<PolicyChanges> {
    return decodePolicyResponse(decodeResponse(encodePolicyResponse(0, policyPage(this.#state, after))).payload);
  }

  latestRevision(): Revision {
    return this.#state.scalars.revision;
  }

  async work(limit: number, _notOlderThan?: number, after?: number) {
    return this.#state.work(limit, after);
  }

  compact(revision = this.#state.scalars.revision): void {
    this.#hub.progressBelow(revision);
    this.#apply(KIND.compact, encodeCompact(revision, 0));
    this.#state.flush();
  }

  advance(ms: number): void {
    this.#now += ms;
    for (let due = this.#due(); due.length > 0; due = this.#due()) this.#apply(KIND.expire, encodeExpire(due));
  }

  countEntries(proposals: Parameters<Store['propose']>[]): number {
    const shared = new SharedEntries(this.#state, [], this.#now);
    for (const [batch, policyRevision] of proposals) {
      const entry = encodeEntry(KIND.batch, this.#now, encodeProposal(this.#newId(), batch, policyRevision));
      const command = decodeCommand(entry) as BatchCommand;
      shared.add({ entry, command, id: command.proposal, keys: writtenKeys(command) });
    }
    return shared.entries.length;
  }

  #due() {
    return this.#state.due(this.#now, 1000);
  }

  #apply(kind: number, payload: Uint8Array) {
    const outcome = this.#state.apply(++this.#index, encodeEntry(kind, this.#now, payload));
    this.#hub.publish(this.#state.takeFresh());
    return outcome;
  }

  #newId(): Uint8Array {
    const random = new Uint8Array(8);
    new DataView(random.buffer).setFloat64(0, ++this.#lastId);
    return proposalId(this.#now, random);
  }

  #revisions() {
    return { revision: this.#state.scalars.revision, policyRevision: this.#state.scalars.policy };
  }

  #check(consistency: Consistency): void {
    if (consistency.type !== 'notOlderThan' && consistency.type !== 'exact') return;
    const { revision, compacted } = this.#state.scalars;
    if (consistency.revision > revision) throw new FutureRevisionError(consistency.revision, revision);
    if (consistency.type === 'exact' && consistency.revision < compacted) throw new CompactedError(compacted);
  }
}

class Stream implements WatchStream {
  readonly #frames: Uint8Array[] = [];
  readonly #credit: (bytes: number) => void;
  readonly #askProgress: () => void;
  readonly #onClose: () => void;
  #ended = false;
  #wake: (() => void) | undefined;

  constructor(credit: (bytes: number) => void, askProgress: () => void, onClose: () => void) {
    this.#credit = credit;
    this.#askProgress = askProgress;
    this.#onClose = onClose;
  }

  push(frame: Uint8Array): void {
    this.#frames.push(frame);
    this.#wake?.();
  }

  end(): void {
    this.#ended = true;
    this.#wake?.();
  }

  async next(): Promise<WatchEvent[] | undefined> {
    for (;;) {
      const frame = this.#frames.shift();
      if (frame !== undefined) {
        this.#credit(frame.length);
        const events = eventsOf(frame);
        if (events.length > 0) return events;
        continue;
      }
      if (this.#ended) return undefined;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  progress(): void {
    this.#askProgress();
  }

  close(): void {
    this.#frames.length = 0;
    this.#onClose();
    this.end();
  }
}

function eventsOf(frame: Uint8Array): WatchEvent[] {
  const decoded = decodeFrame(frame);
  if (decoded.type === 'started') return [];
  if (!('events' in decoded)) return [{ type: decoded.type, revision: decoded.revision }];
  return decoded.events.map((event) => ('record' in event ? { ...event, record: toPlain(event.record) } : event));
}

function plain(version: Version | undefined): StoredRecord | undefined {
  return version === undefined ? undefined : toPlain(decodeRecord(version.record));
}

/** The record as plain data that shares nothing, so that tests may compare and change it. */
function toPlain(record: StoredRecord): StoredRecord {
  const { tag, labels, fields, terms } = record.meta;
  return { ...record, value: record.value.slice(), meta: { labels, fields, terms, tag } };
}
