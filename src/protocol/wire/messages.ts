/**
 * The codecs of reads and proposals (see `operations.ts`). Every response begins with a status and the leader that the
 * replica knows. Consecutive releases call each other, so new fields go at the end and are optional.
 */

import { LOOPS } from '../services/control-loops.ts';
import type {
  Consistency,
  GetResult,
  ListPage,
  ListRequest,
  PolicyChanges,
  ProposeResult,
  Revision,
  Selector,
  Since,
  StoredRecord,
  WorkItem,
} from '../storage/keyspace.ts';
import { decodeRecord } from '../storage/records.ts';
import { readSelector, writeSelector } from '../storage/selectors.ts';
import { Reader, Writer } from './bytes.ts';

const CONSISTENCIES = ['linearizable', 'any', 'leader', 'notOlderThan', 'exact', 'lock'] as const;

/**
 * Why a replica rejected a call. `notLeader`, `unavailable` and `overloaded` say that nothing was proposed;
 * `unknown` that a proposal may still commit; `notReplica` that the object has no identity and wrote nothing.
 */
export const STATUSES = [
  'ok',
  'notLeader',
  'unavailable',
  'overloaded',
  'unknown',
  'compacted',
  'future',
  'tooLarge',
  'notReplica',
  'malformed',
  // Nothing was done. `revision` is the newest protocol version that the replica reads.
  'unsupportedVersion',
  // The storage quota is reached; nothing was proposed.
  'noSpace',
  // The shard was purged.
  'deleted',
  // Nothing was proposed. `revision` is the index of a precondition that does not hold.
  'stale',
] as const;
export type Status = (typeof STATUSES)[number];

/** A response's head. `payload` is for the decoder of the operation, or after a failure an optional `Forwarding`. */
export interface ReplicaResponse {
  status: Status;
  /** 0: none known. */
  leader: number;
  /** `compacted`: the compaction point. `future`: the replica's revision. */
  revision: Revision;
  payload: Uint8Array;
}

/** A whole response of one kind. The member exists only for the type checker. */
export type Encoded<Kind extends 'get' | 'list' | 'policy'> = Uint8Array & { readonly kind?: Kind };

/** Writes the head of a successful response. The operation's encoder adds the payload. */
export function responseWriter(leader: number, capacity = 256): Writer {
  return new Writer(capacity).u8(0).varint(leader);
}

export function encodeFailure(status: Exclude<Status, 'ok'>, leader: number, revision: Revision = 0): Uint8Array {
  return new Writer(16).u8(STATUSES.indexOf(status)).varint(leader).f64(revision).finish();
}

/** Reads the head of a response. Throws RangeError on malformed input. */
export function decodeResponse(bytes: Uint8Array): ReplicaResponse {
  const reader = new Reader(bytes);
  const status = STATUSES[reader.u8()];
  if (status === undefined) throw new RangeError('unknown status');
  const leader = reader.varint();
  if (status === 'ok') return { status, leader, revision: 0, payload: reader.rest() };
  return { status, leader, revision: reader.f64(), payload: reader.rest() };
}

export function writeConsistency(writer: Writer, consistency: Consistency): void {
  writer.u8(CONSISTENCIES.indexOf(consistency.type));
  if ('revision' in consistency) writer.f64(consistency.revision);
}

export function readConsistency(reader: Reader): Consistency {
  const type = CONSISTENCIES[reader.u8()];
  if (type === undefined) throw new RangeError('unknown consistency');
  return type === 'notOlderThan' || type === 'exact' ? { type, revision: reader.f64() } : { type };
}

export interface GetRequest {
  consistency: Consistency;
  keys: string[];
  /** Larger records are rejected as `tooLarge`, with their size in place of a revision. Older replicas ignore it. */
  maxBytes?: number | undefined;
}

export function encodeGet(request: GetRequest): Uint8Array {
  const writer = new Writer(128);
  writeConsistency(writer, request.consistency);
  writer.strings(request.keys);
  if (request.maxBytes !== undefined) writer.varint(request.maxBytes);
  return writer.finish();
}

export function decodeGet(bytes: Uint8Array): GetRequest {
  const reader = new Reader(bytes);
  return {
    consistency: readConsistency(reader),
    keys: reader.strings(),
    maxBytes: reader.done ? undefined : reader.varint(),
  };
}

/** `records` are in stored form, in the order of the keys. */
export function encodeGetResponse(
  leader: number,
  revision: Revision,
  policy: Revision,
  records: readonly (Uint8Array | undefined)[],
): Encoded<'get'> {
  const writer = responseWriter(leader, sizeOf(records)).f64(revision).f64(policy).varint(records.length);
  for (const record of records) writeOptional(writer, record);
  return writer.finish();
}

export function decodeGetResponse(payload: Uint8Array): GetResult {
  const reader = new Reader(payload);
  const revision = reader.f64();
  const policyRevision = reader.f64();
  return { records: reader.list(readOptional), revision, policyRevision };
}

const [RESUMABLE, WITH_TAGS, SINCE, VALUES_OF] = [1, 2, 4, 8];

