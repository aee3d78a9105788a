/** The table of wire messages, as one release has it or as storage needs it. */
import fieldOrder from '#tables/fieldorder';
import fieldOrderChanges from '#tables/fieldorder.changes';
import goTypes from '#tables/gotypes';
import goTypesChanges from '#tables/gotypes.changes';
import protobuf from '#tables/protobuf';
import protobufChanges from '#tables/protobuf.changes';
import { ownValue } from '../../../util/own.ts';
import { RELEASES, type Release } from '../../api/releases.ts';
import { releaseTable } from '../../api/table-changes.ts';

export interface RawField {
  name: string;
  number: number;
  type: string;
  label?: 'repeated' | 'map';
  json?: string;
  inline?: boolean;
  pointer?: boolean;
  always?: boolean;
}

export interface RawMessage {
  fields: readonly RawField[];
  customJSON?: boolean;
  wraps?: string;
}

export interface WireMessage extends RawMessage {
  /** Field numbers in the order of the Go struct, where that is not ascending. */
  order: readonly number[] | undefined;
  /** Go's names of fields' types by JSON name, where the type is no struct and has a name. */
  goTypes: Readonly<Record<string, string>>;
}

const tableOf = releaseTable<{ messages: Record<string, RawMessage> }>(protobuf, protobufChanges);
const ordersOf = releaseTable<Record<string, number[]>>(fieldOrder, fieldOrderChanges);
const goTypesOf = releaseTable<Record<string, Record<string, string>>>(goTypes, goTypesChanges);

/** Without a release: whether any has the message. */
export const hasWireMessage = (name: string, release?: Release): boolean =>
  release === undefined
    ? RELEASES.some((one) => hasWireMessage(name, one))
    : Object.hasOwn(tableOf(release).messages, name);

/**
 * Without a release, the message has the fields of all releases, so that it can encode whatever any cluster stored.
 * Upstream never reuses a field number. A field that some release lacks is written only where an object has it.
 */
export function wireMessage(name: string, release?: Release): WireMessage | undefined {
  if (release === undefined) return union(RELEASES.flatMap((one) => wireMessage(name, one) ?? []));
  const raw = ownValue(tableOf(release).messages, name);
  return raw && { ...raw, order: ownValue(ordersOf(release), name), goTypes: ownValue(goTypesOf(release), name) ?? {} };
}

function union(versions: readonly WireMessage[]): WireMessage | undefined {
  const newest = versions.at(-1);
  if (newest === undefined || versions.every(({ fields }) => fields === newest.fields)) return newest;
  const byNumber = Map.groupBy(
    versions.flatMap(({ fields }) => fields),
    ({ number }) => number,
  );
  const fields = [...byNumber.values()]
    .map((found) => (found.length === versions.length ? found.at(-1)! : optional(found.at(-1)!)))
    .sort((a, b) => a.number - b.number);
  return {
    ...newest,
    fields,
    order: newest.order && [...new Set([...newest.order, ...byNumber.keys()])],
    goTypes: Object.assign({}, ...versions.map((version) => version.goTypes)),
  };
}

const optional = (field: RawField): RawField => ({ ...field, always: false, pointer: field.label === undefined });
