import { allocate } from '../../util/work-meter.ts';
import { isObject, type JsonObject, type JsonValue } from '../api/object.ts';

/**
 * Parts of a definition as messages show them: Go prints its own structures there, every field by its Go name, those
 * that are not set with their zero values (apiextensions-apiserver, pkg/apis/apiextensions/types.go).
 */

type Show = (value: JsonValue | undefined) => JsonValue;

const plain =
  (zero: JsonValue): Show =>
  (value) =>
    value ?? zero;
const text = plain('');
const flag = plain(false);
const pointer = plain(null);
const listOf =
  (show: Show): Show =>
  (value) =>
    Array.isArray(value) && value.length > 0 ? value.map(show) : null;
const mapOf =
  (show: Show): Show =>
  (value) =>
    isObject(value)
      ? Object.fromEntries(
          Object.keys(value)
            .sort()
            .map((key) => [key, show(value[key])]),
        )
      : null;

/** A structure, by the Go names of its fields; the JSON name is given where it is another than the usual one. */
const struct =
  (fields: () => Readonly<Record<string, Show | readonly [jsonName: string, Show]>>): Show =>
  (value) => {
    if (!isObject(value)) return null;
    const shown: JsonObject = {};
    for (const [name, field] of Object.entries(fields())) {
      allocate(100);
      const usual = name.charAt(0).toLowerCase() + name.slice(1);
      const [key, show] = typeof field === 'function' ? [usual, field] : field;
      shown[name] = show(value[key]);
    }
    return shown;
  };

const rule = struct(() => ({
  Rule: text,
  Message: text,
  MessageExpression: text,
  Reason: pointer,
  FieldPath: text,
  OptionalOldSelf: pointer,
}));

/** A schema, or else a boolean. */
const schemaOrFlag: Show = (value) => {
  if (value === undefined || value === null) return null;
  return typeof value === 'boolean' ? { Allows: value, Schema: null } : { Allows: true, Schema: schema(value) };
};
const items: Show = (value) => (isObject(value) ? { Schema: schema(value), JSONSchemas: null } : null);

const schemaFields: Readonly<Record<string, Show | readonly [string, Show]>> = {
  ID: ['id', text],
  Schema: ['$schema', text],
  Ref: ['$ref', pointer],
  Description: text,
  Type: text,
  Nullable: flag,
  Format: text,
  Title: text,
  Default: pointer,
  Maximum: pointer,
  ExclusiveMaximum: flag,
  Minimum: pointer,
  ExclusiveMinimum: flag,
  MaxLength: pointer,
  MinLength: pointer,
  Pattern: text,
  MaxItems: pointer,
  MinItems: pointer,
  UniqueItems: flag,
  MultipleOf: pointer,
  Enum: listOf(pointer),
  MaxProperties: pointer,
  MinProperties: pointer,
  Required: listOf(text),
  Items: items,
  AllOf: listOf((value) => schema(value)),
  OneOf: listOf((value) => schema(value)),
  AnyOf: listOf((value) => schema(value)),
  Not: (value) => schema(value),
  Properties: mapOf((value) => schema(value)),
  AdditionalProperties: schemaOrFlag,
  PatternProperties: pointer,
  Dependencies: pointer,
  AdditionalItems: pointer,
  Definitions: pointer,
  ExternalDocs: struct(() => ({ Description: text, URL: ['url', text] })),
  Example: pointer,
  XPreserveUnknownFields: ['x-kubernetes-preserve-unknown-fields', pointer],
  XEmbeddedResource: ['x-kubernetes-embedded-resource', flag],
  XIntOrString: ['x-kubernetes-int-or-string', flag],
  XListMapKeys: ['x-kubernetes-list-map-keys', listOf(text)],
  XListType: ['x-kubernetes-list-type', pointer],
  XMapType: ['x-kubernetes-map-type', pointer],
  XValidations: ['x-kubernetes-validations', listOf(rule)],
};
const schema = struct(() => schemaFields);

const scale = struct(() => ({ SpecReplicasPath: text, StatusReplicasPath: text, LabelSelectorPath: pointer }));
const column = struct(() => ({
  Name: text,
  Type: text,
  Format: text,
  Description: text,
  Priority: plain(0),
  JSONPath: ['jsonPath', text],
}));
const versions = listOf(
  struct(() => ({
    Name: text,
    Served: flag,
    Storage: flag,
    Deprecated: flag,
    DeprecationWarning: pointer,
    Schema: struct(() => ({ OpenAPIV3Schema: schema })),
    Subresources: struct(() => ({ Status: pointer, Scale: scale })),
    AdditionalPrinterColumns: listOf(column),
    SelectableFields: listOf(struct(() => ({ JSONPath: ['jsonPath', text] }))),
  })),
);

/** A rule of `x-kubernetes-validations`. */
export const shownRule = rule;
/** A schema. */
export const shownSchema = schema;
/** The versions of a definition, without the parts that are the same in all, which Go keeps elsewhere. */
export const shownVersions = (list: readonly JsonObject[], shared: ReadonlySet<string>): JsonValue =>
  versions(list.map((version) => Object.fromEntries(Object.entries(version).filter(([key]) => !shared.has(key)))));
