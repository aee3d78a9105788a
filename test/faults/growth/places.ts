/** Finds the places in an object that can grow, from its schema and from samples. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Schema } from '../../../src/machinery/api/schema.ts';
import { isJson, type Json } from './corpus.ts';
import {
  asJson,
  depthFillers,
  distinctItem,
  type Filler,
  freeFillers,
  inBase64,
  integerFiller,
  listFillers,
  mapFillers,
  shapeOf,
  startOf,
  textFillers,
} from './fillers.ts';

export const table = <T>(name: string): T =>
  JSON.parse(readFileSync(join(import.meta.dirname, `../../../src/machinery/api/tables/${name}.json`), 'utf8'));

export const { definitions } = table<{ definitions: Record<string, Schema> }>('types');

const MAX_SHAPES = 12;
const MARK = '@grown@';
/** Values of the types that the tables describe only as strings or leave open. */
const TYPE_SAMPLES: Record<string, unknown[]> = {
  Quantity: ['100m', '1.5Gi', '1e3'],
  IntOrString: ['10%'],
  Time: ['2026-01-01T00:00:00Z'],
  MicroTime: ['2026-01-01T00:00:00.000000Z'],
};

/** Keys of objects, and 0 for the item of a list. */
export type Path = readonly (string | 0)[];

export interface Place {
  path: Path;
  shape: 'string' | 'number' | 'list' | 'map' | 'depth' | 'lists';
  fillers: Filler[];
  /** How patches merge the list, if they do. */
  merged?: string;
  /** The object with `MARK` at the path. */
  document: Json;
}

/** A schema with its `$ref` resolved. `key` names the type, or the field that declares it. */
interface Node {
  key: string;
  schema: Schema;
}

function nodeOf(schema: Schema, key: string): Node {
  // The tables leave a schema's `items` and `additionalProperties` open.
  const name = schema.$ref?.replace(/(JSONSchemaProps)Or\w+$/, '$1');
  if (name === undefined) return { key, schema };
  return { key: definitions[name]?.properties ? name : key, schema: { ...definitions[name], $ref: name } };
}

function child({ key, schema }: Node, step: string | 0): Node | undefined {
  if (step === 0) return schema.items && nodeOf(schema.items, `${key}[]`);
  if (schema.properties && Object.hasOwn(schema.properties, step))
    return nodeOf(schema.properties[step]!, `${key}.${step}`);
  // Keys such as those of annotations select a parser for their value.
  const suffix = step.includes('/') ? step.split('/')[0] + shapeOf(step).slice(-3) + step.length : '';
  return isJson(schema.additionalProperties) ? nodeOf(schema.additionalProperties, `${key}{${suffix}}`) : undefined;
}

const membersOf = (value: unknown): [string | 0, unknown][] =>
  Array.isArray(value) ? value.map((item) => [0, item]) : isJson(value) ? Object.entries(value) : [];

const typeName = ({ $ref = '' }: Schema): string => $ref.slice($ref.lastIndexOf('.') + 1);
const sizes = new Map<unknown, number>();

/** Cached, because the samples are sorted by it many times. */
function sizeOf(value: unknown): number {
  if (!sizes.has(value)) sizes.set(value, JSON.stringify(value).length);
  return sizes.get(value)!;
}

/** The schema that a document without one suggests. */
export function schemaOf(value: unknown): Schema {
  if (Array.isArray(value)) return { type: 'array', items: schemaOf(value[0] ?? '') };
  if (!isJson(value)) return { type: typeof value === 'number' ? 'integer' : typeof value };
  const entries = Object.entries(value);
  if (entries.every(([key]) => key.includes('/')))
    return { type: 'object', additionalProperties: schemaOf(entries[0]?.[1] ?? '') };
  return { type: 'object', properties: Object.fromEntries(entries.map(([key, member]) => [key, schemaOf(member)])) };
}

/** The value at a path; in a list, that of the first item which has one. */
export function valueAt(value: unknown, [step, ...rest]: Path): unknown {
  if (step === undefined) return value ?? undefined;
  if (step !== 0) return isJson(value) ? valueAt(value[step], rest) : undefined;
  return Array.isArray(value)
    ? value.map((item) => valueAt(item, rest)).find((found) => found !== undefined)
    : undefined;
}

/** JSON text of a place's document with the grown value in it. */
export function fill(document: unknown, json: string): string {
  return JSON.stringify(document).split(`"${MARK}"`).join(json);
}

/** Knows sample values by type and field, and visits each field of a type once, however many kinds share it. */
export class Places {
  readonly #samples = new Map<string, { accepted: unknown[]; refused: unknown[] }>();
  readonly #visited = new Set<string>();

  learn(name: string, schema: Schema, value: unknown, accepted: boolean): void {
    const visit = (node: Node | undefined, member: unknown): void => {
      if (node === undefined || member === null || (node.schema.properties && !isJson(member))) return;
      const known = this.#samples.get(node.key) ?? { accepted: [], refused: [] };
      this.#samples.set(node.key, known);
      known[accepted ? 'accepted' : 'refused'].push(member);
      for (const [step, inner] of membersOf(member)) visit(child(node, step), inner);
    };
    visit(nodeOf(schema, name), value);
  }

