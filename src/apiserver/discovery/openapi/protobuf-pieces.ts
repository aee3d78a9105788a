import { isObject, type JsonObject } from '../../../machinery/api/object.ts';
import { Reader, Writer } from '../../../machinery/codec/protobuf/wire.ts';

/** The large maps of a document and what holds them, by depth. */
const SPLIT: readonly (readonly string[])[] = [['paths', 'definitions', 'components'], ['schemas']];
/** A length precedes its message, so members are encoded twice, except for this many bytes of them. */
const KEPT_BYTES = 4 << 20;

interface Part {
  size: number;
  pieces(): Iterable<Uint8Array>;
}

/** The content of the only field of a message, `depth` times. */
export function unwrap(bytes: Uint8Array, depth: number): Uint8Array {
  if (depth === 0) return bytes;
  const reader = new Reader(bytes);
  reader.varint();
  return unwrap(reader.bytes(), depth - 1);
}

/** Gives the bytes of `encode(document)`, a path or definition at a time. */
export function protobufPieces(
  document: JsonObject,
  encode: (document: JsonObject) => Uint8Array,
): Iterable<Uint8Array> {
  let room = KEPT_BYTES;
  const encodeAt = (path: readonly string[], members: JsonObject): Uint8Array =>
    unwrap(encode(path.reduceRight<JsonObject>((inner, key) => ({ [key]: inner }), members)), path.length);

  function leaf(make: () => Uint8Array): Part {
    const bytes = make();
    room -= bytes.length;
    return room < 0 ? remade(bytes.length, make) : kept(bytes);
  }

  function messageOf(object: JsonObject, path: readonly string[]): Part {
    return joined(
      Object.keys(object).map((key) => {
        const value = SPLIT[path.length]?.includes(key) ? object[key] : undefined;
        if (!isObject(value)) return leaf(() => encodeAt(path, { [key]: object[key] }));
        const content = messageOf(value, [...path, key]);
        const header = new Writer();
        header.message(encodeAt(path, { [key]: {} })[0]! >> 3, -content.size);
        return joined([kept(header.finish()), content]);
      }),
    );
  }
  return messageOf(document, []).pieces();
}

const kept = (bytes: Uint8Array): Part => ({ size: bytes.length, pieces: () => [bytes] });
const remade = (size: number, make: () => Uint8Array): Part => ({ size, pieces: () => [make()] });

function joined(parts: readonly Part[]): Part {
  return {
    size: parts.reduce((sum, { size }) => sum + size, 0),
    *pieces(): Generator<Uint8Array> {
      for (const part of parts) yield* part.pieces();
    },
  };
}
