import type { GroupVersionKind } from '../../../machinery/api/object.ts';
import { isObject, type JsonObject } from '../../../machinery/api/object.ts';
import { DEFAULT_RELEASE, type Release } from '../../../machinery/api/releases.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { definitionName } from '../../../machinery/api/schema.ts';
import type { Structural } from '../../../machinery/meta/structural.ts';
import { bareDefinition } from './builtin.ts';
import { objectDefinition } from './custom.ts';
import { type Definition, mapSchemas } from './model.ts';

/** Schemas of kinds with what they refer to in its place (k8s.io/apiserver, pkg/cel/openapi/resolver). */

const keyOf = ({ group, version, kind }: Pick<Resource, 'group' | 'version' | 'kind'>) => `${group}/${version}/${kind}`;

/** What stands where a definition leads back to itself. */
const CIRCULAR: JsonObject = { type: 'object' };

function resolve(schema: JsonObject, within: ReadonlySet<string>, release: Release): JsonObject {
  const { $ref } = schema;
  if (typeof $ref === 'string') {
    if (within.has($ref)) return CIRCULAR;
    return resolve(bareDefinition($ref, release) ?? CIRCULAR, new Set([...within, $ref]), release);
  }
  const inner = (part: JsonObject): JsonObject => resolve(part, within, release);
  const out: JsonObject = { ...schema };
  if (schema.format === 'int-or-string') out['x-kubernetes-int-or-string'] = true;
  if (isObject(schema.properties)) out.properties = mapSchemas(schema.properties, inner);
  if (isObject(schema.items)) out.items = inner(schema.items);
  if (isObject(schema.additionalProperties)) out.additionalProperties = inner(schema.additionalProperties);
  return out;
}

function definitionOf(kind: GroupVersionKind, rows: readonly Resource[], release: Release): Definition | undefined {
  const name = definitionName(kind.group === '' ? kind.version : `${kind.group}/${kind.version}`, kind.kind, release);
  if (name !== undefined) return resolve({ $ref: name }, new Set(), release);
  const row = rows.find((one) => keyOf(one) === keyOf(kind));
  return row === undefined
    ? undefined
    : resolve(
        objectDefinition(row, (one) => bareDefinition(one, release)),
        new Set(),
        release,
      );
}

/** The whole schema of a kind, built in or of custom resources (`rows`); undefined where none is known. */
export const resolvedSchema = (
  kind: GroupVersionKind,
  rows: readonly Resource[],
  release: Release = DEFAULT_RELEASE,
): Structural | undefined => definitionOf(kind, rows, release) as Structural | undefined;
