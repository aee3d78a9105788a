import { fromBase64, toBase64 } from '../../../util/base64.ts';
import { throughJson } from '../../../util/go-numbers.ts';
import { type JsonObject, type JsonValue, type KubeObject, sortedMap } from '../../api/object.ts';
import { canonicalResource, QuantityError } from '../../api/quantity.ts';
import type { Release } from '../../api/releases.ts';
import { RAW_EXTENSION } from '../custom.ts';
import { JsonSyntaxError, parseJson, parseRawJson, REQUEST_LIMITS, stringifyJson } from '../json/json.ts';
import { JsonLimitError } from '../json/parser.ts';
import { treeSize } from '../limits.ts';
import type { Field, Message } from '../plan.ts';
import { assemble, message, messageName, zeroElement } from '../plan.ts';
import { MAGIC, writeEnvelope, writeWatchFrame } from './envelope.ts';
import { type CustomWire, fieldsOf, intOrStringWire, quantityWire, timeWire } from './scalars.ts';
import { BYTES, GROUP_END, Reader, WireError, Writer } from './wire.ts';

/** What an object is, as an envelope names it. */
export interface TypeName {
  groupVersion: string;
  kind: string;
  /** Left out: the fields of every release are known. */
  release?: Release | undefined;
}

/** A protobuf body taken out of its envelope. `object` is the tree that `decodeTyped` would give for the same object. */
export interface ProtobufObject extends TypeName {
  object: KubeObject;
}

/** Bytes that are no protobuf object of a known kind; the message may be shown in a 400. */
export class ProtobufError extends Error {
  /** What the envelope says that its message is, if that is where the error is. */
  readonly of: TypeName | undefined;

  constructor(why: string, of?: TypeName) {
    super(why);
    this.of = of;
  }
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Whether a kind has a protobuf form (Table and custom resources have none). */
export function hasProtobuf(groupVersion: string, kind: string): boolean {
  return messageName(groupVersion, kind) !== undefined;
}

/**
 * `k8s\0` and a runtime.Unknown around the message of the object. `said`: the version that the envelope names, which is
 * empty for the discovery of the core group. Throws {@link ProtobufError} for kinds without a message.
 */
export function encodeProtobuf(
  object: KubeObject,
  groupVersion: string,
  kind: string,
  said = groupVersion,
): Uint8Array {
  const writer = new Writer();
  writeEnvelope(writer, said, kind, () => writeMessage(writer, messageOf(groupVersion, kind), object));
  return writer.finish();
}

/** Throws {@link ProtobufError} for kinds without a message. */
export function messageOf(groupVersion: string, kind: string): Message {
  const name = messageName(groupVersion, kind);
  if (name === undefined) throw new ProtobufError(`no protobuf form of ${groupVersion} ${kind}`);
  return message(name);
}

/**
 * Opens the envelope and decodes the message; what the envelope leaves out of its type is as in `expected`. Throws
 * {@link ProtobufError}. `outer`: the message that encloses an embedded envelope.
 */
export function decodeProtobuf(
  bytes: Uint8Array,
  expected: TypeName = { groupVersion: '', kind: '' },
  outer?: Reader,
): ProtobufObject {
  if (bytes.length === 0) throw new ProtobufError('empty data');
  if (MAGIC.some((b, i) => bytes[i] !== b)) {
    throw new ProtobufError(
      `provided data does not appear to be a protobuf message, expected prefix [${[...MAGIC].join(' ')}]`,
    );
  }
  if (bytes.length === MAGIC.length) throw new ProtobufError('empty body');
  const envelope = rejecting(undefined, () =>
    open(new Reader(bytes, MAGIC.length, bytes.length, outer && outer.depth + 1, outer?.values)),
  );
  const { groupVersion, kind } = typeWithin(envelope, expected);
  const name = messageName(groupVersion, kind, expected.release);
  if (name === undefined) {
    const why = `no kind ${JSON.stringify(kind)} is registered for version ${JSON.stringify(groupVersion)} in scheme "pkg/runtime/scheme.go:111"`;
    throw new ProtobufError(why, { groupVersion, kind });
  }
  const plan = message(name, expected.release);
  const read = () => assemble(plan, readMessage(envelope.raw, plan), envelope.raw.values);
  const object = rejecting({ groupVersion, kind }, read) as KubeObject;
  return { groupVersion, kind, object: { kind, apiVersion: groupVersion, ...object } };
}

function typeWithin({ groupVersion, kind }: TypeName, expected: TypeName): TypeName {
  const slash = groupVersion.indexOf('/');
  const named = slash < groupVersion.length - 1 && slash === groupVersion.lastIndexOf('/');
  return { groupVersion: named ? groupVersion : expected.groupVersion, kind: kind || expected.kind };
}

function rejecting<T>(of: TypeName | undefined, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof WireError || error instanceof QuantityError || error instanceof JsonSyntaxError) {
      throw new ProtobufError(error.message, of);
    }
    throw error;
  }
}

