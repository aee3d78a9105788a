/**
 * Writes stored JSON as protobuf without building a tree. Structs, lists, maps and plain strings are handled here; every
 * other value goes to the tree encoder, whose output this must equal.
 */
import type { KubeObject } from '../api/object.ts';
import { parseRawJson, parseTree } from './json.ts';
import { FIELD_SET, JsonTape, LIST, OBJECT, PLAIN } from './json-tape.ts';
import { type Field, type Message, message } from './plan.ts';
import { hasCustomWire, writeElement, writeField, writeMessage } from './protobuf.ts';
import { Writer } from './wire.ts';

const META = 'k8s.io.apimachinery.pkg.apis.meta.v1.';
const ABSENT = -1;

/** A message prepared for transcoding. */
interface Layout {
  /** JSON names in JSON order. */
  names: Uint8Array[];
  /** Wire fields, last to first. */
  steps: Step[];
}

interface Step {
  field: Field;
  /** Index in `names`. */
  position: number;
  element: 'string' | 'struct' | 'json' | 'other';
  isResourceVersion: boolean;
  /** What is written if the field is absent. */
  zero: Uint8Array;
  /** Whether that is nothing. */
  isOptional: boolean;
  /** Of a struct; resolved on first use, because messages can be recursive. */
  layout: Layout | undefined;
}

/** Isolate cache, constant once built. */
const layouts = new Map<Message, Layout>();

function layoutOf(plan: Message): Layout {
  let layout = layouts.get(plan);
  if (layout === undefined) {
    const names = plan.fields.map(({ name }) => new TextEncoder().encode(name));
    layout = { names, steps: plan.wire.map((field, i) => stepOf(plan, field, plan.wirePositions[i]!)).reverse() };
    layouts.set(plan, layout);
  }
  return layout;
}

function stepOf(plan: Message, field: Field, position: number): Step {
  const writer = new Writer();
  writeField(writer, field, undefined);
  const zero = writer.finish();
  const isOptional = zero.length === 0 && !field.inline;
  const isResourceVersion = plan.name === `${META}ObjectMeta` && field.name === 'resourceVersion';
  return { field, position, element: elementOf(field), isResourceVersion, zero, isOptional, layout: undefined };
}

function elementOf({ scalar, type }: Field): Step['element'] {
  if (scalar !== undefined) return scalar === 'string' ? 'string' : 'other';
  if (type === `${META}FieldsV1`) return 'json';
  return hasCustomWire(type) || message(type).wraps ? 'other' : 'struct';
}

function structOf(step: Step): Layout {
  step.layout ??= layoutOf(message(step.field.type));
  return step.layout;
}

export class Transcoder {
  readonly #writer: Writer;
  readonly #tape = new JsonTape();
  /** For each open struct, the tokens of its members by position. */
  #members = new Int32Array(256);
  #top = 0;
  #depth = 0;
  #resourceVersion = '';

  constructor(writer: Writer) {
    this.#writer = writer;
  }

