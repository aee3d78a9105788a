import { isObject, type JsonValue } from '../../api/object.ts';
import { jsonText } from '../../codec/json.ts';

const encoder = new TextEncoder();

function* piecesOf(value: JsonValue, levels: number): Generator<string> {
  if (levels === 0 || !isObject(value)) {
    yield jsonText(value);
    return;
  }
  let separator = '';
  yield '{';
  for (const [key, member] of Object.entries(value)) {
    if (member === undefined) continue;
    yield `${separator}${JSON.stringify(key)}:`;
    yield* piecesOf(member, levels - 1);
    separator = ',';
  }
  yield '}';
}

const CHUNK = 64 << 10;

/**
 * Encodes JSON without holding its whole text, which takes twice the bytes as soon as one description is not Latin-1.
 * Values below `levels` of objects are one piece each.
 */
export function encodeInPieces(document: JsonValue, levels: number): Uint8Array {
  const chunks: Uint8Array[] = [];
  let text = '';
  for (const piece of piecesOf(document, levels)) {
    text += piece;
    if (text.length < CHUNK) continue;
    chunks.push(encoder.encode(text));
    text = '';
  }
  chunks.push(encoder.encode(text));
  const out = new Uint8Array(chunks.reduce((sum, chunk) => sum + chunk.length, 0));
  let offset = 0;
  for (const chunk of chunks) {
    out.set(chunk, offset);
    offset += chunk.length;
  }
  return out;
}
