import { compareText, unitRank } from '../../util/go-strings.ts';
import type { JsonObject, JsonValue } from '../api/object.ts';
import { isObject } from '../api/object.ts';
import { parseJson, parseTree, REQUEST_LIMITS, stringifyJson } from '../codec/json/json.ts';

/**
 * A set of field paths, held as the tree that `fieldsV1` shows (KEP-555): keys are path elements (`f:name`, `k:{…}`, `v:…`,
 * `i:0`), `{}` is a member without members below, and `.` marks a member that has some. Trees are never changed once made, so
 * they are shared freely. No node is without members, except the empty set itself.
 */
export interface FieldSet {
  readonly [element: string]: FieldSet;
}

/** A tree under construction. */
export interface MutableFieldSet {
  [element: string]: FieldSet;
}

export const EMPTY_SET: FieldSet = Object.freeze({});
/**
 * A member with nothing below. The same value as {@link EMPTY_SET}, under the name of its other role.
 * @alias
 */
export const LEAF = EMPTY_SET;

/** `for…in` lists all the keys of a large object before its first turn, so the answer is kept for those. */
const largeSets = new WeakSet<FieldSet>();
const LARGE = 32;

export function isEmptySet(set: FieldSet): boolean {
  if (set === EMPTY_SET) return true;
  if (largeSets.has(set)) return false;
  let size = 0;
  for (const _ in set) if (++size === LARGE) break;
  if (size === LARGE) largeSets.add(set);
  return size === 0;
}

/** Whether the node of a path element says that the path itself is in the set. */
export function isMember(node: FieldSet): boolean {
  return node['.'] !== undefined || isEmptySet(node);
}

/** The node with its own path added to the set. */
export function asMember(node: FieldSet | undefined): FieldSet {
  if (node === undefined) return LEAF;
  return isMember(node) ? node : { '.': LEAF, ...node };
}

/** A path element of a field. */
export const fieldElement = (name: string): string => `f:${name}`;

/** The set of these paths, each a list of path elements. */
export function setOf(paths: readonly (readonly string[])[]): FieldSet {
  return unionOfAll(paths.map((path) => path.reduceRight((node: FieldSet, element) => ({ [element]: node }), LEAF)));
}

/** Whether the set has the path. */
export function hasPath(set: FieldSet, path: readonly string[]): boolean {
  let node: FieldSet | undefined = set;
  for (const element of path) {
    node = node[element];
    if (node === undefined) return false;
  }
  return isMember(node);
}

/** Paths that either set has. */
export function union(a: FieldSet, b: FieldSet): FieldSet {
  if (a === b || isEmptySet(b)) return a;
  return isEmptySet(a) ? b : join(a, b, false);
}

/** Paths that any set has. Repeated {@link union}s would copy the result for each set. */
export function unionOfAll(sets: readonly FieldSet[]): FieldSet {
  return sets.length > 2 ? joinAll(sets, false) : sets.reduce(union, EMPTY_SET);
}

function joinAll(nodes: readonly FieldSet[], member: boolean): FieldSet {
  const out: MutableFieldSet = member ? { '.': LEAF } : {};
  const shared = new Map<string, FieldSet[]>();
  for (const node of nodes)
    for (const element in node) {
      if (element === '.') continue;
      if (out[element] === undefined) out[element] = node[element]!;
      else if (shared.has(element)) shared.get(element)!.push(node[element]!);
      else shared.set(element, [out[element], node[element]!]);
    }
  for (const [element, below] of shared) out[element] = collapse(joinAll(below, below.some(isMember)));
  return out;
}

function join(a: FieldSet, b: FieldSet, member: boolean): FieldSet {
  const out: MutableFieldSet = {};
  if (member) out['.'] = LEAF;
  for (const element in a) if (element !== '.') out[element] = a[element] as FieldSet;
  for (const element in b) {
    if (element === '.') continue;
    const left = out[element];
    const right = b[element] as FieldSet;
    out[element] = left === undefined ? right : joinNodes(left, right);
  }
  return out;
}

function joinNodes(a: FieldSet, b: FieldSet): FieldSet {
  if (a === b) return a;
  if (isEmptySet(b)) return asMember(a);
  return isEmptySet(a) ? asMember(b) : join(a, b, isMember(a) || isMember(b));
}

/** Paths of `a` that `b` has not. Members above or below a path of `b` stay. */
export function difference(a: FieldSet, b: FieldSet): FieldSet {
  return isEmptySet(b) ? a : (subtract(a, b, false, false) ?? EMPTY_SET);
}

/** Paths of `a` that are neither in `b` nor below a path of `b`. */
export function recursiveDifference(a: FieldSet, b: FieldSet): FieldSet {
  return isEmptySet(b) ? a : (subtract(a, b, false, true) ?? EMPTY_SET);
}

