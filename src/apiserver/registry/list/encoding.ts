/** Encodes the records of a list in the negotiated form, whole or in parts. */

import { convert } from '../../../machinery/api/conversion.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { RawManagedFields } from '../../../machinery/codec/json/raw-managed-fields.ts';
import { encodeListFrame, encodeListItems, type ListFrame } from '../../../machinery/codec/protobuf/list.ts';
import { type RecordEncoder, recordEncoder } from '../../../machinery/codec/protobuf/stored.ts';
import { itemsJson, type ListMetadata, listJson, objectText, parseStored } from '../../../machinery/codec/stored.ts';
import { isMetadataAsStored } from '../../../machinery/printers/partial.ts';
import type { StoredRecord } from '../../../protocol/storage/keyspace.ts';
import { concatBytes } from '../../../util/bytes.ts';
import { encoder, encodeText } from '../../request/encode.ts';
import type { Negotiated } from '../../request/negotiate.ts';
import { canSplice, type Presenter, toObject } from '../present.ts';

/** For a list with items, head, items and tail concatenate to what {@link whole} gives. */
export interface ListEncoding {
  whole(records: readonly StoredRecord[], metadata: ListMetadata): Uint8Array;
  frame(metadata: ListMetadata, itemBytes: number): ListFrame;
  /** One or more items. `first`: no separator precedes them. */
  items(records: readonly StoredRecord[], first: boolean): Uint8Array;
  /** Present if the frame needs `itemBytes`: an item's length from its tag, or undefined if only encoding it tells. */
  storedLength?(record: StoredRecord): number | undefined;
}

export function listEncoding(resource: Resource, form: Negotiated, presenter: Presenter): ListEncoding {
  const isProtobuf = form.mediaType === 'application/vnd.kubernetes.protobuf';
  return (isProtobuf ? protobufEncoding : textEncoding)(resource, form, presenter);
}

const objectsOf = (resource: Resource, records: readonly StoredRecord[]) =>
  records.map((record) => toObject(resource, record));

/** The text around the items in a document whose only member is `items`, and between two items. */
const SYNTAX = {
  json: { before: '{"items":[', after: ']}\n', separator: ',' },
  pretty: { before: '{\n  "items": [', after: '\n  ]\n}', separator: ',' },
  yaml: { before: 'items:\n', after: '', separator: '' },
} as const;

function textEncoding(resource: Resource, form: Negotiated, presenter: Presenter): ListEncoding {
  const syntax = SYNTAX[form.mediaType === 'application/yaml' ? 'yaml' : form.pretty ? 'pretty' : 'json'];
  const member = form.as?.kind === 'Table' ? 'rows' : 'items';
  const isCustom = resource.custom !== undefined;
  const splices = (records: readonly StoredRecord[]) =>
    syntax === SYNTAX.json && form.as === undefined && records.every((record) => canSplice(resource, record));
  const textOf = (items: JsonValue | undefined) => {
    const text = encodeText({ items } as JsonObject, form);
    return text.slice(syntax.before.length, text.length - syntax.after.length);
  };
  const print = (objects: KubeObject[]) => textOf(presenter.listTree(objects, {})[0][member]);
  const itemsText = (records: readonly StoredRecord[]) => {
    if (syntax !== SYNTAX.json || isCustom) return print(objectsOf(resource, records));
    const raw = new RawManagedFields();
    return raw.restore(
      print(records.map((record) => convert(parseStored(record, raw.cut(objectText(record))), resource))),
    );
  };
  return {
    whole: (records, metadata) =>
      splices(records)
        ? listJson(records, resource.listKind, resource.groupVersion, metadata, isCustom)
        : presenter.list(objectsOf(resource, records), metadata),
    frame(metadata) {
      // Random, because column definitions hold users' text.
      const placeholder = [crypto.randomUUID()];
      const [empty] = presenter.listTree([], metadata);
      const [head, tail] = encodeText({ ...empty, [member]: placeholder }, form).split(textOf(placeholder));
      return { head: encoder.encode(head), tail: encoder.encode(tail) };
    },
    items(records, first) {
      if (splices(records)) return itemsJson(records, isCustom, first);
      return encoder.encode((first ? '' : syntax.separator) + itemsText(records));
    },
  };
}

function protobufEncoding(resource: Resource, form: Negotiated, presenter: Presenter): ListEncoding {
  const direct = directEncoder(resource, form);
  const encoding: ListEncoding = {
    whole(records, metadata) {
      const items = encoding.items(records, true);
      const { head, tail } = encoding.frame(metadata, items.length);
      return concatBytes([head, items, tail]);
    },
    frame: (metadata, itemBytes) => encodeListFrame(...presenter.listTree([], metadata), itemBytes),
    items(records) {
      if (direct && records.every((record) => canSplice(resource, record))) return direct.items(records);
      const [list, groupVersion, kind] = presenter.listTree(objectsOf(resource, records), {});
      return encodeListItems((list.items ?? []) as JsonValue[], groupVersion, kind);
    },
    storedLength: (record) => (canSplice(resource, record) ? direct?.itemLength(record) : undefined),
  };
  return encoding;
}

/** Undefined if the items need a decoded object. */
function directEncoder(resource: Resource, { as }: Negotiated): RecordEncoder | undefined {
  if (resource.custom !== undefined) return undefined;
  if (as === undefined) return recordEncoder(resource.groupVersion, resource.kind);
  const isDirect = as.version === 'v1' && isMetadataAsStored(resource.kind);
  return isDirect ? recordEncoder('meta.k8s.io/v1', 'PartialObjectMetadata') : undefined;
}
