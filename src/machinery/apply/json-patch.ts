import { utf8Length } from '../../util/go-strings.ts';
import { replaceMany } from '../../util/text-builder.ts';
import {
  deepCopy,
  deepEqual,
  isObject,
  type JsonObject,
  type JsonValue,
  membersInOrder,
  setKey,
} from '../api/object.ts';
import { jsonText, MAX_JSON_DEPTH, type ParsedValue } from '../codec/json/json.ts';
import { jsonTypeName } from '../codec/json/type.ts';
import { MAX_BODY_BYTES, MAX_FINDINGS, MAX_VALUES, treeSize } from '../codec/limits.ts';
import { badRequest, requestEntityTooLarge, unprocessable } from '../status/status.ts';
import { Work } from './work.ts';

/** Operations that one JSON patch may hold. */
const MAX_JSON_PATCH_OPERATIONS = 10_000;
/** Bytes of JSON that the copy operations of one patch may add up to. */
const MAX_COPIED_BYTES = MAX_BODY_BYTES;
/** Enough for 10,000 insertions at the front of a list of 5,000 items. */
const MAX_SHIFTED_ITEMS = 100_000_000;
/** No stored object is deeper. */
const MAX_POINTER_TOKENS = 10_001;

const MEMBERS = ['op', 'path', 'from', 'value'];

/**
 * Applies a JSON patch (RFC 6902) the way kube-apiserver does: `replace` of a missing key adds it, and list indexes may be
 * negative. `document` and `patch` are not changed. A patch that is `null` does nothing.
 *
 * Throws 400 when the patch is no list of operations, 413 for more than {@link MAX_JSON_PATCH_OPERATIONS}, and 422, with the
 * one message upstream has for all of them, for an operation that is unknown or does not apply.
 */
export function jsonPatch(document: JsonValue, patch: JsonValue): JsonValue {
  checkShape(patch);
  const operations = (patch ?? []) as (JsonObject | null)[];
  if (operations.length > MAX_JSON_PATCH_OPERATIONS) {
    throw requestEntityTooLarge(
      `Request entity too large: The allowed maximum operations in a JSON patch is ${MAX_JSON_PATCH_OPERATIONS}, got ${operations.length}`,
    );
  }
  if (operations.length === 0) return document;
  const state: State = {
    root: deepCopy(document),
    copied: 0,
    copies: new Work(MAX_VALUES, 'values copied by a JSON patch'),
    shifts: new Work(MAX_SHIFTED_ITEMS, 'list items shifted by a JSON patch'),
    opened: new Set(),
  };
  for (const operation of operations) {
    const name = operation?.op;
    const apply = typeof name === 'string' && Object.hasOwn(APPLY, name) ? APPLY[name] : undefined;
    if (operation === null || apply === undefined) throw doesNotApply();
    apply(state, operation);
  }
  if (isTooDeep(state.root) && !isTooDeep(document)) throw tooDeep();
  for (const map of state.opened) orderKeys(map);
  return state.root;
}

/** What strict decoding says of the patch itself, in document order. It does not look into an unknown member. */
export function jsonPatchFindings({ value: patch, entries, duplicates }: ParsedValue): string[] {
  const found = new Set<string>();
  const add = (problem: string, path: string): void => {
    if (found.size < MAX_FINDINGS) found.add(`${problem} field ${JSON.stringify(path)}`);
  };
  const visit = (value: JsonValue | undefined, path: string, isOperation: boolean): void => {
    if (Array.isArray(value) && !isOperation)
      for (const [i, item] of value.entries()) visit(item, `${path}[${i}]`, false);
    if (!isObject(value)) return;
    const seen = new Set<string>();
    for (const [key, member] of entries.get(value) ?? Object.entries(value)) {
      const isUnknown = isOperation && !MEMBERS.includes(key);
      if (isUnknown || seen.has(key)) add(isUnknown ? 'unknown' : 'duplicate', `${path}.${key}`);
      if (!isUnknown && duplicates.length > 0) visit(member, `${path}.${key}`, false);
      seen.add(key);
    }
  };
  if (Array.isArray(patch)) for (const [i, operation] of patch.entries()) visit(operation, `[${i}]`, true);
  return [...found];
}

const doesNotApply = () => unprocessable('the server rejected our request due to an error in our request');

const tooDeep = (): Error => badRequest(`the patched object exceeded max depth of ${MAX_JSON_DEPTH}`);

/** Operations can stack values that are each within the limit on requests. */
function isTooDeep(value: JsonValue, levels = MAX_JSON_DEPTH): boolean {
  if (value === null || typeof value !== 'object') return false;
  if (levels === 0) return true;
  for (const member of Object.values(value)) if (isTooDeep(member ?? null, levels - 1)) return true;
  return false;
}

