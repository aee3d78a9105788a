/** What a restore requires of each object, whatever its target. `save`, `verify` and schedules run the same checks. */
import type { Buffer } from 'node:buffer';
import { type Config, parseConfig } from '../../apiserver/config/index.ts';
import { compile } from '../../apiserver/policy/bundle.ts';
import { MAX_TYPED_DEPTH } from '../../machinery/codec/decoder.ts';
import { TOO_MANY_VALUES } from '../../machinery/codec/limits.ts';
import { isPolicyKey, type Operation } from '../../protocol/storage/keyspace.ts';
import { encodeBody } from '../../protocol/storage/records.ts';
import { fitsRow, MAX_PROPOSAL_BYTES } from '../../protocol/storage/sizes.ts';
import { isValueTooLarge } from '../../protocol/storage/value-limit.ts';
import {
  checkTypes,
  type Entry,
  entryFrom,
  isMisplaced,
  isOversized,
  nameOf,
  type ParsedLine,
  parseLine,
} from './entries.ts';
import { SnapshotError } from './format.ts';
import { isBootstrapToken } from './reader.ts';
import { storedBytes } from './storage-limit.ts';
import { operationsOf } from './writer.ts';

/** For the condition and the operations that a restore adds to a batch. */
const BATCH_MARGIN = 16 << 10;

/** What an object takes of the target's limits. */
export interface ObjectSize {
  key: string;
  bytes: number;
  policyBytes: number;
}

export interface CheckOptions {
  /** Default: a cluster with the default settings. */
  target?: Config;
  /** Is awaited before an object is handled that only an earlier release accepted, and may throw to refuse it. */
  beyondLimits?: (message: string) => unknown;
  /** Sees each object that will be written. */
  inspect?: (entry: Entry) => void;
}

let defaults: Config | undefined;

function defaultTarget(): Config {
  defaults ??= parseConfig(JSON.stringify({ tenant: { uid: 'any', name: 'any', replicas: [1] } }));
  return defaults;
}

/**
 * Does all that writing the object will do, because nothing may be rejected once a restore is committed. It applies no
 * rule for new objects, which stored ones need not meet. Returns undefined for an object to leave out.
 * Throws {@link SnapshotError}.
 */
export async function checkObject(
  line: Buffer,
  position: number,
  options: CheckOptions = {},
): Promise<ObjectSize | undefined> {
  const subject = `object ${position} of the snapshot`;
  let parsed: ParsedLine | undefined;
  const naming = async <T>(step: () => T | Promise<T>): Promise<T> => {
    try {
      return await step();
    } catch (error) {
      const name = parsed === undefined ? '' : ` (${nameOf(parsed)})`;
      throw new SnapshotError(`${subject} is invalid${name}: ${(error as Error).message.replace(/\p{Cc}/gu, ' ')}`);
    }
  };
  if (isOversized(line)) await options.beyondLimits?.(`${subject} ${TOO_MANY_VALUES}`);
  parsed = await naming(() => parseLine(line));
  if (isMisplaced(parsed)) return undefined;
  if ((await naming(() => checkTypes(parsed))) > MAX_TYPED_DEPTH)
    await options.beyondLimits?.(`${subject} exceeded the depth of ${MAX_TYPED_DEPTH}`);
  return naming(() => measure(parsed, options));
}

async function measure(line: ParsedLine, { target = defaultTarget(), inspect }: CheckOptions): Promise<ObjectSize> {
  const entry = entryFrom(line);
  if (isBootstrapToken(entry)) throw new SnapshotError('bootstrap tokens cannot be restored');
  const operations = operationsOf(entry, target);
  const bytes = storedBytes(operations);
  if (bytes > MAX_PROPOSAL_BYTES - BATCH_MARGIN || !operations.every(isStorable))
    throw new SnapshotError('it is too large');
  inspect?.(entry);
  const policy = isPolicyKey(entry.key) ? await compile({ ...entry, createRevision: 0, modRevision: 0 }) : undefined;
  return { key: entry.key, bytes, policyBytes: policy?.bytes ?? 0 };
}

function isStorable(operation: Operation): boolean {
  if (operation.type !== 'put') return true;
  const { key, meta, value, work = [] } = operation;
  return !isValueTooLarge({ key, value }) && fitsRow(key, encodeBody(key, meta, value), work);
}
