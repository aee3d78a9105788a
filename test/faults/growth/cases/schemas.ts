/** Cases for the schema of a CustomResourceDefinition, each with objects that meet the grown part. */
import { isJson, type Json } from '../corpus.ts';
import { fill, type Places, pathText } from '../places.ts';
import { CLUSTER, type Step } from '../protocol.ts';
import { JSON_TYPE, PATCH_TYPES, write } from '../routes.ts';
import type { Case } from '../search.ts';

const SCHEMA = { $ref: 'io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.JSONSchemaProps' };
const API_VERSION = 'growth.test/v1';
const GADGETS = `${CLUSTER}/apis/${API_VERSION}/gadgets`;
/** The grown schema is that of each item, so that what it costs per value shows. */
const ITEMS = 100;
const MAX_DEPTH = 500;

function instanceOf(schema: unknown, depth = 0): unknown {
  if (!isJson(schema) || depth > MAX_DEPTH) return 'a';
  if (Array.isArray(schema.enum)) return schema.enum.at(-1);
  if (schema.type === 'array') return [instanceOf(schema.items, depth + 1)];
  if (schema.type !== 'object') return { integer: 1, number: 1, boolean: true }[String(schema.type)] ?? 'a';
  const [name = 'a', property = schema.additionalProperties] = Object.entries(schema.properties ?? {})[0] ?? [];
  return property === undefined ? {} : { [name]: instanceOf(property, depth + 1) };
}

function steps(schema: string): Step[] {
  const spec = { type: 'array', maxItems: ITEMS, items: '@schema@' };
  const version = {
    name: 'v1',
    served: true,
    storage: true,
    schema: { openAPIV3Schema: { type: 'object', properties: { spec } } },
  };
  const definition = JSON.stringify({
    metadata: { name: 'gadgets.growth.test' },
    spec: { group: 'growth.test', scope: 'Cluster', names: { plural: 'gadgets', kind: 'Gadget' }, versions: [version] },
  }).replace('"@schema@"', () => schema);
  const item = instanceOf(JSON.parse(schema));
  const count = JSON.stringify(item).length < 1_000 ? ITEMS : 1;
  const object = { apiVersion: API_VERSION, kind: 'Gadget', metadata: { name: 'a' }, spec: Array(count).fill(item) };
  const uses: Step[] = [
    write('create an object', 'POST', GADGETS, object),
    write('apply an object', 'PATCH', `${GADGETS}/a?fieldManager=a`, object, PATCH_TYPES.apply),
    { name: 'read OpenAPI', path: `${CLUSTER}/openapi/v3/apis/${API_VERSION}`, headers: { accept: JSON_TYPE } },
  ];
  return [
    write('create', 'POST', `${CLUSTER}/apis/apiextensions.k8s.io/v1/customresourcedefinitions`, definition),
    ...uses.map((step) => ({ ...step, optional: true })),
  ];
}

/** To be called before the kinds' places are visited, which then leave schemas out. */
export function* schemaCases(places: Places): Generator<Case> {
  const typed = places.acceptedSamples(SCHEMA).filter((one): one is Json => isJson(one) && one.type !== undefined);
  for (const { path, shape, fillers, document } of places.of('schema', SCHEMA, [{ type: 'string' }, ...typed]))
    for (const [i, { name, json, most }] of fillers.entries())
      yield {
        id: `schema ${pathText(path)} | ${name} | write`,
        most,
        screened: i > 0 && (shape === 'string' || name.startsWith('key ')),
        steps: (n) => steps(fill(document, json(n))),
      };
}
