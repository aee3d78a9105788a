/** A protobuf list in parts, whose concatenation equals what `encodeProtobuf` gives. */
import type { JsonObject, JsonValue } from '../../api/object.ts';
import type { Field, Message } from '../plan.ts';
import { writeEnvelope } from './envelope.ts';
import { messageOf, writeField, writeMessage } from './protobuf.ts';
import { Writer } from './wire.ts';

/** The number of `items` in every list but the PartialObjectMetadataList of v1beta1, where they come first. */
export const LIST_ITEMS = 2;

/** The bytes before and after the items of a list. */
export interface ListFrame {
  head: Uint8Array;
  tail: Uint8Array;
}

const itemsField = ({ wire }: Message): Field => wire.find(({ name }) => name === 'items')!;

/** `empty`: the list without its items. */
export function encodeListFrame(empty: JsonObject, groupVersion: string, kind: string, itemBytes: number): ListFrame {
  const writer = new Writer();
  let tailBytes = 0;
  const content = () => {
    const plan = messageOf(groupVersion, kind);
    const end = writer.mark();
    writeMessage(writer, plan, empty);
    tailBytes = itemsField(plan).number === LIST_ITEMS ? end : writer.mark();
  };
  writeEnvelope(writer, groupVersion, kind, content, itemBytes);
  return { head: writer.view().slice(0, -tailBytes), tail: writer.view().slice(-tailBytes) };
}

export function encodeListItems(items: JsonValue[], groupVersion: string, listKind: string): Uint8Array {
  const writer = new Writer();
  writeField(writer, itemsField(messageOf(groupVersion, listKind)), items);
  return writer.finish();
}
