import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { parse } from 'yaml';
import { GATEWAY_DEFINITIONS } from '../../../src/apiserver/bootstrap/gateway-definitions.ts';
import { BUNDLE_VERSION, GATEWAY_API_RELEASE, GATEWAY_GROUP } from '../../../src/machinery/meta/gateway.ts';
import { format } from '../format.ts';
import { isObject, type JsonObject, mapValues } from '../json.ts';

interface Definition {
  metadata: { name: string; annotations: Record<string, string> };
  spec: { versions: { schema: { openAPIV3Schema: JsonObject } }[] };
}

/** A property that is named `description`, and a default that has one, stay. */
function withoutDescriptions({ description: _, ...schema }: JsonObject): JsonObject {
  for (const key of ['items', 'additionalProperties'])
    if (isObject(schema[key])) schema[key] = withoutDescriptions(schema[key]);
  if (isObject(schema.properties))
    schema.properties = mapValues(schema.properties, (property) => withoutDescriptions(property as JsonObject));
  return schema;
}

function entryOf(path: string): object {
  const { metadata, spec } = parse(readFileSync(path, 'utf8')) as Definition;
  const release = metadata.annotations[BUNDLE_VERSION];
  if (release !== GATEWAY_API_RELEASE)
    throw new Error(`${path} is of ${release}, but src/machinery/meta/gateway.ts names ${GATEWAY_API_RELEASE}.`);
  const [schema, ...others] = spec.versions.map((version) => withoutDescriptions(version.schema.openAPIV3Schema));
  if (!others.every((other) => isDeepStrictEqual(other, schema)))
    throw new Error(`The versions of ${metadata.name} differ in their schemas, and the table holds only one.`);
  return { metadata, spec: { ...spec, versions: spec.versions.map(({ schema: _, ...version }) => version) }, schema };
}

/** `gateway-api.json`, from the standard channel in a checkout of Gateway API. */
export function gatewayTable(checkout: string): string {
  const source = `The standard CRDs of github.com/kubernetes-sigs/gateway-api ${GATEWAY_API_RELEASE}, without descriptions. Copyright The Kubernetes Authors, licensed under Apache-2.0.`;
  const paths = GATEWAY_DEFINITIONS.map((name) =>
    join(checkout, `config/crd/standard/${GATEWAY_GROUP}_${name.split('.')[0]}.yaml`),
  );
  return format({ source, definitions: paths.map(entryOf) }, 9);
}
