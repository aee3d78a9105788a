/** Bounds on what a request may decode to. Time and memory follow the number of values, which bytes alone do not bound. */
import type { JsonObject, JsonValue, KubeObject } from '../api/object.ts';
import { requestEntityTooLarge, type StatusError } from '../status/status.ts';

/** Twice what etcd takes, as upstream. */
export const MAX_BODY_BYTES: number = 3 * 1024 * 1024;
/** Maps, lists and scalars; keys do not count. The largest CRDs in common use have about 24,000. */
export const MAX_VALUES = 150_000;
export const tooMany = (limit: number): string => `exceeded the limit of ${limit} values (maps, lists and scalars)`;
export const TOO_MANY_VALUES: string = tooMany(MAX_VALUES);

export const LONG_PATHS = 'too many duplicate keys or non-canonical numbers (such as 1.0) under long paths';
/** Unknown and repeated fields that are reported, as upstream. */
export const MAX_FINDINGS = 100;
/** Characters of a path in such a report. */
export const MAX_SHOWN_PATH = 1024;

/** Room for the deletion mark, finalizers and conditions of an object that only just fitted. */
export const DELETION_VALUES = 1_000;

let decodedValues = MAX_VALUES;

/** The limit of the body that is being decoded. */
export const bodyValueLimit = (): number => decodedValues;

/** Lets a synchronous `decode` read an object that is being deleted, which a client sends back to remove a finalizer. */
export function withDeletionRoom<T>(decode: () => T): T {
  decodedValues = MAX_VALUES + DELETION_VALUES;
  try {
    return decode();
  } finally {
    decodedValues = MAX_VALUES;
  }
}

/** Counts the values that one decoding makes. */
export class ValueBudget {
  readonly #error: new (
    message: string,
  ) => Error;
  #left = decodedValues;

  constructor(error: new (message: string) => Error) {
    this.#error = error;
  }

  spend(values = 1): void {
    this.#left -= values;
    if (this.#left < 0) throw new this.#error(TOO_MANY_VALUES);
  }
}

export interface TreeSize {
  values: number;
  /** Total length of keys and strings. */
  characters: number;
}

/** Does not recurse, since stored objects may nest to any depth. */
export function treeSize(root: JsonValue): TreeSize {
  const size: TreeSize = { values: 0, characters: 0 };
  const pending: (JsonObject | JsonValue[])[] = [];
  const count = (value: JsonValue | undefined): void => {
    size.values++;
    if (typeof value === 'string') size.characters += value.length;
    else if (typeof value === 'object' && value !== null) pending.push(value);
  };
  count(root);
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    if (Array.isArray(next)) for (const item of next) count(item);
    else
      for (const key in next) {
        size.characters += key.length;
        count(next[key]);
      }
  }
  return size;
}

/** Commas and the starts of collections count the values of JSON, and 0x0a those of YAML and protobuf. */
const SEPARATORS: readonly number[] = [0x2c, 0x5b, 0x7b, 0x0a];

/** Estimates the values of an encoded object, up to the limit. JSON has at most this many. */
export function estimateValues(encoded: Uint8Array): number {
  let values = 1;
  for (const separator of SEPARATORS)
    for (let at = encoded.indexOf(separator); at >= 0 && values < MAX_VALUES; at = encoded.indexOf(separator, at + 1))
      values++;
  return values;
}

export function gainsTooManyValues(object: KubeObject, old: KubeObject | undefined): boolean {
  const { values } = treeSize(object);
  if (values < MAX_VALUES) return false;
  if (old === undefined) return true;
  const [before, most] = [treeSize(old).values, MAX_VALUES + DELETION_VALUES];
  const isTerminating = object.metadata.deletionTimestamp !== undefined;
  const isMarked = isTerminating && old.metadata.deletionTimestamp === undefined;
  // An object above the room was stored before there was a limit.
  if (isMarked || before > most) return values > before + DELETION_VALUES;
  if (isTerminating) return values > most;
  return before < MAX_VALUES || values > Math.max(before, most - DELETION_VALUES / 2);
}

export const tooManyValues = (): StatusError =>
  requestEntityTooLarge(`Request entity too large: the object ${TOO_MANY_VALUES}`);