/** What is left of a node; undefined when that is nothing, and `a` itself when it is all. */
function subtract(a: FieldSet, b: FieldSet, member: boolean, recursive: boolean): FieldSet | undefined {
  const out: MutableFieldSet = {};
  if (member) out['.'] = LEAF;
  let same = member === (a['.'] !== undefined);
  let left = false;
  for (const element in a) {
    if (element === '.') continue;
    const mine = a[element] as FieldSet;
    const theirs = b[element];
    const rest = theirs === undefined ? mine : subtractNode(mine, theirs, recursive);
    if (rest !== mine) same = false;
    if (rest === undefined) continue;
    out[element] = rest;
    left = true;
  }
  if (!left) return member ? LEAF : undefined;
  return same ? a : out;
}

function subtractNode(a: FieldSet, b: FieldSet, recursive: boolean): FieldSet | undefined {
  const gone = isMember(b);
  if (gone && recursive) return undefined;
  return subtract(a, b, isMember(a) && !gone, recursive);
}

/** Paths that both sets have. */
export function intersection(a: FieldSet, b: FieldSet): FieldSet {
  return intersect(a, b, false) ?? EMPTY_SET;
}

function intersect(a: FieldSet, b: FieldSet, member: boolean): FieldSet | undefined {
  let out: MutableFieldSet | undefined;
  for (const element in a) {
    const mine = a[element] as FieldSet;
    const theirs = b[element];
    if (theirs === undefined || element === '.') continue;
    const both = intersect(mine, theirs, isMember(mine) && isMember(theirs));
    if (both === undefined) continue;
    out ??= member ? { '.': LEAF } : {};
    out[element] = both;
  }
  return out ?? (member ? LEAF : undefined);
}

/**
 * Calls `visit` with every path of the set in canonical order; members of a node come before what is below its siblings.
 * The array is reused.
 */
export function eachPath(set: FieldSet, visit: (path: readonly string[]) => void): void {
  const path: string[] = [];
  const walk = (node: FieldSet) => {
    const elements = sortedElements(node);
    for (const element of elements) {
      path.push(element);
      if (isMember(node[element] as FieldSet)) visit(path);
      path.pop();
    }
    for (const element of elements) {
      path.push(element);
      walk(node[element] as FieldSet);
      path.pop();
    }
  };
  walk(set);
}

function sortedElements(node: FieldSet): string[] {
  const parsed: ParsedElements = new Map();
  return Object.keys(node)
    .filter((element) => element !== '.')
    .sort((a, b) => compareElements(a, b, parsed));
}

/** The set in the key order of `fieldsV1`: the mark, fields, keys, values, indexes. */
export function canonical(set: FieldSet): FieldSet {
  let previous = '';
  let inOrder = true;
  let copy: MutableFieldSet | undefined;
  for (const element in set) {
    if (previous !== '' && inOrder && compareElements(previous, element) > 0) inOrder = false;
    previous = element;
    const child = set[element] as FieldSet;
    const sorted = child === LEAF ? child : canonical(child);
    if (sorted === child) continue;
    copy ??= { ...set };
    copy[element] = sorted;
  }
  const children = copy ?? set;
  if (inOrder) return children;
  const out: MutableFieldSet = {};
  if (children['.'] !== undefined) out['.'] = LEAF;
  for (const element of sortedElements(children)) out[element] = children[element] as FieldSet;
  return out;
}

const KINDS = '.fkvi';

/** The names and values of `k:` elements in turn, or the value of a `v:` element. A sort parses each once. */
type ParsedElements = Map<string, JsonValue[]>;

function partsOf(element: string, parsed: ParsedElements | undefined): JsonValue[] {
  let parts = parsed?.get(element);
  if (parts === undefined) {
    const value = JSON.parse(element.slice(2)) as JsonValue;
    parts = element.startsWith('v') ? [value] : (Object.entries(value as JsonObject).flat() as JsonValue[]);
    parsed?.set(element, parts);
  }
  return parts;
}

/** Canonical order of two path elements. */
export function compareElements(a: string, b: string, parsed?: ParsedElements): number {
  if (a === b) return 0;
  const kind = a.charAt(0);
  if (kind !== b.charAt(0)) return KINDS.indexOf(kind) - KINDS.indexOf(b.charAt(0));
  if (kind === 'f') return compareText(a, b);
  if (kind === 'i') return Number(a.slice(2)) - Number(b.slice(2));
  const order = compareWithinString(a, b);
  if (order !== undefined) return order;
  const left = partsOf(a, parsed);
  const right = partsOf(b, parsed);
  for (let i = 0; i < left.length && i < right.length; i++) {
    const partOrder = compareScalars(left[i]!, right[i]!);
    if (partOrder !== 0) return partOrder;
  }
  return left.length - right.length;
}