  /** Writes the fields of a stored object. `rawJson`: see `keepsRawJson`. */
  write(plan: Message, value: Uint8Array, resourceVersion: string, rawJson: boolean): void {
    this.#resourceVersion = resourceVersion;
    this.#top = 0;
    this.#depth = 0;
    const root = rawJson ? undefined : this.#tape.load(value);
    if (root !== undefined) this.#struct(layoutOf(plan), root);
    else {
      const object = (rawJson ? parseRawJson : parseTree)(new TextDecoder().decode(value)) as KubeObject;
      object.metadata.resourceVersion = resourceVersion;
      writeMessage(this.#writer, plan, object);
    }
    this.#tape.unload();
  }

  #struct(layout: Layout, token: number): void {
    const { names } = layout;
    const { first } = this.#tape;
    const base = this.#top;
    if (base + names.length > this.#members.length) this.#grow(base + names.length);
    const members = this.#members;
    for (let i = 0; i < names.length; i++) members[base + i] = ABSENT;
    let position = names.length;
    for (let value = token - 1; value >= first[token]!; value = first[value]! - 2) {
      position = this.#find(names, first[value]! - 1, position);
      if (position !== ABSENT) members[base + position] = value;
    }
    this.#top += names.length;
    this.#depth++;
    this.#fields(layout, base);
    this.#depth--;
    this.#top = base;
  }

  #grow(length: number): void {
    const grown = new Int32Array(2 * length);
    grown.set(this.#members);
    this.#members = grown;
  }

  /** Members are stored in order, so the search starts before the last match. */
  #find(names: Uint8Array[], key: number, last: number): number {
    for (let tried = 0, i = last - 1; tried < names.length; tried++, i--) {
      if (i < 0) i = names.length - 1;
      if (this.#tape.equals(key, names[i]!)) return i;
    }
    return ABSENT;
  }

  #fields({ steps }: Layout, base: number): void {
    const writer = this.#writer;
    for (let i = 0; i < steps.length; i++) {
      const step = steps[i]!;
      const token = this.#members[base + step.position]!;
      if (token === ABSENT && step.isOptional) continue;
      if (step.field.inline) {
        const mark = writer.mark();
        this.#fields(structOf(step), base + step.position);
        writer.message(step.field.number, mark);
      } else if (step.isResourceVersion && this.#depth === 2) writer.string(step.field.number, this.#resourceVersion);
      else if (token === ABSENT) writer.prefix(step.zero);
      else this.#field(step, token);
    }
  }

  #field(step: Step, token: number): void {
    const tape = this.#tape;
    const { label, number } = step.field;
    const kind = tape.kind[token];
    if (label === 'one' && (kind === PLAIN || kind === OBJECT || kind === FIELD_SET))
      this.#element(step, number, token);
    else if (label === 'list' && kind === LIST) {
      for (let item = token - 1; item >= tape.first[token]!; item = tape.first[item]! - 1)
        this.#element(step, number, item);
    } else if (label === 'map' && kind === OBJECT && hasSortedKeys(tape, token)) this.#map(step, token);
    else writeField(this.#writer, step.field, tape.value(token) ?? undefined);
  }

  #map(step: Step, token: number): void {
    const { first } = this.#tape;
    for (let value = token - 1; value >= first[token]!; value = first[value]! - 2) {
      const mark = this.#writer.mark();
      this.#element(step, 2, value);
      this.#copy(1, first[value]! - 1, 1);
      this.#writer.message(step.field.number, mark);
    }
  }

  #element(step: Step, number: number, token: number): void {
    const tape = this.#tape;
    const { element } = step;
    const kind = tape.kind[token];
    if (element === 'string' && kind === PLAIN) this.#copy(number, token, 1);
    else if ((element === 'struct' && kind === OBJECT) || (element === 'json' && kind === FIELD_SET)) {
      const mark = this.#writer.mark();
      if (element === 'json') this.#copy(1, token, 0);
      else this.#struct(structOf(step), token);
      this.#writer.message(number, mark);
    } else writeElement(this.#writer, step.field, number, tape.value(token));
  }

  /** Writes a token as a field, without `quotes` bytes at each end. */
  #copy(number: number, token: number, quotes: number): void {
    const { bytes, start, end } = this.#tape;
    this.#writer.bytes(number, bytes, start[token]! + quotes, end[token]! - quotes);
  }
}

/** Whether the keys of a map can be copied in their stored order. JSON.stringify moves integer keys to the front. */
function hasSortedKeys(tape: JsonTape, token: number): boolean {
  const { first, kind } = tape;
  for (let value = token - 1, next = ABSENT; value >= first[token]!; value = next - 1) {
    const key = first[value]! - 1;
    if (kind[key] !== PLAIN || (next !== ABSENT && !sortsBefore(tape, key, next))) return false;
    next = key;
  }
  return true;
}

/** False where the strings differ outside ASCII: there UTF-8 and UTF-16 may sort differently. */
function sortsBefore({ bytes, start, end }: JsonTape, a: number, b: number): boolean {
  for (let i = start[a]! + 1, j = start[b]! + 1; j < end[b]! - 1; i++, j++) {
    if (i === end[a]! - 1) return true;
    if (bytes[i] !== bytes[j]) return bytes[i]! < bytes[j]! && bytes[i]! < 0x80;
  }
  return false;
}
