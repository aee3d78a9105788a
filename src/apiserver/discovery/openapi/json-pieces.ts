import { isObject, type JsonValue } from '../../../machinery/api/object.ts';
import { jsonText } from '../../../machinery/codec/json/json.ts';

const encoder = new TextEncoder();

function* piecesOf(value: JsonValue, levels: number): Generator<string> {
  if (levels === 0 || !isObject(value)) {
    yield jsonText(value);
    return;
  }
  let separator = '';
  yield '{';
  for (const key of Object.keys(value)) {
    const member = value[key];
    if (member === undefined) continue;
    yield `${separator}${JSON.stringify(key)}:`;
    yield* piecesOf(member, levels - 1);
    separator = ',';
  }
  yield '}';
}

/** Encodes JSON without holding its whole text. Values below `levels` of objects are one piece each. */
export function* encodeInPieces(document: JsonValue, levels: number): Generator<Uint8Array> {
  for (const piece of piecesOf(document, levels)) yield encoder.encode(piece);
}
