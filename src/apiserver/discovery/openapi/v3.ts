import { type GroupVersionKind, isObject, type JsonObject, type JsonValue } from '../../../machinery/api/object.ts';
import { lazyObject } from './lazy.ts';
import {
  closure,
  type Definition,
  mapSchemas,
  namedDefinitions,
  type Operation,
  type Parameter,
  type PathOperations,
  parametersOf,
  responsesAndExtensions,
  type Specification,
} from './model.ts';

const reference = (name: string): JsonObject => ({ $ref: `#/components/schemas/${name}` });

/** Writes a specification as an OpenAPI 3.0 document. */
export function writeV3(spec: Specification): JsonObject {
  const names = closure(namedDefinitions(spec.paths), spec.definition);
  return {
    openapi: '3.0.0',
    info: { title: spec.title, version: spec.version },
    paths: lazyObject(Object.keys(spec.paths), (path) => pathItem(path, spec.paths[path]!, spec.parameter)),
    components: {
      ...(names.length === 0 ? {} : { schemas: lazyObject(names, (name) => schema(spec.definition(name)!)) }),
      ...(spec.secured
        ? { securitySchemes: { BearerToken: { type: 'apiKey', name: 'authorization', in: 'header' } } }
        : {}),
    },
  };
}

const KINDS = 'x-kubernetes-group-version-kind';

/**
 * The specification of one version of a group, whose definitions only name kinds of that and of the core: there is a
 * DeleteOptions of every group.
 */
export function withOwnKinds(spec: Specification): Specification {
  const versionOf = ({ group, version }: GroupVersionKind) => `${group}/${version}`;
  const own = new Set(['/v1', ...Object.keys(spec.paths).map((path) => path.split('/').slice(2, 4).join('/'))]);
  return {
    ...spec,
    definition: (name) => {
      const definition = spec.definition(name);
      const kinds = definition?.[KINDS];
      if (definition === undefined || !Array.isArray(kinds) || kinds.length === 1) return definition;
      return { ...definition, [KINDS]: (kinds as GroupVersionKind[]).filter((kind) => own.has(versionOf(kind))) };
    },
  };
}

type TextOf = Specification['parameter'];

function pathItem(path: string, operations: PathOperations, textOf: TextOf): JsonObject {
  const write = (parameter: Parameter) => writeParameter(parameter, textOf);
  const parameters = parametersOf(path, operations);
  const item: JsonObject = {};
  for (const [method, operation] of Object.entries(operations)) {
    item[method] = writeOperation(operation, parameters.own(operation).map(write));
  }
  if (parameters.shared.length > 0) item.parameters = parameters.shared.map(write);
  return item;
}

const said = (description: string | undefined): JsonObject => (description === undefined ? {} : { description });

const writeParameter = ({ name, in: where, type }: Parameter, textOf: TextOf): JsonObject => ({
  name,
  in: where,
  ...said(textOf(name)),
  ...(where === 'path' ? { required: true } : {}),
  schema: { type, uniqueItems: true },
});

const content = (types: readonly string[], schema: JsonObject): JsonObject =>
  Object.fromEntries([...types].sort().map((type) => [type, { schema }]));

const named = (name: string): JsonObject => (name === 'string' ? { type: 'string' } : reference(name));

function writeOperation(operation: Operation, parameters: JsonObject[]): JsonObject {
  const { tag, id, body, bodyRequired, consumes, produces } = operation;
  return {
    tags: [tag],
    operationId: id,
    ...(parameters.length === 0 ? {} : { parameters }),
    ...(body === undefined
      ? {}
      : { requestBody: { content: content(consumes, reference(body)), ...(bodyRequired ? { required: true } : {}) } }),
    ...responsesAndExtensions(operation, (name) => ({ content: content(produces, named(name)) })),
  };
}

const subschema = (value: JsonValue): JsonValue => (isObject(value) ? schema(value) : value);
const subschemas = (value: JsonValue): JsonValue => (Array.isArray(value) ? value.map(subschema) : value);

/** Keywords whose values are schemas, lists of schemas, or maps of schemas. */
const inner: ReadonlyMap<string, (value: JsonValue) => JsonValue> = new Map(
  Object.entries({
    properties: (value: JsonValue) => mapSchemas(value, property),
    additionalProperties: subschema,
    items: subschema,
    allOf: subschemas,
    anyOf: subschemas,
    oneOf: subschemas,
    not: subschema,
  }),
);

/** A schema; keywords beside a reference need `allOf`, as a reference hides them. */
function schema(definition: Definition): JsonObject {
  const out: JsonObject = {};
  const { $ref, ...rest } = definition;
  for (const [key, value] of Object.entries(rest)) {
    if (value !== undefined) out[key] = inner.get(key)?.(value) ?? value;
  }
  if (typeof $ref !== 'string') return out;
  return Object.keys(out).length === 0 ? reference($ref) : { ...out, allOf: [reference($ref)] };
}

/** The few properties of JSON schemas that upstream does not describe. */
const UNDESCRIBED: ReadonlySet<string> = new Set(
  'additionalItems additionalProperties example externalDocs items not'.split(' '),
);

/** A property: upstream describes each but those, so a reference does not stand alone. */
function property(definition: Definition, name: string): JsonObject {
  // Only some releases describe an ingress rule's `http`.
  const isBare = UNDESCRIBED.has(name) || (name === 'http' && definition.description === undefined);
  if (typeof definition.$ref === 'string' && isBare) return reference(definition.$ref);
  const written = schema(definition);
  return typeof written.$ref === 'string' ? { allOf: [written] } : written;
}
