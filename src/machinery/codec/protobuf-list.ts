/** A protobuf list in parts, whose concatenation equals what `encodeProtobuf` gives. */
import type { JsonObject, JsonValue } from '../api/object.ts';
import { messageOf, writeField, writeMessage } from './protobuf.ts';
import { writeEnvelope } from './protobuf-envelope.ts';
import { Writer } from './wire.ts';

/** The number of `items`, the last field of every list. */
export const LIST_ITEMS = 2;

/** The bytes before and after the items of a list. */
export interface ListFrame {
  head: Uint8Array;
  tail: Uint8Array;
}

/** `empty`: the list without its items. */
export function encodeListFrame(empty: JsonObject, groupVersion: string, kind: string, itemBytes: number): ListFrame {
  const writer = new Writer();
  let tailBytes = 0;
  const content = () => {
    tailBytes = writer.mark();
    writeMessage(writer, messageOf(groupVersion, kind), empty);
  };
  writeEnvelope(writer, groupVersion, kind, content, itemBytes);
  return { head: writer.view().slice(0, -tailBytes), tail: writer.view().slice(-tailBytes) };
}

export function encodeListItems(items: JsonValue[], groupVersion: string, listKind: string): Uint8Array {
  const writer = new Writer();
  writeField(writer, messageOf(groupVersion, listKind).wire.at(-1)!, items);
  return writer.finish();
}
