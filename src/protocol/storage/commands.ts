/**
 * Log entries of the state machine.
 *
 *     level u8 | kind u8 | time f64 (ms, stamped by the leader, never falls) | payload
 *
 * The payload of a batch is made by the Worker and carried through unchanged. `level` is the version of the format:
 * before 2 proposal ids had no timestamp, and are ignored.
 */

import { LOOPS } from '../services/control-loops.ts';
import { latin1, Reader, Writer } from '../wire/bytes.ts';
import type { Batch, Compaction, Condition, Operation, Revision, WorkItem } from './keyspace.ts';
import { encodeBody } from './records.ts';

export const COMMAND_LEVEL = 3;
/** The level of a batch with a compaction. A group rises to it on first use, and can be rolled back until then. */
const COMPACTION_LEVEL = 3;
/** The level of a new group: all code that is in use reads it. */
export const BASE_LEVEL = 2;
/** A proposal's id makes a retried proposal commit once. It is a timestamp in seconds (u32), then random bytes. */
export const PROPOSAL_ID_LENGTH = 12;
/** The id and the policy revision. */
export const PROPOSAL_HEAD_LENGTH: number = PROPOSAL_ID_LENGTH + 8;
/** For how many ms of log time after its stamp a proposal's outcome is kept. An older proposal is rejected. */
export const PROPOSAL_WINDOW_MS = 300_000;
/** How far ahead of log time a stamp may be. */
export const PROPOSAL_AHEAD_MS = 60_000;
const ENTRY_HEADER = 10;

/** The kinds of entries; a number once given is never used again. */
export const KIND = { batch: 1, expire: 2, compact: 3, level: 4 } as const;
/** The level that a kind came with, by its number. */
const SINCE: Readonly<Record<number, number>> = { 1: 1, 2: 1, 3: 1, 4: 2 };

/** A put as replicas see it: the body is stored as it came. */
export type AppliedOperation =
  | { type: 'put'; key: string; body: Uint8Array; ttlSeconds: number; work: WorkItem[] }
  | { type: 'delete'; key: string; work: WorkItem[] }
  | Compaction
  | { type: 'done'; id: number };

export interface BatchCommand {
  kind: 'batch';
  time: number;
  /** Latin-1 text of the id's bytes; empty if the outcome is not kept. */
  proposal: string;
  policyRevision: Revision | undefined;
  conditions: Condition[];
  operations: AppliedOperation[];
  /** The ids of other proposals, each of which is one of the last operations. See {@link withRiders}. */
  riders: string[] | undefined;
}

/** Deletes records whose TTL has passed, unless they have changed since. */
export interface ExpireCommand {
  kind: 'expire';
  time: number;
  items: { key: string; revision: Revision }[];
}

/** Drops history up to a revision; log entries up to `logFloor` are held by every member. */
interface CompactCommand {
  kind: 'compact';
  time: number;
  revision: Revision;
  logFloor: number;
}

/** Raises the feature level: all members read entries of that level. */
interface LevelCommand {
  kind: 'level';
  time: number;
  level: number;
}

export type Command = BatchCommand | ExpireCommand | CompactCommand | LevelCommand;

/** A version of the format of entries: what one version of the code reads. */
export interface Format {
  /** The highest level that it reads and writes. */
  level: number;
  /** The highest level that a group rises to without needing it. Default: `level`. */
  automaticLevel?: number;
  /** Throws RangeError for an entry of a higher level, and for one that its own level does not know. */
  decode(entry: Uint8Array): Command;
}

const CONDITIONS = ['absent', 'exists', 'revision', 'field'] as const;
const OPERATIONS = ['put', 'delete', 'done', 'compact'] as const;
/** The id of a proposal made at a time in ms; `random` has 8 bytes. */
export function proposalId(time: number, random: Uint8Array): Uint8Array {
  const id = new Uint8Array(PROPOSAL_ID_LENGTH);
  new DataView(id.buffer).setUint32(0, Math.floor(time / 1000));
  id.set(random, 4);
  return id;
}

/** When an id was made, in ms, rounded down to a second; `id` as in {@link BatchCommand}. */
export function stampOf(id: string): number {
  let seconds = 0;
  for (let i = 0; i < 4; i++) seconds = seconds * 256 + id.charCodeAt(i);
  return seconds * 1000;
}

/** The start of a proposal. */
export interface ProposalHead {
  id: string;
  policyRevision: Revision | undefined;
  /** Whether the response leaves out the replaced records. */
  omitsPrevious?: boolean;
}

/**
 * Added to a proposal's policy revision for `omitsPrevious`. Release 0.3.0 has no room for a flag, but only tests whether
 * that number is below a whole one, so it ignores the fraction, and forwards it.
 */
const OMITS_PREVIOUS = 0.5;
/** From here on a double has no fraction. */
const MAX_FLAGGED_REVISION = 2 ** 52;

