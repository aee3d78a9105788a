import { escapeHtml } from '../../util/go-json-escapes.ts';
import { isNumeric, numberText, toInt64 } from '../../util/go-numbers.ts';
import { ownValue } from '../../util/own.ts';
import { isObject, type JsonValue, type KubeObject } from '../api/object.ts';
import type { CustomResource } from '../api/resource.ts';
import { compilePath, type Path, PathError } from '../codec/json/jsonpath.ts';
import { treeSize } from '../meta/tree-size.ts';
import { ageColumn, type Column, nameColumn } from './columns.ts';
import { nameOf, since } from './format.ts';
import type { Printer } from './printer.ts';

type PrinterColumn = CustomResource['printerColumns'][number];

/** Columns and printer of one version of a custom resource. */
export interface CustomTable {
  columns: Column[];
  print: Printer;
}

const MAX_COLUMNS = 256;
/** A row may visit this many values, plus {@link PASSES} times its object. Further cells are empty. */
const BASE_VISITS = 2048;
const PASSES = 16;
const CHARACTERS_PER_VISIT = 4;

class RowSpent extends Error {}

/** Keeps the cost of a row in proportion to its object, whatever the paths. */
class Row {
  readonly object: KubeObject;
  #left = BASE_VISITS;
  #isMeasured = false;

  constructor(object: KubeObject) {
    this.object = object;
  }

  get isSpent(): boolean {
    if (this.#left < 0 && !this.#isMeasured) {
      const { values, bytes } = treeSize(this.object);
      this.#left += PASSES * values + bytes;
      this.#isMeasured = true;
    }
    return this.#left < 0;
  }

  readonly visit = (count: number): void => {
    this.#left -= count;
    if (this.isSpent) throw new RowSpent();
  };

  counted(text: string): string {
    this.#left -= text.length / CHARACTERS_PER_VISIT;
    return text;
  }
}

const defaultColumns: PrinterColumn[] = [
  { name: 'Age', type: 'date', jsonPath: '.metadata.creationTimestamp', description: ageColumn.description },
];

/**
 * Columns of `additionalPrinterColumns`; Name and Age when there are none. A column whose path cannot be parsed ends
 * the table, as upstream.
 */
export function customTable(printerColumns: readonly PrinterColumn[]): CustomTable {
  const columns: Column[] = [nameColumn];
  const cells: ((row: Row, now: number) => JsonValue)[] = [];
  for (const column of printerColumns.length === 0 ? defaultColumns : printerColumns.slice(0, MAX_COLUMNS)) {
    const path = parsed(column.jsonPath);
    if (path === undefined) break;
    columns.push({
      name: column.name,
      type: column.type,
      format: column.format ?? '',
      description: column.description || `Custom resource definition column (in JSONPath format): ${column.jsonPath}`,
      priority: column.priority ?? 0,
    });
    cells.push((row, now) => cell(column.type, path, row, now));
  }
  const print: Printer = (object, now) => {
    const row = new Row(object);
    return [nameOf(object), ...cells.map((cellOf) => cellOf(row, now))];
  };
  return { columns, print };
}

/** The table of a custom resource's Scale, by which of the two replica paths it has. */
export function customScaleTable(scale: NonNullable<CustomResource['scale']>): CustomTable {
  return customTable([
    ...(scale.specReplicasPath
      ? [{ name: 'Desired', type: 'integer', jsonPath: '.spec.replicas', description: 'Number of desired replicas' }]
      : []),
    ...(scale.statusReplicasPath
      ? [{ name: 'Available', type: 'integer', jsonPath: '.status.replicas', description: 'Number of actual replicas' }]
      : []),
    ...defaultColumns,
  ]);
}

function parsed(jsonPath: string): Path | undefined {
  try {
    return compilePath(jsonPath);
  } catch (error) {
    if (error instanceof PathError) return undefined;
    throw error;
  }
}

/** The first value that the path reaches, if it is of the column's type; null otherwise. */
function cell(type: string, path: Path, row: Row, now: number): JsonValue {
  if (row.isSpent) return null;
  let value: JsonValue | undefined;
  try {
    value = path(row.object, row.visit)[0];
  } catch (error) {
    if (error instanceof PathError || error instanceof RowSpent) return null;
    throw error;
  }
  if (value === undefined) return null;
  if (type === 'string') return row.counted(asText(value));
  if (typeof value === 'string') row.counted(value);
  return value === null ? null : (ownValue(conversions, type)?.(value, now) ?? null);
}

const conversions: Readonly<Record<string, (value: JsonValue, now: number) => JsonValue>> = {
  integer: (v) => (isNumeric(v) ? toInt64(v) : null),
  number: (v) => (isNumeric(v) ? Number(v) : null),
  boolean: (v) => (typeof v === 'boolean' ? v : null),
  date: (v, now) => (typeof v !== 'string' ? null : Number.isNaN(Date.parse(v)) ? '<invalid>' : since(v, now)),
};

/** A value as text: lists and maps as JSON with sorted keys, numbers as Go prints them. */
function asText(value: JsonValue): string {
  if (value === null) return '<no value>';
  if (typeof value === 'string') return value;
  return isNumeric(value) ? numberText(value) : goJSON(value);
}

function goJSON(value: JsonValue | undefined): string {
  if (Array.isArray(value)) return `[${value.map(goJSON).join(',')}]`;
  if (isObject(value)) {
    const entries = Object.entries(value).filter(([, v]) => v !== undefined);
    entries.sort(([a], [b]) => (a < b ? -1 : 1));
    return `{${entries.map(([k, v]) => `${goJSON(k)}:${goJSON(v)}`).join(',')}}`;
  }
  if (typeof value !== 'string') return String(value);
  return escapeHtml(JSON.stringify(value));
}
