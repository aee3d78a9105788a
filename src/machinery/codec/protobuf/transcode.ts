/**
 * Writes stored JSON as protobuf without building a tree. Structs, lists, maps, times and plain strings are handled here;
 * every other value goes to the tree encoder, whose output this must equal.
 */
import type { KubeObject } from '../../api/object.ts';
import { parseRawJson, parseTree } from '../json/json.ts';
import { FIELD_SET, JsonTape, LIST, OBJECT, PLAIN } from '../json/tape.ts';
import { type Field, type Message, message } from '../plan.ts';
import { hasCustomWire, writeElement, writeField, writeMessage } from './protobuf.ts';
import { type Rewriter, Template } from './transcode-template.ts';
import { secondsOf } from './transcode-time.ts';
import { Writer } from './wire.ts';

const META = 'k8s.io.apimachinery.pkg.apis.meta.v1.';
const ABSENT = -1;
/** Recording takes time, so while no record fits a template, only two in this many become one. */
const RETRY_PERIOD = 16;
const OPENING_BRACE = 0x7b;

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
  element: 'string' | 'struct' | 'json' | 'time' | 'other';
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
  if (type === `${META}Time`) return 'time';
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
  #resourceVersionField = 0;
  readonly #template: Template<Step>;
  /** The template, while it is recorded. */
  #recording: Template<Step> | undefined;
  #isSeries = false;
  /** Records in a row that had no template. */
  #misses = 0;
  readonly #rewriter: Rewriter<Step> = {
    value: (step, json, start, end, isPlain) => this.#rewrite(step, json, start, end, isPlain),
    resourceVersion: () => this.#writer.string(this.#resourceVersionField, this.#resourceVersion),
  };

  constructor(writer: Writer) {
    this.#writer = writer;
    this.#template = new Template(writer, this.#tape);
  }

  /** Runs `write`, whose records may be each other's templates. They must have one message, and stay in the writer. */
  series(write: () => void): void {
    this.#isSeries = true;
    this.#misses = 0;
    try {
      write();
    } finally {
      this.#isSeries = false;
      this.#template.forget();
      this.#tape.unload();
    }
  }

  /** Writes the fields of a stored object. `rawJson`: see `keepsRawJson`. */
  write(plan: Message, value: Uint8Array, resourceVersion: string, rawJson: boolean): void {
    this.#resourceVersion = resourceVersion;
    this.#top = 0;
    this.#depth = 0;
    if (this.#template.write(value, this.#rewriter)) {
      this.#misses = 0;
      return;
    }
    this.#template.forget();
    const records = this.#isSeries && this.#misses++ % RETRY_PERIOD < 2;
    const root = rawJson ? undefined : this.#tape.load(value);
    if (root !== undefined) {
      this.#recording = records ? this.#template : undefined;
      this.#recording?.begin(root);
      this.#struct(layoutOf(plan), root);
      this.#recording?.finish(this.#tape, root);
    } else {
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
        const mark = this.#open();
        this.#fields(structOf(step), base + step.position);
        this.#close(step.field.number, mark);
      } else if (step.isResourceVersion && this.#depth === 2) {
        const mark = writer.mark();
        this.#resourceVersionField = step.field.number;
        this.#rewriter.resourceVersion();
        this.#recording?.wroteResourceVersion(mark);
      } else if (token === ABSENT) writer.prefix(step.zero);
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
    else {
      const mark = this.#writer.mark();
      writeField(this.#writer, step.field, tape.value(token) ?? undefined);
      if (label === 'one' && kind !== LIST) this.#recording?.wroteValue(step, token, mark);
    }
  }

  #map(step: Step, token: number): void {
    const { first } = this.#tape;
    for (let value = token - 1; value >= first[token]!; value = first[value]! - 2) {
      const mark = this.#open();
      this.#element(step, 2, value);
      this.#copy(1, first[value]! - 1);
      this.#close(step.field.number, mark);
    }
  }

  #element(step: Step, number: number, token: number): void {
    const tape = this.#tape;
    const { element } = step;
    const kind = tape.kind[token];
    const start = tape.start[token]!;
    const end = tape.end[token]!;
    const mark = this.#writer.mark();
    if (element === 'string' && kind === PLAIN) {
      this.#writer.bytes(number, tape.bytes, start + 1, end - 1);
      this.#recording?.wroteValue(step, token, mark, end - start - 2);
    } else if (element === 'struct' && kind === OBJECT) {
      this.#recording?.opened(mark);
      this.#struct(structOf(step), token);
      this.#close(number, mark);
    } else this.#other(step, number, token);
  }

  #other(step: Step, number: number, token: number): void {
    const tape = this.#tape;
    const kind = tape.kind[token];
    const start = tape.start[token]!;
    const end = tape.end[token]!;
    const mark = this.#writer.mark();
    const isFieldSet = step.element === 'json' && kind === FIELD_SET;
    if (isFieldSet) this.#fieldSet(number, tape.bytes, start, end);
    else if (step.element !== 'time' || !this.#time(number, tape.bytes, start, end))
      writeElement(this.#writer, step.field, number, tape.value(token));
    if (isFieldSet || (kind !== OBJECT && kind !== FIELD_SET && kind !== LIST))
      this.#recording?.wroteValue(step, token, mark);
  }

  /** Writes a value that differs from the template's. Only a field set is an object. */
  #rewrite({ field, element }: Step, json: Uint8Array, start: number, end: number, isPlain: boolean): void {
    const number = field.label === 'map' ? 2 : field.number;
    if (json[start] === OPENING_BRACE) this.#fieldSet(number, json, start, end);
    else if (element === 'string' && isPlain) this.#writer.bytes(number, json, start + 1, end - 1);
    else if (element !== 'time' || !this.#time(number, json, start, end)) {
      const value = this.#tape.value(this.#tape.load(json.subarray(start, end))!);
      if (field.label === 'one') writeField(this.#writer, field, value ?? undefined);
      else writeElement(this.#writer, field, number, value);
    }
  }

  /** False, with nothing written, unless the time has the usual form. */
  #time(number: number, json: Uint8Array, start: number, end: number): boolean {
    const seconds = secondsOf(json, start, end);
    if (seconds === undefined) return false;
    const mark = this.#writer.mark();
    this.#writer.integer(2, 0);
    this.#writer.integer(1, seconds);
    this.#writer.message(number, mark);
    return true;
  }

  #fieldSet(number: number, json: Uint8Array, start: number, end: number): void {
    const mark = this.#writer.mark();
    this.#writer.bytes(1, json, start, end);
    this.#writer.message(number, mark);
  }

  #open(): number {
    const mark = this.#writer.mark();
    this.#recording?.opened(mark);
    return mark;
  }

  #close(number: number, mark: number): void {
    const end = this.#writer.mark();
    this.#writer.message(number, mark);
    this.#recording?.closed(number, end);
  }

  /** Writes a string without escapes as a field. */
  #copy(number: number, token: number): void {
    const { bytes, start, end } = this.#tape;
    this.#writer.bytes(number, bytes, start[token]! + 1, end[token]! - 1);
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