export function readProposalHead(reader: Reader): Required<ProposalHead> {
  const [id, flagged] = [latin1(reader.raw(PROPOSAL_ID_LENGTH)), reader.f64()];
  const revision = Math.floor(flagged);
  return { id, policyRevision: revision < 0 ? undefined : revision, omitsPrevious: flagged !== revision };
}

/** Encodes a proposal as the Worker sends it; `id` has {@link PROPOSAL_ID_LENGTH} bytes. */
export function encodeProposal(id: Uint8Array, batch: Batch, policyRevision: Revision | undefined): Uint8Array {
  let size = 128 * (1 + batch.conditions.length);
  for (const operation of batch.operations) size += operation.type === 'put' ? operation.value.length + 1024 : 128;
  const revision = policyRevision ?? -1;
  const flag = batch.returnsPrevious || revision >= MAX_FLAGGED_REVISION ? 0 : OMITS_PREVIOUS;
  const writer = new Writer(size).raw(id).f64(revision + flag);
  writer.varint(batch.conditions.length);
  for (const condition of batch.conditions) writeCondition(writer, condition);
  writer.varint(batch.operations.length);
  for (const operation of batch.operations) writeOperation(writer, operation);
  return writer.finish();
}

/** Makes a log entry of a payload, in the format of a level: the group's. */
export function encodeEntry(kind: number, time: number, payload: Uint8Array, level = BASE_LEVEL): Uint8Array {
  const entry = new Uint8Array(ENTRY_HEADER + payload.length);
  entry[0] = level;
  entry[1] = kind;
  new DataView(entry.buffer).setFloat64(2, time);
  entry.set(payload, ENTRY_HEADER);
  return entry;
}

export function encodeExpire(items: ExpireCommand['items']): Uint8Array {
  const writer = new Writer(items.length * 64 + 8).varint(items.length);
  for (const item of items) writer.string(item.key).f64(item.revision);
  return writer.finish();
}

export function encodeCompact(revision: Revision, logFloor: number): Uint8Array {
  return new Writer(16).f64(revision).f64(logFloor).finish();
}

export function encodeLevel(level: number): Uint8Array {
  return new Writer(2).varint(level).finish();
}

/** Decodes a log entry. Bodies of puts are views of it. Throws RangeError for a format newer than this code. */
export function decodeCommand(entry: Uint8Array): Command {
  const reader = new Reader(entry);
  const level = reader.u8();
  if (level > COMMAND_LEVEL) throw new RangeError(`log entry has format level ${level}`);
  const kind = reader.u8();
  if (!(SINCE[kind]! <= level)) throw new RangeError(`log entry of level ${level} has unknown kind ${kind}`);
  const time = reader.f64();
  if (kind === KIND.batch) return readBatch(reader, level, time);
  if (kind === KIND.compact) return { kind: 'compact', time, revision: reader.f64(), logFloor: reader.f64() };
  if (kind === KIND.level) return { kind: 'level', time, level: reader.varint() };
  const items = reader.list(() => ({ key: reader.string(), revision: reader.f64() }));
  return { kind: 'expire', time, items };
}

export const FORMAT: Format = { level: COMMAND_LEVEL, automaticLevel: BASE_LEVEL, decode: decodeCommand };

/** The level that every member must know to apply a batch. */
export function levelOf({ operations }: BatchCommand): number {
  return operations.some(({ type }) => type === 'compact') ? COMPACTION_LEVEL : 0;
}

export const writtenKeys = ({ operations }: BatchCommand): string[] =>
  operations.flatMap((operation) => ('work' in operation ? operation.key : []));

/** The proposal id in a batch's log entry. */
export function proposalOf(entry: Uint8Array): string {
  return latin1(entry.subarray(ENTRY_HEADER, ENTRY_HEADER + PROPOSAL_ID_LENGTH));
}

/** The operations of a proposal's payload. Bodies of puts are views of it. */
export function proposalOperations(payload: Uint8Array): AppliedOperation[] {
  return readBatch(new Reader(payload), COMMAND_LEVEL, 0).operations;
}

/** Sets the time of an entry that is not in the log yet. */
export function setEntryTime(entry: Uint8Array, time: number): void {
  new DataView(entry.buffer, entry.byteOffset).setFloat64(2, time);
}

/** A batch's entry, and the same decoded. */
export interface BatchEntry {
  entry: Uint8Array;
  command: BatchCommand;
}

/**
 * Adds proposals to the entry of another, without their conditions and policy revisions. Each rider must be one operation
 * that makes one revision. Their ids follow the operations. An entry adds its work after all its operations, so an item
 * that repeats is written once.
 */
