/**
 * Neighbours in a list mostly have one structure, and differ in names, times and addresses. So the output of one record is
 * the template of the next: only the values that differ are transcoded, and the lengths around them corrected.
 */
import type { JsonTape } from '../json/tape.ts';
import { JsonDiff } from './transcode-diff.ts';
import type { Writer } from './wire.ts';

/** A record with more values and messages, which count twice, is no template. */
const MAX_EVENTS = 2_048;
/** The `type` of an event: a message's start, a value, the resourceVersion, or else the number of a message that ends. */
const OPEN = -1;
const VALUE = -2;
const VERSION = -3;

/** Writes what differs from the template. */
export interface Rewriter<Slot> {
  /** `isPlain`: it is a string without escapes. */
  value(slot: Slot, json: Uint8Array, start: number, end: number, isPlain: boolean): void;
  resourceVersion(): void;
}

/** Records what the transcoder writes for one record, as events in that order. `Slot` says how a value is written. */
export class Template<Slot> {
  readonly #writer: Writer;
  readonly #diff = new JsonDiff(MAX_EVENTS);
  readonly #type = new Int32Array(MAX_EVENTS);
  /** The writer's marks around an event's output, which for a message's end is its tag and length. */
  readonly #from = new Int32Array(MAX_EVENTS);
  readonly #to = new Int32Array(MAX_EVENTS);
  /** If a value's output ends with the content of its string, the length of that, or else -1. */
  readonly #stringLength = new Int32Array(MAX_EVENTS);
  /** Strings that are as long as the template's, and so overwrite it: the event, and the mark at the string's end. */
  readonly #patches = new Int32Array(2 * MAX_EVENTS);
  readonly #slots: Slot[] = [];
  /** By token: one more than the event of its value, or 0. */
  readonly #eventOf: Int32Array;
  #count = 0;
  #mark = 0;
  /** For each open message, how far the output had moved against the template's at its start, and that start. */
  readonly #open = new Int32Array(MAX_EVENTS);
  /** `output` is all that the writer held after the record. */
  #base: { json: Uint8Array; output: Uint8Array } | undefined;

  constructor(writer: Writer, tape: JsonTape) {
    this.#writer = writer;
    this.#eventOf = new Int32Array(tape.kind.length);
  }

  /** Call it before the writer is reset. The next record may be another tenant's. */
  forget(): void {
    this.#base = undefined;
  }

  begin(root: number): void {
    this.forget();
    this.#eventOf.fill(0, 0, root);
    this.#count = 0;
    this.#mark = this.#writer.mark();
  }

  opened(mark: number): void {
    this.#add(OPEN, mark);
  }

  /** The tag and length of a message were written since `mark`. */
  closed(number: number, mark: number): void {
    this.#add(number, mark);
  }

  wroteValue(slot: Slot, token: number, mark: number, stringLength = -1): void {
    if (this.#count < MAX_EVENTS) this.#slots[this.#count] = slot;
    this.#stringLength[this.#count] = stringLength;
    this.#add(VALUE, mark);
    this.#eventOf[token] = this.#count;
  }

  wroteResourceVersion(mark: number): void {
    this.#add(VERSION, mark);
  }

  finish({ bytes, start, end }: JsonTape, root: number): void {
    if (this.#count > MAX_EVENTS) return;
    const eventOf = this.#eventOf;
    this.#diff.clear(this.#count);
    for (let token = 0; token < root; token++)
      if (eventOf[token] !== 0) this.#diff.add(start[token]!, end[token]!, eventOf[token]! - 1);
    this.#base = { json: bytes, output: this.#writer.view() };
  }

  /** Writes a record of the template's message. False, with nothing written, if its structure differs. */
  write(json: Uint8Array, rewriter: Rewriter<Slot>): boolean {
    const base = this.#base;
    if (base === undefined || !this.#diff.compare(base.json, json)) return false;
    const writer = this.#writer;
    const open = this.#open;
    const { start, end, isPlain } = this.#diff;
    const { output } = base;
    let patches = 0;
    let copied = this.#mark;
    let shift = writer.mark() - copied;
    for (let i = 0, top = 0; i < this.#count; i++) {
      const type = this.#type[i]!;
      const from = this.#from[i]!;
      if (type === OPEN) {
        open[top++] = shift;
        open[top++] = from + shift;
        continue;
      }
      if (type >= 0) top -= 2;
      if (type >= 0 ? open[top] === shift : type === VALUE && end[i] === 0) continue;
      if (type === VALUE && this.#stringLength[i] === end[i]! - start[i]! - 2 && isPlain[i] === 1) {
        this.#patches[patches++] = i;
        this.#patches[patches++] = from + shift;
        continue;
      }
      if (from > copied) writer.prefix(output.subarray(output.length - from, output.length - copied));
      if (type === VALUE) rewriter.value(this.#slots[i]!, json, start[i]!, end[i]!, isPlain[i] === 1);
      else if (type === VERSION) rewriter.resourceVersion();
      else writer.message(type, open[top + 1]!);
      copied = this.#to[i]!;
      shift = writer.mark() - copied;
    }
    writer.prefix(output.subarray(0, output.length - copied));
    this.#overwrite(json, patches);
    return true;
  }

  #overwrite(json: Uint8Array, length: number): void {
    const written = this.#writer.view();
    const { start, end } = this.#diff;
    for (let i = 0; i < length; i += 2) {
      const event = this.#patches[i]!;
      const first = start[event]! + 1;
      let to = written.length - this.#patches[i + 1]!;
      for (let from = end[event]! - 1; from > first;) written[--to] = json[--from]!;
    }
  }

  /** Typed arrays ignore a write past their end, and `finish` then drops the template. */
  #add(type: number, from: number): void {
    const i = this.#count++;
    this.#type[i] = type;
    this.#from[i] = from;
    this.#to[i] = this.#writer.mark();
  }
}