function checkShape(patch: JsonValue): void {
  if (patch === null) return;
  const cannot = (value: JsonValue, type: string) =>
    badRequest(`error decoding patch: json: cannot unmarshal ${jsonTypeName(value)} into Go ${type}`);
  if (!Array.isArray(patch)) throw cannot(patch, 'value of type []handlers.jsonPatchOp');
  for (const operation of patch) {
    if (operation === null) continue;
    if (!isObject(operation)) throw cannot(operation, 'value of type handlers.jsonPatchOp');
    for (const member of ['op', 'path', 'from']) {
      const value = operation[member];
      if (value !== undefined && value !== null && typeof value !== 'string') {
        throw cannot(value, `struct field jsonPatchOp.${member} of type string`);
      }
    }
  }
}

interface State {
  root: JsonValue;
  copied: number;
  copies: Work;
  shifts: Work;
  /** Maps that an operation looked into: upstream writes their keys in order, and leaves the others as they were. */
  opened: Set<JsonObject>;
}

function orderKeys(map: JsonObject): void {
  const ordered = membersInOrder(map);
  if (ordered === map) return;
  for (const key of Object.keys(map)) delete map[key];
  for (const key of Object.keys(ordered)) setKey(map, key, ordered[key] as JsonValue);
}

const APPLY: Readonly<Record<string, (state: State, operation: JsonObject) => void>> = {
  add: (state, operation) => add(state, operation.path, givenValue(operation)),
  remove: (state, operation) => {
    remove(state, find(state, operation.path));
  },
  replace,
  move: (state, operation) => {
    const place = find(state, operation.from);
    const value = get(place) ?? null;
    remove(state, place);
    add(state, operation.path, value);
  },
  copy: (state, operation) => {
    const value = get(find(state, operation.from)) ?? null;
    find(state, operation.path);
    if (isTooDeep(value)) throw tooDeep();
    if (value !== null) state.copied += utf8Length(jsonText(value));
    if (state.copied > MAX_COPIED_BYTES) throw doesNotApply();
    state.copies.spend(treeSize(value).values);
    add(state, operation.path, deepCopy(value));
  },
  test: (state, operation) => {
    const expected = givenValue(operation);
    const actual = operation.path === '' ? state.root : (get(find(state, operation.path)) ?? null);
    if (!deepEqual(actual, expected)) throw doesNotApply();
  },
};

/** A value of the patch, copied: later operations may change what it becomes. */
const givenValue = (operation: JsonObject): JsonValue => deepCopy(operation.value ?? null);

/** A member of a map or an item of a list. */
type Place = { map: JsonObject; key: string } | { list: JsonValue[]; key: string };

/** What a JSON pointer points at; its parent must exist. */
function find(state: State, pointer: JsonValue | undefined): Place {
  if (typeof pointer !== 'string') throw doesNotApply();
  const [, ...tokens] = pointer.split('/', MAX_POINTER_TOKENS + 2);
  const last = tokens.pop();
  if (last === undefined || tokens.length >= MAX_POINTER_TOKENS) throw doesNotApply();
  let parent = state.root;
  if (isObject(parent)) state.opened.add(parent);
  for (const token of tokens) {
    const child = get(placeIn(parent, decodeToken(token)));
    if (child === undefined) throw doesNotApply();
    parent = child;
    if (isObject(parent)) state.opened.add(parent);
  }
  return placeIn(parent, decodeToken(last));
}

export const decodeToken = (token: string): string => replaceMany(replaceMany(token, '~1', '/'), '~0', '~');

function placeIn(parent: JsonValue, key: string): Place {
  if (Array.isArray(parent)) return { list: parent, key };
  if (isObject(parent)) return { map: parent, key };
  throw doesNotApply();
}

/** An index into a list of `length` items; negative ones count from the end. */
function indexOf(key: string, length: number): number {
  if (!/^[+-]?\d+$/.test(key)) throw doesNotApply();
  const index = Number(key);
  const absolute = index < 0 ? index + length : index;
  if (absolute < 0 || absolute >= length) throw doesNotApply();
  return absolute;
}

/** The value there; undefined for a key that a map has not. */
function get(place: Place): JsonValue | undefined {
  if ('list' in place) return place.list[indexOf(place.key, place.list.length)];
  return Object.hasOwn(place.map, place.key) ? place.map[place.key] : undefined;
}

function add(state: State, pointer: JsonValue | undefined, value: JsonValue): void {
  const place = find(state, pointer);
  if ('map' in place) setKey(place.map, place.key, value);
  else if (place.key === '-') place.list.push(value);
  else place.list.splice(shiftingAt(state, place.key, place.list.length + 1), 0, value);
}

function shiftingAt(state: State, key: string, length: number): number {
  const index = indexOf(key, length);
  state.shifts.spend(length - 1 - index);
  return index;
}

function remove(state: State, place: Place): void {
  if ('list' in place) place.list.splice(shiftingAt(state, place.key, place.list.length), 1);
  else if (!Object.hasOwn(place.map, place.key)) throw doesNotApply();
  else delete place.map[place.key];
}

function replace(state: State, operation: JsonObject): void {
  const value = givenValue(operation);
  if (operation.path === '') {
    if (value === null || typeof value !== 'object') throw doesNotApply();
    state.root = value;
    return;
  }
  const place = find(state, operation.path);
  if ('list' in place) place.list[indexOf(place.key, place.list.length)] = value;
  else setKey(place.map, place.key, value);
}