export function encodeList(request: ListRequest): Uint8Array {
  const valuesOf = request.since?.valuesOf;
  const writer = new Writer(256);
  writeConsistency(writer, request.consistency);
  writer
    .string(request.prefix)
    .string(request.after ?? '')
    .varint(request.limit);
  writer.string(request.term ?? '').u8(request.keysOnly === true ? 1 : 0);
  writeSelector(writer, request.selector);
  writer
    .f64(request.known ?? 0)
    .varint(Math.ceil(request.maxBytes ?? 0))
    .u8(RESUMABLE | (request.withTags ? WITH_TAGS : 0) | (request.since ? SINCE : 0) | (valuesOf ? VALUES_OF : 0));
  if (request.since) writer.f64(request.since.revision).varint(request.since.records);
  // An older replica reads their number as the pin, which only an `exact` list uses.
  if (valuesOf) writer.strings(valuesOf);
  if (request.pin !== undefined) writer.varint(request.pin);
  return writer.finish();
}

export interface ListQuery {
  consistency: Consistency;
  prefix: string;
  after: string | undefined;
  limit: number;
  term: string | undefined;
  keysOnly: boolean;
  selector: Selector | undefined;
  known: Revision | undefined;
  maxBytes: number | undefined;
  withTags: boolean;
  /** The Worker understands {@link ListResponse.resumeAfter}. */
  resumable: boolean;
  pin?: number | undefined;
  since?: Since | undefined;
}

export function decodeList(bytes: Uint8Array): ListQuery {
  const reader = new Reader(bytes);
  const query = {
    consistency: readConsistency(reader),
    prefix: reader.string(),
    after: reader.string() || undefined,
    limit: reader.varint(),
    term: reader.string() || undefined,
    keysOnly: reader.u8() === 1,
    selector: readSelector(reader),
    known: reader.f64() || undefined,
    maxBytes: reader.done ? undefined : reader.varint() || undefined,
  };
  const flags = reader.done ? 0 : reader.u8();
  const since: Since | undefined =
    (flags & SINCE) === 0 ? undefined : { revision: reader.f64(), records: reader.varint() };
  if (since && flags & VALUES_OF) since.valuesOf = reader.strings();
  const pin = reader.done ? undefined : reader.varint();
  return { ...query, pin, since, resumable: (flags & RESUMABLE) !== 0, withTags: (flags & WITH_TAGS) !== 0 };
}

const [LAST, MORE, UNCHANGED, CHANGES] = [0, 1, 2, 3];

/** Encodes the response to a list with `since`; records in stored form. */
export function encodeChangesResponse(
  leader: number,
  revision: Revision,
  policy: Revision,
  { records, removed, more }: { records: readonly Uint8Array[]; removed: readonly string[]; more: boolean },
): Encoded<'list'> {
  const writer = responseWriter(leader, sizeOf(records)).f64(revision).f64(policy).u8(CHANGES);
  writer.u8(more ? MORE : LAST).varint(records.length);
  for (const record of records) writer.bytes(record);
  return writer.strings(removed).finish();
}

/** The records are in stored form. An undefined `page` means that the caller's `known` page is unchanged. */
export function encodeListResponse(
  leader: number,
  revision: Revision,
  policy: Revision,
  page:
    | { records: readonly Uint8Array[]; more: boolean; remaining: number | undefined; lastKey?: string | undefined }
    | undefined,
): Encoded<'list'> {
  const writer = responseWriter(leader, sizeOf(page?.records ?? []))
    .f64(revision)
    .f64(policy);
  if (page === undefined) return writer.u8(UNCHANGED).finish();
  writer.u8(page.more ? MORE : LAST);
  writer.varint(page.remaining === undefined ? 0 : page.remaining + 1).varint(page.records.length);
  for (const record of page.records) writer.bytes(record);
  if (page.more && page.records.length === 0) writer.string(page.lastKey ?? '');
  return writer.finish();
}

export interface ListResponse extends ListPage {
  /** The scan was interrupted before it found a record, and continues after this key. */
  resumeAfter?: string;
}

export function decodeListResponse(payload: Uint8Array): ListResponse {
  const reader = new Reader(payload);
  const revision = reader.f64();
  const policyRevision = reader.f64();
  const kind = reader.u8();
  if (kind === UNCHANGED) return { records: [], revision, policyRevision, more: false, unchanged: true };
  if (kind === CHANGES) {
    const more = reader.u8() === MORE;
    const records = reader.list(() => decodeRecord(reader.bytes()));
    return { records, revision, policyRevision, more, removed: reader.strings() };
  }
  const more = kind === MORE;
  const remaining = reader.varint();
  const records = reader.list(() => decodeRecord(reader.bytes()));
  const page: ListResponse = { records, revision, policyRevision, more };
  if (!reader.done && records.length === 0) page.resumeAfter = reader.string();
  return remaining === 0 ? page : { ...page, remaining: remaining - 1 };
}

/** {@link PolicyChanges} with records in stored form. */
export interface PolicyPage extends Pick<PolicyChanges, 'revision' | 'more'> {
  changed: ReadonlyMap<string, Uint8Array | undefined> | undefined;
}