const QUOTE = 0x22;
const BACKSLASH = 0x5c;

/** Orders two JSON texts without parsing them, if they first differ inside a string and before any escape. */
function compareWithinString(a: string, b: string): number | undefined {
  let inString = false;
  for (let i = 0; i < a.length; i++) {
    const left = a.charCodeAt(i);
    const right = b.charCodeAt(i);
    if (left === BACKSLASH || right === BACKSLASH) break;
    if (left === right) inString = inString !== (left === QUOTE);
    else if (!inString) break;
    else return left === QUOTE || (right !== QUOTE && unitRank(left) < unitRank(right)) ? -1 : 1;
  }
  return undefined;
}

const FORMS = ['number', 'string', 'boolean', 'object'];

/** Numbers before strings before booleans, each by value. */
function compareScalars(a: JsonValue, b: JsonValue): number {
  const form = FORMS.indexOf(typeof a) - FORMS.indexOf(typeof b);
  if (form !== 0) return form;
  if (a === b || typeof a === 'object' || b === null) return 0;
  return a < b ? -1 : 1;
}

/** A path element as conflicts and errors show it: `.spec`, `[name="a"]`, `[="x"]`, `[0]`. */
export function elementText(element: string): string {
  const rest = element.slice(2);
  switch (element.charAt(0)) {
    case 'f':
      return `.${rest}`;
    case 'k': {
      const key = parseTree(rest) as JsonObject;
      return `[${Object.keys(key)
        .map((name) => `${name}=${scalarText(key[name] ?? null)}`)
        .join(',')}]`;
    }
    case 'v':
      return `[=${scalarText(parseTree(rest))}]`;
    default:
      return `[${rest}]`;
  }
}

const scalarText = (value: JsonValue): string =>
  typeof value === 'string' ? JSON.stringify(value) : stringifyJson(value);

export const pathText = (path: readonly string[]): string => path.map(elementText).join('');

/**
 * Reads `fieldsV1` that a client may have written: keys come out in canonical form, and elements of unknown kinds are dropped.
 * Throws an Error for keys that are no path elements.
 */
export function parseFieldSet(fields: JsonValue | undefined): FieldSet {
  if (!isObject(fields)) return EMPTY_SET;
  const { '.': _, ...set } = parseNode(fields);
  return canonical(set);
}

function parseNode(node: JsonObject): FieldSet {
  let out: MutableFieldSet | undefined;
  for (const key of Object.keys(node)) {
    if (key === '.') {
      out ??= {};
      out['.'] = LEAF;
      continue;
    }
    const element = parseElement(key);
    if (element === undefined) continue;
    out ??= {};
    const below = node[key];
    out[element] = isObject(below) ? collapse(parseNode(below)) : LEAF;
  }
  return out ?? EMPTY_SET;
}

/** `{".": {}}` says no more than `{}`. */
function collapse(node: FieldSet): FieldSet {
  if (node['.'] === undefined) return node;
  for (const element in node) if (element !== '.') return node;
  return LEAF;
}

/** A key is JSON within a string, which the limits on the request do not see. */
const ELEMENT_LIMITS: typeof REQUEST_LIMITS = { ...REQUEST_LIMITS, values: 1_000 };

function parseElement(key: string): string | undefined {
  if (key.charAt(1) !== ':') throw new Error(`missing colon: ${key}`);
  const rest = key.slice(2);
  switch (key.charAt(0)) {
    case 'f':
      return key;
    case 'i':
      if (!/^[+-]?\d+$/.test(rest)) throw new Error(`invalid index: ${key}`);
      return `i:${Number(rest)}`;
    case 'v':
      return `v:${stringifyJson(parseJson(rest, ELEMENT_LIMITS).value)}`;
    case 'k': {
      const fields = parseJson(rest, ELEMENT_LIMITS).value;
      if (!isObject(fields)) throw new Error(`invalid key: ${key}`);
      return keyElement(Object.keys(fields).sort(), (name) => fields[name] ?? null);
    }
    default:
      return undefined;
  }
}

/** The path element of a list item with these key fields, whose names must be sorted. Fields without a value are left out. */
export function keyElement(names: readonly string[], fieldValue: (name: string) => JsonValue | undefined): string {
  let text = '';
  for (const name of names) {
    const value = fieldValue(name);
    if (value === undefined) continue;
    text += `${text === '' ? '' : ','}${stringifyJson(name)}:${stringifyJson(value)}`;
  }
  return `k:{${text}}`;
}
