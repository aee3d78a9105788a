import { groupVersionOf, objects, text } from '../../machinery/api/fields.ts';
import {
  deepEqual,
  inKeyOrder,
  isObject,
  type JsonObject,
  type JsonValue,
  type KubeObject,
} from '../../machinery/api/object.ts';
import type { Release } from '../../machinery/api/releases.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { builtinKind } from '../../machinery/apply/kind-type.ts';
import { plainValue } from '../../machinery/codec/json/json.ts';
import { DecodeError, decodeTyped, decodeUntyped, strictError } from '../../machinery/codec/typed.ts';
import { internalError, plainError } from '../../machinery/status/status.ts';
import type { Attributes } from '../context/context.ts';
import { defaultCustom, pruneCustom } from '../resources/custom.ts';
import { applyDefaults } from '../resources/defaults.ts';
import { expectedOf } from '../resources/endpoint.ts';
import { applyGatedDefaults } from '../resources/gated-fields.ts';
import { inVersion } from './versions.ts';

/** Whether a value is one that the metadata field may have. */
function fits(key: string, value: JsonValue): boolean {
  try {
    decodeUntyped(plainValue({ metadata: { [key]: value } }));
    return true;
  } catch (error) {
    if (error instanceof DecodeError) return false;
    throw error;
  }
}

const pick = (object: JsonObject, keep: (key: string, value: JsonValue) => boolean): JsonObject =>
  Object.fromEntries(Object.entries(object).filter(([key, value]) => value !== undefined && keep(key, value)));

/**
 * The metadata that a patch left in a custom object, as upstream's accessors see it: fields of another type are not there,
 * nor are such fields of owner references.
 */
function readableMetadata(metadata: JsonValue | undefined): JsonObject {
  if (!isObject(metadata)) throw internalError('system metadata was not initialized');
  const { ownerReferences: owners } = metadata;
  const readable = Array.isArray(owners)
    ? {
        ownerReferences: objects(owners).map((owner) =>
          pick(owner, (key, value) => fits('ownerReferences', [{ [key]: value }])),
        ),
      }
    : {};
  return pick({ ...metadata, ...readable }, fits);
}

/** Refuses what a patch left without the kind and group version of a custom resource. */
function checkCustomType(row: Resource, value: JsonObject): void {
  const { apiVersion, kind } = value;
  if (typeof kind !== 'string' || kind === '')
    throw internalError(`Object 'Kind' is missing in '${JSON.stringify(inKeyOrder(value))}'`);
  if (typeof apiVersion !== 'string' || row.custom?.schemas.has(apiVersion)) return;
  const from = apiVersion.includes('/') ? apiVersion : `/${apiVersion}`;
  const wanted = JSON.stringify(row.groupVersion);
  throw plainError(`${from}, Kind=${kind} is unstructured and is not suitable for converting to ${wanted}`);
}

function decodeCustom(row: Resource, value: JsonObject): KubeObject {
  checkCustomType(row, value);
  try {
    return decodeUntyped(plainValue(value)).object;
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return decodeUntyped(plainValue({ ...value, metadata: readableMetadata(value.metadata) })).object;
  }
}

/** The options of a connection are admitted with these fields, which their wire type lacks. */
const ENVELOPE_FINDINGS: ReadonlySet<string> = new Set(
  ['apiVersion', 'kind', 'metadata'].map((name) => `unknown field "${name}"`),
);

/** Refuses a kind that upstream's scheme has not; one that is left out is the one expected. */
function checkBuiltinType(
  expected: { groupVersion: string; kind: string; release: Release | undefined },
  value: JsonObject,
): void {
  const groupVersion = text(value.apiVersion) || expected.groupVersion;
  const kind = text(value.kind) || expected.kind;
  if (groupVersion === expected.groupVersion && kind === expected.kind) return;
  if (builtinKind(groupVersion, kind, expected.release) !== undefined) return;
  const [asked, version] = [kind, groupVersion].map((name) => JSON.stringify(name));
  throw internalError(`no kind ${asked} is registered for version ${version} in scheme "pkg/runtime/scheme.go:111"`);
}

/** What a patch made of an object in the version of `row`, decoded and defaulted. Throws 500 where it is no such object. */
function decode({ ctx, subresource }: Attributes, row: Resource, value: JsonObject, isStrict: boolean): KubeObject {
  const expected = expectedOf(row, subresource);
  const groupVersion = groupVersionOf(expected);
  try {
    if (expected.custom) {
      const object = decodeCustom(row, value);
      pruneCustom(row, object);
      defaultCustom(row, object);
      return object;
    }
    checkBuiltinType({ groupVersion, kind: expected.kind, release: row.release }, value);
    const { object, strict } = decodeTyped(plainValue(value), groupVersion, expected.kind, row.release);
    const unknown = strict.filter((finding) => !ENVELOPE_FINDINGS.has(finding));
    if (isStrict && unknown.length > 0) throw internalError(strictError(unknown));
    object.kind = expected.kind;
    object.apiVersion = groupVersion;
    object.metadata ??= {};
    applyDefaults(object, groupVersion, expected.kind, new Date(), row.release);
    if (expected.kind === row.kind) applyGatedDefaults(row, object, ctx.config);
    return object;
  } catch (error) {
    throw error instanceof DecodeError ? internalError(error.message) : error;
  }
}

function replace(target: KubeObject, source: KubeObject): void {
  if (target === source) return;
  for (const key of Object.keys(target)) delete target[key];
  Object.assign(target, source);
}

/**
 * Takes what a patch made of the object of a request, which was `given` to it in the version of `row`. Changes the object
 * in place and tells whether it is another now. `isStrict`: an unknown field of a built-in kind is an error.
 */
export async function takePatched(
  attributes: Attributes,
  row: Resource,
  given: KubeObject,
  value: JsonObject,
  isStrict = false,
): Promise<boolean> {
  const patched = decode(attributes, row, value, isStrict);
  const changed = !deepEqual(given as JsonValue, patched as JsonValue);
  const expected = groupVersionOf(expectedOf(attributes.resource, attributes.subresource));
  replace(attributes.object!, await inVersion(attributes, patched, expected));
  return changed;
}