export function encodePolicyResponse(leader: number, { revision, more, changed }: PolicyPage): Encoded<'policy'> {
  const records = [...(changed?.values() ?? [])];
  const writer = responseWriter(leader, sizeOf(records))
    .f64(revision)
    .u8(more ? 1 : 0)
    .u8(changed === undefined ? 0 : 1);
  writer.strings([...(changed?.keys() ?? [])]);
  for (const record of records) writeOptional(writer, record);
  return writer.finish();
}

export function decodePolicyResponse(payload: Uint8Array): PolicyChanges {
  const reader = new Reader(payload);
  const head = { revision: reader.f64(), more: reader.u8() === 1 };
  if (reader.u8() === 0) return head;
  return { ...head, changed: new Map(reader.strings().map((key) => [key, readOptional(reader)])) };
}

const OUTCOMES = ['done', 'failed', 'policyMoved', 'expired'] as const;

/** The records are in stored form. */
export type ProposalOutcome =
  | { type: 'done'; revisions: Revision[]; previous: (Uint8Array | undefined)[] }
  | { type: 'failed'; failed: number; current: Uint8Array | undefined }
  | { type: 'policyMoved' }
  | { type: 'expired'; time: number };

/** The proposal's id is too old (or too far ahead of log time, which is `expired`) to tell whether it was applied before. */
export interface ExpiredProposal {
  expired: number;
}

export interface ProposalReply {
  policy: Revision;
  outcome: ProposalOutcome;
}

export function encodeProposeResponse(leader: number, { policy, outcome }: ProposalReply): Uint8Array {
  const records = outcome.type === 'done' ? outcome.previous : outcome.type === 'failed' ? [outcome.current] : [];
  const writer = responseWriter(leader, sizeOf(records)).u8(OUTCOMES.indexOf(outcome.type)).f64(policy);
  if (outcome.type === 'failed') writer.varint(outcome.failed);
  if (outcome.type === 'expired') writer.f64(outcome.time);
  if (outcome.type === 'done')
    for (const revision of [outcome.revisions.length, ...outcome.revisions]) writer.f64(revision);
  for (const record of records) writeOptional(writer, record);
  return writer.finish();
}

/** Decodes the response to a proposal, which names a failed condition by its index. */
export function decodeProposeResponse(payload: Uint8Array): ProposeResult<number> | ExpiredProposal {
  const reader = new Reader(payload);
  const type = OUTCOMES[reader.u8()];
  const policyRevision = reader.f64();
  if (type === 'policyMoved') return { ok: false, policyMoved: true, policyRevision };
  if (type === 'failed') return { ok: false, failed: reader.varint(), current: readOptional(reader), policyRevision };
  if (type === 'expired') return { expired: reader.f64() };
  if (type === undefined) throw new RangeError('unknown outcome');
  const revisions = Array.from({ length: reader.f64() }, () => reader.f64());
  return { ok: true, revisions, previous: revisions.map(() => readOptional(reader)), policyRevision };
}

export type WorkRow = { id: number; loop: WorkItem['loop']; item: string };

export function encodeWorkResponse(
  leader: number,
  { rows, revision }: { rows: readonly WorkRow[]; revision: Revision },
): Uint8Array {
  const writer = responseWriter(leader).varint(rows.length);
  for (const { id, loop, item } of rows) writer.f64(id).u8(LOOPS.indexOf(loop)).string(item);
  return writer.f64(revision).finish();
}

/** Earlier releases send no revision. */
export function decodeWorkResponse(payload: Uint8Array): { rows: WorkRow[]; revision: Revision | undefined } {
  const reader = new Reader(payload);
  const rows = reader.list(() => {
    const id = reader.f64();
    const loop = LOOPS[reader.u8()];
    if (loop === undefined) throw new RangeError('unknown loop');
    return { id, loop, item: reader.string() };
  });
  return { rows, revision: reader.done ? undefined : reader.f64() };
}

interface WorkRequest {
  limit: number;
  consistency: Consistency;
  after?: number | undefined;
}

/** Earlier releases ignore `notOlderThan`, and confirm every read. */
export function encodeWork({ limit, consistency, after = 0 }: WorkRequest): Uint8Array {
  const writer = new Writer(16).varint(limit);
  return (consistency.type === 'notOlderThan' ? writer.f64(consistency.revision).f64(after) : writer).finish();
}

export function decodeWork(body: Uint8Array): WorkRequest {
  const reader = new Reader(body);
  const limit = reader.varint();
  return {
    limit,
    consistency: reader.done ? { type: 'linearizable' } : { type: 'notOlderThan', revision: reader.f64() },
    after: reader.done ? 0 : reader.f64(),
  };
}

function sizeOf(records: readonly (Uint8Array | undefined)[]): number {
  let size = 64;
  for (const record of records) size += (record?.length ?? 0) + 8;
  return size;
}

function writeOptional(writer: Writer, record: Uint8Array | undefined): void {
  if (record === undefined) writer.varint(0);
  else writer.bytes(record);
}

function readOptional(reader: Reader): StoredRecord | undefined {
  const record = reader.bytes();
  return record.length === 0 ? undefined : decodeRecord(record);
}
