/**
 * DER as Go's encoding/asn1 reads it, with its error messages. ASN.1 libraries accept BER and repair bad strings, so
 * they find other names in a request than Kubernetes and external signers do.
 */
import { Buffer } from 'node:buffer';

/** A certificate, request, key or signature is invalid. */
export class X509Error extends Error {}

export function fail(message: string): never {
  throw new X509Error(message);
}

/** The result of `read`, or the X509Error that it throws. */
export function orError<T>(read: () => T): T | X509Error {
  try {
    return read();
  } catch (error) {
    if (error instanceof X509Error) return error;
    throw error;
  }
}

/** Replaces the message of an X509Error. */
export function withMessage<T>(message: string, read: () => T): T {
  const result = orError(read);
  return result instanceof X509Error ? fail(message) : result;
}

export const syntaxError = (why: string): never => fail(`asn1: syntax error: ${why}`);
const structureError = (why: string): never => fail(`asn1: structure error: ${why}`);

/** Identifier octets. Add a tag number to the two context-specific ones. */
export const TAG = {
  boolean: 1,
  integer: 2,
  bitString: 3,
  octetString: 4,
  null: 5,
  oid: 6,
  utf8String: 12,
  numericString: 18,
  printableString: 19,
  t61String: 20,
  ia5String: 22,
  utcTime: 23,
  generalizedTime: 24,
  bmpString: 30,
  sequence: 0x30,
  set: 0x31,
  primitive: 0x80,
  constructed: 0xa0,
} as const;

export interface Element {
  tag: number;
  content: Buffer;
  /** With its tag and length. */
  raw: Buffer;
}

const TAG_NUMBER = 0x1f;
const FIELD_OPTIONS =
  '{optional:false explicit:false application:false private:false defaultValue:<nil> tag:<nil> stringType:0 timeType:0 set:false omitEmpty:false}';

/** Reads consecutive elements. Like Go, callers ignore what follows the last field of a structure. */
export class DerReader {
  readonly #bytes: Buffer;
  #offset = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get done(): boolean {
    return this.#offset >= this.#bytes.length;
  }

  /** `goType` names the field's type in the error for another tag. */
  read(expected?: number, goType = ''): Element {
    if (this.done) syntaxError('sequence truncated');
    const start = this.#offset;
    const { tag, number, length } = this.#header();
    if (expected !== undefined && tag !== expected) {
      const found = `{class:${tag >> 6} tag:${number} length:${length} isCompound:${(tag & 0x20) !== 0}}`;
      structureError(
        `tags don't match (${expected & TAG_NUMBER} vs ${found}) ${FIELD_OPTIONS} ${goType} @${this.#offset}`,
      );
    }
    this.#offset += length;
    if (this.#offset > this.#bytes.length) syntaxError('data truncated');
    const raw = this.#bytes.subarray(start, this.#offset);
    return { tag, raw, content: raw.subarray(raw.length - length) };
  }

  /** Go's parser of certificates knows no tag numbers above 30. */
  readShortTagged(): Element {
    const element = this.read();
    return (element.tag & TAG_NUMBER) === TAG_NUMBER ? syntaxError('unsupported tag') : element;
  }

  optional(tag: number): Element | undefined {
    return this.#bytes[this.#offset] === tag ? this.read() : undefined;
  }

  sequence(goType?: string): DerReader {
    return inside(this.read(TAG.sequence, goType));
  }

  oid(): string {
    return oidOf(this.read(TAG.oid, 'ObjectIdentifier'));
  }

  /** Checks the tags and lengths of the remaining elements, and returns them one at a time. */
  items(expected?: number): Generator<Element> {
    const start = this.#offset;
    while (!this.done) {
      const { tag, length } = this.#header();
      if (expected !== undefined && tag !== expected) structureError('sequence tag mismatch');
      this.#offset += length;
      if (this.#offset > this.#bytes.length) syntaxError('truncated sequence');
    }
    this.#offset = start;
    return this.#rest();
  }

  base128(): number {
    let value = 0;
    for (let digits = 0; !this.done; digits++) {
      const byte = this.#byte();
      if (digits === 0 && byte === 0x80) syntaxError('integer is not minimally encoded');
      value = value * 128 + (byte & 0x7f);
      if (digits === 5 || (byte < 0x80 && value >= 2 ** 31)) structureError('base 128 integer too large');
      if (byte < 0x80) return value;
    }
    return syntaxError('truncated base 128 integer');
  }

  *#rest(): Generator<Element> {
    while (!this.done) yield this.read();
  }

  #byte(): number {
    return this.#bytes[this.#offset++] ?? syntaxError('truncated tag or length');
  }

  #header(): { tag: number; number: number; length: number } {
    const tag = this.#byte();
    const isLong = (tag & TAG_NUMBER) === TAG_NUMBER;
    const number = isLong ? this.base128() : tag & TAG_NUMBER;
    if (isLong && number < TAG_NUMBER) syntaxError('non-minimal tag');
    return { tag, number, length: this.#length() };
  }

  #length(): number {
    const first = this.#byte();
    if (first < 0x80) return first;
    if (first === 0x80) syntaxError('indefinite length found (not DER)');
    let length = 0;
    for (let digits = first & 0x7f; digits > 0; digits--) {
      length = length * 256 + this.#byte();
      if (length >= 2 ** 31) structureError('length too large');
      if (length === 0) structureError('superfluous leading zeros in length');
    }
    return length < 0x80 ? structureError('non-minimal length') : length;
  }
}

