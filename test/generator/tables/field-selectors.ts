/** The field selectors of each resource. No document lists them, so every plausible one is tried. */
import { EXTRA_SELECTORS } from '../inputs/selectors.ts';
import { isObject, type Json, type JsonObject } from '../json.ts';
import { type Client, unexpected } from '../server/client.ts';
import { type Discovery, type Served, servedWith } from '../server/discovery.ts';
import { type Definitions, gvkText, KINDS, type Schema } from './types.ts';

const MAX_DEPTH = 4;
const UNKNOWN_FIELD = 'no.suchField';

function scalarPaths(definitions: Definitions, schema: Schema, ancestors: Schema[] = []): string[] {
  if (ancestors.includes(schema) || ancestors.length > MAX_DEPTH) return [];
  return Object.entries(schema.properties ?? {}).flatMap(([name, { $ref, type }]) => {
    const nested = $ref === undefined ? undefined : definitions[$ref];
    if (nested?.properties === undefined) return type === 'array' || type === 'object' ? [] : [name];
    return scalarPaths(definitions, nested, [...ancestors, schema]).map((path) => `${name}.${path}`);
  });
}

const valueAt = (object: JsonObject, path: string): Json | undefined =>
  path.split('.').reduce<Json | undefined>((value, key) => (isObject(value) ? value[key] : undefined), object);

const selecting = (collection: string, field: string, value: Json): string =>
  `${collection}?fieldSelector=${encodeURIComponent(`${field}=${value}`)}`;

/** Tests whether an accepted field selects by value or, if no object has it, which value matches an unset field. */
async function behaviourOf(client: Client, collection: string, field: string, all: JsonObject[]): Promise<JsonObject> {
  const count = async (value: Json): Promise<number> =>
    (await client.get<{ items: unknown[] }>(selecting(collection, field, value))).items.length;
  const values = all.map((item) => valueAt(item, field));
  const value = values.find((candidate) => candidate !== undefined && typeof candidate !== 'object');
  if (value !== undefined) {
    const [selected, expected] = [await count(value), values.filter((other) => other === value).length];
    return { selects: selected === expected ? 'byValue' : `${selected} of ${expected}` };
  }
  if ((await count('')) === all.length) return { unsetMatchesEmpty: true };
  for (const zero of ['false', '0'])
    if ((await count(zero)) === all.length) return { unsetMatchesEmpty: false, unsetMatches: zero };
  return { unsetMatchesEmpty: false };
}

async function selectorsOf(client: Client, { api, resource, key, path }: Served, definitions: Definitions) {
  const kind = gvkText({ group: api.group, version: api.version, kind: resource.responseKind.kind });
  const schema = Object.values(definitions).find((definition) => definition[KINDS]?.map(gvkText).includes(kind));
  if (schema === undefined) throw new Error(`No schema is published for ${key}.`);
  const { items } = await client.get<{ items: JsonObject[] }>(path);
  const fields: Record<string, JsonObject> = {};
  for (const field of new Set([...scalarPaths(definitions, schema), ...EXTRA_SELECTORS])) {
    const response = await client.send(selecting(path, field, 'x'));
    if (response.status === 200) fields[field] = await behaviourOf(client, path, field, items);
    else if (response.status !== 400) throw unexpected(`Selecting ${key} by ${field}`, response);
  }
  const refusal = await client.send(selecting(path, UNKNOWN_FIELD, 'x'));
  if (refusal.status !== 400) throw unexpected(`Selecting ${key} by ${UNKNOWN_FIELD}`, refusal);
  const { message } = JSON.parse(refusal.body) as { message: string };
  return { fields, otherwise: message.replaceAll(UNKNOWN_FIELD, '<field>') };
}

export async function fieldSelectorsTable(client: Client, discovery: Discovery, definitions: Definitions) {
  const table: Record<string, unknown> = {};
  for (const served of servedWith(discovery, 'list', 'watch'))
    table[served.key] = await selectorsOf(client, served, definitions);
  return table;
}