  /** The smallest first. */
  acceptedSamples(schema: Schema): unknown[] {
    return this.#samples.get(nodeOf(schema, '').key)?.accepted.toSorted((a, b) => sizeOf(a) - sizeOf(b)) ?? [];
  }

  /** The places that no earlier call has returned. `seeds` are valid objects, the preferred one first. */
  *of(name: string, schema: Schema, seeds: readonly Json[], visited: Set<string> = this.#visited): Generator<Place> {
    const root = nodeOf(schema, name);
    const queue: [Path, Node, Node[]][] = [[[], root, []]];
    for (const [path, node, above] of queue) {
      const isRecursive = node.schema.properties !== undefined && above.some(({ key }) => key === node.key);
      const place = (shape: Place['shape'], fillers: Filler[], at: Path = path): Place => {
        const merged = node.schema['x-kubernetes-list-type']?.replace('atomic', '');
        return { path, shape, fillers, merged, document: this.#marked(root, seeds, at) };
      };
      if (isRecursive) {
        const start = above.findIndex(({ key }) => key === node.key);
        const [open = '', close = ''] = JSON.stringify(this.#put(node, {}, path.slice(start))).split(`"${MARK}"`);
        yield place('depth', depthFillers(open, JSON.stringify(this.#sample(node)), close), path.slice(0, start));
      }
      if (visited.has(node.key)) continue;
      visited.add(node.key);
      const found = this.#fillers(node, path);
      if (found !== undefined && path.length > 0) yield place(...found);
      for (const step of this.#steps(node)) queue.push([[...path, step], child(node, step)!, [...above, node]]);
    }
  }

  /** The lists and maps that an object has, outer ones first. Its own items are the samples. */
  *within(name: string, schema: Schema, object: Json): Generator<Place> {
    const root = nodeOf(schema, name);
    const queue: [Path, Node, unknown][] = [[[], root, object]];
    for (const [path, node, value] of queue) {
      const members = membersOf(Array.isArray(value) ? value.slice(0, 1) : value);
      if (members[0] === undefined) continue;
      const [[key, first], document] = [members[0], this.#marked(root, [object], path)];
      if (key === 0) {
        // An enumerated value can only be repeated.
        const fillers = listFillers(...this.#item(node, first)).slice(node.schema.items!.enum ? 1 : 0);
        yield { path, shape: 'list', fillers, document };
      } else if (!node.schema.properties) yield { path, shape: 'map', fillers: mapFillers(key, first), document };
      for (const [step, member] of members) queue.push([[...path, step], child(node, step)!, member]);
    }
  }

  #steps(node: Node): (string | 0)[] {
    const { items, properties, additionalProperties } = node.schema;
    if (items) return [0];
    if (properties) return Object.keys(properties);
    if (!isJson(additionalProperties)) return [];
    const keys = this.#values(node).flatMap((value) => Object.keys(isJson(value) ? value : {}));
    return [...new Set([keys[0] ?? 'a', ...keys.filter((key) => /(kubernetes|k8s)\.io\//.test(key))])];
  }

  #values({ key, schema }: Node): unknown[] {
    const { accepted = [], refused = [] } = this.#samples.get(key) ?? {};
    return [...accepted, ...(TYPE_SAMPLES[typeName(schema)] ?? []), ...refused];
  }

  /** The smallest valid value that has `path`, or one made from the schema. */
  #sample(node: Node, path: Path = []): unknown {
    const { schema } = node;
    const isFilled = (value: unknown): boolean => valueAt(value, path) !== undefined && sizeOf(value) > 2;
    const [found] = (this.#samples.get(node.key)?.accepted ?? [])
      .filter(isFilled)
      .sort((a, b) => sizeOf(a) - sizeOf(b));
    if (found !== undefined) return found;
    if (path.length > 0) return this.#sample(node, path.slice(0, -1));
    if (schema.items) return [this.#sample(child(node, 0)!)];
    if (schema.type === 'integer' || schema.type === 'number') return 1;
    if (schema.type === 'boolean') return true;
    if (schema.type === 'string' || schema.oneOf) return schema.enum?.[0] ?? TYPE_SAMPLES[typeName(schema)]?.[0] ?? 'a';
    return Object.fromEntries((schema.required ?? []).map((key) => [key, this.#sample(child(node, key)!)]));
  }

  #marked(root: Node, seeds: readonly Json[], path: Path): Json {
    for (let length = path.length; length > 0; length--) {
      const seed = seeds.find((one) => valueAt(one, path.slice(0, length)) !== undefined);
      if (seed !== undefined) return this.#put(root, seed, path) as Json;
    }
    return this.#put(root, seeds[0], path) as Json;
  }

  #put(node: Node, given: unknown, path: Path): unknown {
    const [step, ...rest] = path;
    if (step === undefined) return MARK;
    const value = given ?? this.#sample(node, path);
    const inner = child(node, step)!;
    if (step !== 0) return { ...(value as Json), [step]: this.#put(inner, (value as Json)[step], rest) };
    const items = Array.isArray(value) && value.length > 0 ? value : [undefined];
    const index = Math.max(
      items.findIndex((item) => valueAt(item, rest) !== undefined),
      0,
    );
    return items.with(index, this.#put(inner, items[index], rest));
  }

  /** A sample item of a list, and the fields that make it distinct. */
  #item(list: Node, given?: unknown): [sample: unknown, keys: string[]] {
    const node = child(list, 0)!;
    const sample = given ?? this.#sample(node);
    const { properties = {} } = node.schema;
    if (!isJson(sample)) return [sample, []];
    const isFree = (key: string): boolean => properties[key] !== undefined && properties[key].enum === undefined;
    const declared = list.schema['x-kubernetes-list-map-keys'] ?? [
      list.schema['x-kubernetes-patch-merge-key'] ?? 'name',
    ];
    const keys = [...new Set([...declared, ...('name' in sample ? ['name'] : [])])].filter(isFree);
    if (keys.length === 0) keys.push(...Object.keys(sample).filter(isFree).slice(-1));
    return [{ ...Object.fromEntries(keys.map((key) => [key, this.#sample(child(node, key)!)])), ...sample }, keys];
  }

  #fillers(node: Node, path: Path): [Place['shape'], Filler[]] | undefined {
    const { schema } = node;
    if (schema.items) return ['list', listFillers(...this.#item(node))];
    if (schema.properties) return this.#siblings(node);
    if (isJson(schema.additionalProperties)) {
      const [key = 'a'] = this.#steps(node) as string[];
      return ['map', mapFillers(key, this.#sample(child(node, key)!))];
    }
    if (schema.type === 'integer' || schema.type === 'number') return ['number', [integerFiller]];
    if (schema.type === 'boolean') return undefined;
    if (schema.type !== 'string' && !schema.oneOf) return ['map', freeFillers()];
    return ['string', this.#stringFillers(node, String(path.at(-1)))];
  }

  /** Grows all lists of an object together, for code that compares one with another. */
  #siblings(node: Node): [Place['shape'], Filler[]] | undefined {
    const isUsed = (key: string): boolean => (this.#samples.get(`${node.key}.${key}`)?.accepted.length ?? 0) > 0;
    const lists = Object.entries(node.schema.properties!).filter(([key, { items }]) => items && isUsed(key));
    if (lists.length < 2) return undefined;
    const sample = this.#sample(node) as Json;
    const items = lists.map(([key]) => [key, distinctItem(...this.#item(child(node, key)!))] as const);
    const together = (name: string, chosen: typeof items): Filler => ({
      name,
      json(n) {
        const grown = chosen.map(([key, item]) => [key, Array.from({ length: n }, (_, i) => JSON.parse(item(i)))]);
        return JSON.stringify({ ...sample, ...Object.fromEntries(grown) });
      },
    });
    const present = items.filter(([key]) => key in sample);
    const some = present.length > 1 && present.length < items.length ? [together('its lists', present)] : [];
    return ['lists', [together('all lists', items), ...some]];
  }

  #stringFillers(node: Node, field: string): Filler[] {
    const texts = this.#values(node).filter((value): value is string => typeof value === 'string' && value !== '');
    const embedded = texts.map(parsedJson).find((value) => value !== undefined);
    const inner = embedded === undefined ? [] : this.#embedded(node.key, embedded);
    if (node.schema.format === 'byte') {
      const decoded = texts.map((text) => Buffer.from(text, 'base64').toString()).sort((a, b) => b.length - a.length);
      inner.push(...textFillers(decoded.slice(0, 1), false).map(inBase64).map(asJson));
    }
    if (node.schema.enum) return textFillers([], false).map(asJson);
    // The first sample, then the one that differs most from a name among those that begin alike.
    const oddness = (text: string): number => new Set(shapeOf(text.slice(0, 40))).size;
    const byStart = new Map(texts.toSorted((a, b) => oddness(a) - oddness(b)).map((text) => [startOf(text), text]));
    const samples = [
      ...texts.slice(0, 1),
      ...[...byStart.values()].sort((a, b) => oddness(b) - oddness(a)).slice(0, MAX_SHAPES),
    ];
    const isParsed = texts.some((text) => /[^a-z-]/i.test(text));
    return [...textFillers(samples, isParsed, /pattern|regex/i.test(field)).map(asJson), ...inner];
  }

  /** Grows the places of a JSON document that a string holds. */
  #embedded(name: string, value: unknown): Filler[] {
    const [schema, seed] = [schemaOf({ text: value }), { text: value }];
    this.learn(`${name}:`, schema, seed, true);
    return [...this.of(`${name}:`, schema, [seed])].flatMap(({ path, fillers, document }) =>
      fillers.map(({ name, json, most }): Filler => {
        return { name: `${pathText(path)} ${name}`, most, json: (n) => JSON.stringify(fill(document.text, json(n))) };
      }),
    );
  }
}

function parsedJson(text: string): unknown {
  try {
    return /^[[{]../.test(text) ? JSON.parse(text) : undefined;
  } catch {
    return undefined;
  }
}

export const pathText = (path: Path): string => path.map((step) => (step === 0 ? '[]' : `.${step}`)).join('');