export const inside = ({ content }: Element): DerReader => new DerReader(content);

export function oidOf(element: Element): string {
  const reader = inside(element);
  if (reader.done) syntaxError('zero length OBJECT IDENTIFIER');
  const first = reader.base128();
  const root = Math.min(Math.floor(first / 40), 2);
  const arcs = [root, first - root * 40];
  while (!reader.done) arcs.push(reader.base128());
  return arcs.join('.');
}

export function booleanOf({ content }: Element): boolean {
  if (content.length !== 1 || (content[0] !== 0 && content[0] !== 0xff)) syntaxError('invalid boolean');
  return content[0] !== 0;
}

/** The two's complement bytes of an integer of any size. */
export function integerBytesOf({ content }: Element): Buffer {
  if (content.length === 0) structureError('empty integer');
  if (content.length > 1 && [0, -1].includes(content.readInt16BE() >> 7))
    structureError('integer not minimally-encoded');
  return content;
}

export function integerOf(element: Element): number {
  const bytes = integerBytesOf(element);
  if (bytes.length > 8) structureError('integer too large');
  return bytes.subarray(1).reduce((sum, byte) => sum * 256 + byte, bytes.readInt8());
}

/** The bits, aligned to the right. */
export function bitsOf({ content }: Element): Buffer {
  const padding = content[0] ?? syntaxError('zero length BIT STRING');
  const bytes = content.subarray(1);
  if (padding > 7 || ((bytes.at(-1) ?? 1) & ((1 << padding) - 1)) !== 0)
    syntaxError('invalid padding bits in BIT STRING');
  return padding === 0 ? bytes : Buffer.from(bytes.map((byte, i) => (((bytes[i - 1] ?? 0) << 8) | byte) >> padding));
}

/** A UTCTime or GeneralizedTime, in milliseconds since 1970. */
export function timeOf({ tag, content }: Element): number {
  const isShort = tag === TAG.utcTime;
  const text = content.toString('latin1');
  const century = text < '50' ? '20' : '19';
  const [, year, month, day, hour, minute, second = isShort ? '00' : '', zone] =
    /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)?(Z|[+-](?!0000)\d{4})$/.exec(isShort ? century + text : text) ?? [];
  const local = `${year}-${month}-${day}T${hour}:${minute}:${second}.000`;
  const time = Date.parse(`${local}${zone}`);
  if (Number.isNaN(time) || new Date(`${local}Z`).toJSON() !== `${local}Z`)
    fail(`x509: malformed ${isShort ? 'UTCTime' : 'GeneralizedTime'}`);
  return time;
}

export function encode(tag: number, parts: readonly Uint8Array[]): Buffer<ArrayBuffer> {
  const content = Buffer.concat(parts);
  const digits: number[] = [];
  for (let rest = content.length; rest > 0; rest >>= 8) digits.unshift(rest & 0xff);
  const length = content.length < 0x80 ? [content.length] : [0x80 | digits.length, ...digits];
  return Buffer.concat([Buffer.from([tag, ...length]), content]);
}