/**
 * One frame of a protobuf watch: four bytes of length (big-endian), then a bare metav1.WatchEvent around an enveloped
 * object.
 */
export function encodeWatchFrame(type: string, object: Uint8Array): Uint8Array {
  const writer = new Writer();
  writeWatchFrame(writer, type, () => writer.prefix(object));
  return writer.finish();
}

function open(envelope: Reader): TypeName & { raw: Reader } {
  let groupVersion = '';
  let kind = '';
  let raw = new Reader(MAGIC, 0, 0);
  while (!envelope.done) {
    const tag = envelope.varint();
    if (tag === 0x0a) {
      const typeMeta = envelope.message();
      while (!typeMeta.done) {
        const inner = typeMeta.varint();
        if (inner === 0x0a) groupVersion = typeMeta.string();
        else if (inner === 0x12) kind = typeMeta.string();
        else typeMeta.skip(inner % 8);
      }
    } else if (tag === 0x12) raw = envelope.message();
    else envelope.skip(tag % 8);
  }
  return { groupVersion, kind, raw };
}

// Writing. Fields and elements go last to first.

export function writeMessage(writer: Writer, plan: Message, value: JsonObject): void {
  for (let i = plan.wire.length - 1; i >= 0; i--) {
    const f = plan.wire[i] as Field;
    if (f.inline) {
      const mark = writer.mark();
      writeMessage(writer, message(f.type), value);
      writer.message(f.number, mark);
    } else writeField(writer, f, value[f.name] ?? undefined);
  }
}

export function writeField(writer: Writer, f: Field, value: JsonValue | undefined): void {
  if (f.label === 'list') {
    if (Array.isArray(value)) for (let i = value.length - 1; i >= 0; i--) writeElement(writer, f, f.number, value[i]);
  } else if (f.label === 'map') {
    if (value !== undefined) writeMap(writer, f, value as JsonObject);
  } else if (value !== undefined || !(f.pointer || f.scalar === 'bytes')) writeElement(writer, f, f.number, value);
}

/** Go writes maps in the order of their keys. */
function writeMap(writer: Writer, f: Field, map: JsonObject): void {
  for (const key of Object.keys(map).sort().reverse()) {
    const mark = writer.mark();
    writeElement(writer, f, 2, map[key]);
    writer.string(1, key);
    writer.message(f.number, mark);
  }
}

/** One value; undefined stands for Go's zero. */
export function writeElement(writer: Writer, f: Field, number: number, value: JsonValue | undefined): void {
  switch (f.scalar) {
    case 'string':
      writer.string(number, typeof value === 'string' ? value : '');
      return;
    case 'bool':
      writer.bool(number, value === true);
      return;
    case 'int32':
    case 'int64':
      writer.integer(number, typeof value === 'bigint' ? value : Number(value ?? 0));
      return;
    case 'double':
      writer.double(number, Number(value ?? 0));
      return;
    case 'bytes':
      if (typeof value === 'string') writer.bytes(number, fromBase64(value));
      return;
    default: {
      const mark = writer.mark();
      writeContent(writer, message(f.type), value);
      writer.message(number, mark);
    }
  }
}

export const hasCustomWire = (name: string): boolean => customs.has(name);

function writeContent(writer: Writer, plan: Message, value: JsonValue | undefined): void {
  const custom = customs.get(plan.name);
  if (custom !== undefined) custom.write(writer, value ?? null, plan);
  else if (plan.wraps) writeField(writer, plan.wire[0] as Field, value ?? undefined);
  else writeMessage(writer, plan, (value ?? {}) as JsonObject);
}

// Reading.