export function withRiders(carrier: BatchEntry, riders: readonly BatchEntry[]): Uint8Array {
  const all = [carrier, ...riders];
  const writer = new Writer(all.reduce((sum, { entry }) => sum + entry.length, 0));
  const { conditions } = carrier.command;
  writer.raw(carrier.entry.subarray(0, ENTRY_HEADER + PROPOSAL_HEAD_LENGTH)).varint(conditions.length);
  for (const condition of conditions) writeCondition(writer, condition);
  const operations = all.flatMap(({ command }) => command.operations);
  const isNew = workFilter();
  writer.varint(operations.length);
  for (const operation of operations) {
    if (operation.type === 'put') {
      writer.u8(OPERATIONS.indexOf('put')).bytes(operation.body).varint(operation.ttlSeconds);
      writeWork(writer, operation.work.filter(isNew));
    } else if (operation.type === 'delete')
      writeOperation(writer, { ...operation, work: operation.work.filter(isNew) });
    else writeOperation(writer, operation);
  }
  writer.varint(riders.length);
  for (const { entry } of riders) writer.raw(entry.subarray(ENTRY_HEADER, ENTRY_HEADER + PROPOSAL_ID_LENGTH));
  return writer.finish();
}

/** Passes an item unless it has passed before, under the same term or unconditionally. */
function workFilter(): (work: WorkItem) => boolean {
  const passed = new Map<string, Set<string | undefined>>();
  return ({ loop, item, ifTerm }) => {
    const key = `${loop} ${item}`;
    const terms = passed.get(key) ?? new Set();
    if (terms.has(undefined) || terms.has(ifTerm)) return false;
    passed.set(key, terms.add(ifTerm));
    return true;
  };
}

function readBatch(reader: Reader, level: number, time: number): BatchCommand {
  const { id, policyRevision } = readProposalHead(reader);
  return {
    kind: 'batch',
    time,
    proposal: level < 2 ? '' : id,
    policyRevision,
    conditions: reader.list(() => readCondition(reader)),
    operations: reader.list(() => readOperation(reader)),
    riders: readRiders(reader),
  };
}

const readRiders = (reader: Reader): string[] | undefined =>
  reader.done ? undefined : reader.list(() => latin1(reader.raw(PROPOSAL_ID_LENGTH)));

function writeCondition(writer: Writer, condition: Condition): void {
  if (condition.type === 'unchanged') throw new TypeError('a precondition cannot be logged');
  writer.u8(CONDITIONS.indexOf(condition.type)).string(condition.key);
  if (condition.type === 'revision') writer.f64(condition.revision);
  if (condition.type === 'field') writer.string(condition.field).string(condition.value);
}

function readCondition(reader: Reader): Condition {
  const type = CONDITIONS[reader.u8()];
  const key = reader.string();
  if (type === 'absent' || type === 'exists') return { type, key };
  if (type === 'revision') return { type, key, revision: reader.f64() };
  if (type === 'field') return { type, key, field: reader.string(), value: reader.string() };
  throw new RangeError('unknown condition');
}

const NO_VALUE = new Uint8Array();

function writeOperation(writer: Writer, operation: Operation): void {
  writer.u8(OPERATIONS.indexOf(operation.type));
  if (operation.type === 'done') {
    writer.f64(operation.id);
    return;
  }
  if (operation.type === 'compact') {
    writer.string(operation.key).varint(operation.advanceTo ?? 0);
    return;
  }
  if (operation.type === 'put') {
    // The value ends the body, so it is copied only once.
    const { key, meta, value, ttlSeconds = 0 } = operation;
    const head = encodeBody(key, meta, NO_VALUE);
    writer
      .varint(head.length + value.length)
      .raw(head)
      .raw(value)
      .varint(Math.ceil(ttlSeconds));
  } else writer.string(operation.key);
  writeWork(writer, operation.work ?? []);
}

function writeWork(writer: Writer, work: readonly WorkItem[]): void {
  writer.varint(work.length);
  for (const item of work) {
    writer
      .u8(LOOPS.indexOf(item.loop))
      .string(item.item)
      .u8(item.ifTerm === undefined ? 0 : 1);
    if (item.ifTerm !== undefined) writer.string(item.ifTerm);
  }
}

function readOperation(reader: Reader): AppliedOperation {
  const type = OPERATIONS[reader.u8()];
  if (type === 'done') return { type, id: reader.f64() };
  if (type === 'compact') return { type, key: reader.string(), advanceTo: reader.varint() };
  if (type === 'delete') return { type, key: reader.string(), work: reader.list(() => readWork(reader)) };
  if (type !== 'put') throw new RangeError('unknown operation');
  const body = reader.bytes();
  const key = new Reader(body).string();
  return { type, key, body, ttlSeconds: reader.varint(), work: reader.list(() => readWork(reader)) };
}

function readWork(reader: Reader): WorkItem {
  const loop = LOOPS[reader.u8()];
  if (loop === undefined) throw new RangeError('unknown loop');
  const item = reader.string();
  return reader.u8() === 1 ? { loop, item, ifTerm: reader.string() } : { loop, item };
}
