import parameterNames from '#tables/parameter-names';
import parameterNameChanges from '#tables/parameter-names.changes';
import { isObject, type JsonObject, type JsonValue } from '../../../machinery/api/object.ts';
import { releaseTable } from '../../../machinery/api/table-changes.ts';
import { ownValue } from '../../../util/own.ts';
import { definitionInV2 } from './builtin.ts';
import { lazyObject } from './lazy.ts';
import {
  type Definition,
  mapSchemas,
  type Operation,
  type Parameter,
  type PathOperations,
  parametersOf,
  responsesAndExtensions,
  type Specification,
} from './model.ts';

const reference = (name: string): JsonObject => ({ $ref: `#/definitions/${name}` });

/** Writes a specification, with the definitions of these names, as one Swagger 2.0 document. */
export function writeV2(spec: Specification, definitions: readonly string[]): JsonObject {
  const shared: SharedParameters = { written: new Map(), textOf: spec.parameter, suffixes: suffixesOf(spec.release) };
  const itemOf = (path: string): JsonObject => pathItem(path, spec.paths[path]!, shared);
  const paths = lazyObject(Object.keys(spec.paths), itemOf);
  // Collects the shared parameters.
  for (const path of Object.keys(spec.paths)) itemOf(path);
  return {
    swagger: '2.0',
    info: { title: spec.title, version: spec.version },
    paths,
    definitions: lazyObject([...definitions].sort(), (name) =>
      schema(definitionInV2(name, spec.release) ?? spec.definition(name)!),
    ),
    parameters: Object.fromEntries([...shared.written].sort(([a], [b]) => (a < b ? -1 : 1))),
    securityDefinitions: { BearerToken: { type: 'apiKey', name: 'authorization', in: 'header' } },
    security: [{ BearerToken: [] }],
  };
}

interface SharedParameters {
  suffixes: Readonly<Record<string, string>>;
  written: Map<string, JsonObject>;
  textOf: Specification['parameter'];
}

function pathItem(path: string, operations: PathOperations, shared: SharedParameters): JsonObject {
  const parameters = parametersOf(path, operations);
  const item: JsonObject = {};
  const place = path
    .split('/')
    .filter((part) => part !== '' && !part.startsWith('{'))
    .slice(-2)
    .join('/');
  for (const [method, operation] of Object.entries(operations)) {
    const own = parameters.own(operation).map((p) => parameter(p, method === 'patch' ? method : place, shared));
    item[method] = writeOperation(operation, own, shared);
  }
  if (parameters.shared.length > 0) item.parameters = parameters.shared.map((p) => parameter(p, place, shared));
  return item;
}

/** What upstream's names of shared parameters end in: a hash of their text. Some have another text in some places. */
const suffixesOf = releaseTable<Readonly<Record<string, string>>>(parameterNames, parameterNameChanges);

/** Parameters that every operation spells out: kubectl looks for two of them to learn what the server can do. */
const SPELT_OUT: ReadonlySet<string> = new Set(['name', 'dryRun', 'fieldValidation']);

/** A parameter of an operation; most are defined once in the document, and referred to. */
function parameter({ name, in: where, type }: Parameter, place: string, shared: SharedParameters): JsonObject {
  const description = shared.textOf(name);
  const whole: JsonObject = {
    uniqueItems: true,
    type,
    ...(description === undefined ? {} : { description }),
    name,
    in: where,
    ...(where === 'path' ? { required: true } : {}),
  };
  if (SPELT_OUT.has(name)) return whole;
  const key = `${name} ${where}`;
  const { suffixes } = shared;
  return share(`${name}-${suffixes[`${key} ${place}`] ?? suffixes[key] ?? where}`, whole, shared);
}

function share(key: string, whole: JsonObject, { written }: SharedParameters): JsonObject {
  if (!written.has(key)) written.set(key, whole);
  return { $ref: `#/parameters/${key}` };
}

function bodyParameter(name: string, required: boolean, shared: SharedParameters): JsonObject {
  const whole = { name: 'body', in: 'body', ...(required ? { required: true } : {}), schema: reference(name) };
  const suffix = ownValue(shared.suffixes, name.slice(name.lastIndexOf('.') + 1));
  return suffix === undefined ? whole : share(`body-${suffix}`, whole, shared);
}

/** Patch types come in the order in which upstream has added them. */
const consumesOf = ({ consumes }: Operation): string[] =>
  [...consumes].sort((a, b) => Number(a.includes('apply')) - Number(b.includes('apply')));

function writeOperation(operation: Operation, parameters: JsonObject[], shared: SharedParameters): JsonObject {
  const { tag, id, body, bodyRequired, consumes, produces } = operation;
  const written = [...(body === undefined ? [] : [bodyParameter(body, bodyRequired, shared)]), ...parameters];
  return {
    ...(consumes.length === 0 ? {} : { consumes: consumesOf(operation) }),
    produces: [...produces],
    schemes: ['https'],
    tags: [tag],
    operationId: id,
    ...(written.length === 0 ? {} : { parameters: written }),
    ...responsesAndExtensions(operation, (name) => ({
      schema: name === 'string' ? { type: 'string' } : reference(name),
    })),
  };
}

/** Swagger 2.0 has neither nullable nor alternatives, and upstream leaves out every default. */
const dropped = new Set(['default', 'nullable', 'allOf', 'anyOf', 'oneOf', 'not']);
/** Keywords that clients of version 2 take too seriously where null, unknown fields or two types are possible. */
const strict = new Set(['type', 'items', 'properties', 'additionalProperties', 'required']);

function isLoose(definition: Definition): boolean {
  return (
    definition.nullable === true ||
    definition['x-kubernetes-preserve-unknown-fields'] === true ||
    definition['x-kubernetes-int-or-string'] === true
  );
}

const subschema = (value: JsonValue): JsonValue => (isObject(value) ? schema(value) : value);

const inner: ReadonlyMap<string, (value: JsonValue) => JsonValue> = new Map(
  Object.entries({
    properties: (value: JsonValue) => mapSchemas(value, schema),
    additionalProperties: subschema,
    items: subschema,
  }),
);

const GVK = 'x-kubernetes-group-version-kind';

function schema(definition: Definition): JsonObject {
  const loose = isLoose(definition);
  if (loose && definition[GVK] !== undefined) return { type: 'object', [GVK]: definition[GVK] };
  const out: JsonObject = {};
  for (const [key, value] of Object.entries(definition)) {
    if (value === undefined || dropped.has(key) || (loose && strict.has(key))) continue;
    out[key] = key === '$ref' ? `#/definitions/${String(value)}` : (inner.get(key)?.(value) ?? value);
  }
  return out;
}