/** The values of a message by their position in `plan.fields`. */
function readMessage(reader: Reader, plan: Message): (JsonValue | undefined)[] {
  const values: (JsonValue | undefined)[] = new Array(plan.fields.length);
  const maps = new Map<number, [string, JsonValue][]>();
  while (!reader.done) {
    const tag = reader.varint();
    const number = Math.floor(tag / 8);
    if (tag % 8 === GROUP_END) throw new WireError(`proto: ${plan.goName}: wiretype end group for non-group`);
    if (number === 0) throw new WireError(`proto: ${plan.goName}: illegal tag 0 (wire type ${tag})`);
    const index = wireIndex(plan, number);
    if (index < 0) {
      reader.skip(tag % 8);
      continue;
    }
    const f = plan.wire[index] as Field;
    const position = plan.wirePositions[index] as number;
    expectType(f, tag % 8);
    if (f.inline) readInline(reader, f, position, values);
    else if (f.label === 'list') {
      const items = values[position] ?? [];
      values[position] = items;
      (items as JsonValue[]).push(readElement(reader, f));
    } else if (f.label === 'map') {
      const entries = maps.get(position) ?? [];
      maps.set(position, entries);
      entries.push(readEntry(reader, f));
    } else {
      values[position] = present(f, readElement(reader, f));
      if (f.scalar !== undefined && values[position] !== undefined) reader.values.spend();
    }
  }
  for (const [position, entries] of maps) values[position] = sortedMap(entries);
  return values;
}

function readInline(reader: Reader, f: Field, position: number, values: (JsonValue | undefined)[]): void {
  reader.values.spend();
  const inner = readMessage(reader.message(), message(f.type, f.release));
  for (let i = 0; i < inner.length; i++) if (inner[i] !== undefined) values[position + i] = inner[i];
}

/** Fields come in order, and numbers have few gaps: a short scan beats a map. */
function wireIndex(plan: Message, number: number): number {
  const { wire } = plan;
  for (let i = Math.min(number, wire.length) - 1; i >= 0; i--) if (wire[i]?.number === number) return i;
  return -1;
}

function expectType(f: Field, wireType: number): void {
  const wanted = f.label !== 'one' || f.scalar === undefined ? undefined : WIRE_TYPES[f.scalar];
  const right = wanted ?? (f.label === 'list' && f.scalar !== undefined ? WIRE_TYPES[f.scalar] : BYTES);
  if (wireType !== right) throw new WireError(`proto: wrong wireType = ${wireType} for field ${goName(f.name)}`);
}
const WIRE_TYPES = { string: BYTES, bytes: BYTES, bool: 0, int32: 0, int64: 0, double: 1 } as const;

/** The name of a field in Go. */
function goName(name: string): string {
  if (name === 'metadata') return 'ObjectMeta';
  const initials = INITIALS.exec(name)?.[0] ?? name.slice(0, 1);
  return initials.toUpperCase() + name.slice(initials.length);
}
const INITIALS =
  /^(?:se(?=Linux)|(?:api|aws|ca|cel|cidr|csi|dns|fc|fs|gce|gid|gmsa|grpc|http|ip|iqn|iscsi|json|nfs|os|pd|pkix|qos|rbd|ssl|tcp|tls|ttl|tty|uid|url|wwid)(?=[A-Z]|s?$))/;

/** What JSON shows of a value: zeroes of what is no pointer are left out, or come back as always written ones. */
function present(f: Field, value: JsonValue): JsonValue | undefined {
  if (value === null) return undefined;
  if (f.pointer || f.scalar === undefined) return value;
  if (value === '') return f.scalar === 'bytes' && f.always ? value : undefined;
  return value === 0 || value === false ? undefined : value;
}

function readEntry(reader: Reader, f: Field): [string, JsonValue] {
  const entry = reader.message();
  let key = '';
  let value: JsonValue | undefined;
  while (!entry.done) {
    const tag = entry.varint();
    if (tag === 0x0a) key = entry.string();
    else if (Math.floor(tag / 8) === 2) value = readElement(entry, f);
    else entry.skip(tag % 8);
  }
  if (f.resources && typeof value === 'string') value = canonicalResource(value);
  if (value === undefined) reader.values.spend();
  return [key, value ?? zeroElement(f, reader.values)];
}

function readElement(reader: Reader, f: Field): JsonValue {
  // Go writes all the scalar fields of a struct, also the empty ones, which JSON leaves out.
  if (f.label !== 'one' || f.scalar === undefined) reader.values.spend();
  switch (f.scalar) {
    case 'string':
      return reader.string();
    case 'bool':
      return reader.varint() !== 0;
    case 'int32':
      return Number(reader.int64()) | 0;
    case 'int64':
      return reader.int64();
    case 'double':
      return throughJson(reader.double());
    case 'bytes':
      return toBase64(reader.bytes());
    default:
      return readContent(reader.message(), message(f.type, f.release));
  }
}

function readContent(reader: Reader, plan: Message): JsonValue {
  const custom = customs.get(plan.name);
  if (custom !== undefined) return custom.read(reader, plan);
  if (!plan.wraps) return assemble(plan, readMessage(reader, plan), reader.values);
  const items: JsonValue[] = [];
  while (!reader.done) {
    reader.varint();
    items.push(readElement(reader, plan.wire[0] as Field));
  }
  return items.length === 0 ? null : items;
}

// Types with a JSON form of their own.

/** Raw JSON bytes; an object sent as protobuf inside one is kept out of JSON, as nothing. */
const rawJsonWire = (parse: (text: string) => JsonValue): CustomWire => ({
  write(writer, value) {
    if (value !== null) writer.bytes(1, encoder.encode(stringifyJson(value)));
  },
  read(reader) {
    let value: JsonValue = null;
    fieldsOf(reader, {
      1: () => {
        const bytes = reader.bytes();
        if (MAGIC.every((b, i) => bytes[i] === b)) value = decodeProtobuf(bytes, undefined, reader).object;
        else if (bytes.length > 0) {
          value = parse(decoder.decode(bytes));
          reader.values.spend(treeSize(value).values);
        }
      },
    });
    return value;
  },
});

const jsonWire = rawJsonWire((text) => parseJson(text).value);

/** Malformed managed fields do not fail a write: they become a set that is no valid one, and the field manager drops it. */
const fieldSetWire: CustomWire = rawJsonWire((text) => {
  try {
    return parseJson(text).value;
  } catch (error) {
    if (!(error instanceof JsonSyntaxError) || error instanceof JsonLimitError) throw error;
    return { malformed: {} };
  }
});

/** `schema` in field 1, the alternative in field 2 (`allows` of the boolean form is field 1, its schema field 2). */
function schemaUnionWire(boolean: boolean): CustomWire {
  const [other, schema] = boolean ? [0, 1] : [1, 0];
  return {
    write(writer, value, plan) {
      const object = typeof value === 'object' && value !== null && !Array.isArray(value) ? value : undefined;
      const parts: [Field, JsonValue | undefined][] = [
        [plan.wire[schema] as Field, object],
        [plan.wire[other] as Field, object === undefined ? (value ?? undefined) : boolean ? true : undefined],
      ];
      parts.sort(([a], [b]) => b.number - a.number);
      for (const [f, part] of parts) writeField(writer, f, part);
    },
    read(reader, plan) {
      let object: JsonValue | undefined;
      let rest: JsonValue = boolean ? false : [];
      const read = (index: number) => () => {
        const f = plan.wire[index] as Field;
        const value = readElement(reader, f);
        if (index === schema) object = value;
        else if (f.label === 'list') (rest as JsonValue[]).push(value);
        else rest = value;
      };
      fieldsOf(reader, { 1: read(0), 2: read(1) });
      return object ?? rest;
    },
  };
}

const META = 'k8s.io.apimachinery.pkg.apis.meta.v1.';
const EXTENSIONS = 'k8s.io.apiextensions_apiserver.pkg.apis.apiextensions.v1.';
const customs: ReadonlyMap<string, CustomWire> = new Map<string, CustomWire>([
  [`${META}Time`, timeWire(false)],
  [`${META}MicroTime`, timeWire(true)],
  [`${META}FieldsV1`, fieldSetWire],
  ['k8s.io.apimachinery.pkg.api.resource.Quantity', quantityWire],
  ['k8s.io.apimachinery.pkg.util.intstr.IntOrString', intOrStringWire],
  [RAW_EXTENSION, rawJsonWire((text) => parseRawJson(text, REQUEST_LIMITS))],
  [`${EXTENSIONS}JSON`, jsonWire],
  [`${EXTENSIONS}JSONSchemaPropsOrBool`, schemaUnionWire(true)],
  [`${EXTENSIONS}JSONSchemaPropsOrArray`, schemaUnionWire(false)],
  [`${EXTENSIONS}JSONSchemaPropsOrStringArray`, schemaUnionWire(false)],
]);
