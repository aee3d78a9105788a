import { convert } from '../../machinery/api/conversion.ts';
import { text } from '../../machinery/api/fields.ts';
import {
  deepCopy,
  inKeyOrder,
  isObject,
  type JsonObject,
  type JsonValue,
  type KubeObject,
} from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { goText } from '../../machinery/apply/go-text.ts';
import { jsonPatch, jsonPatchFindings } from '../../machinery/apply/json-patch.ts';
import { mergePatch } from '../../machinery/apply/merge-patch.ts';
import { bodyName, kindText, nameText, serverSideApply } from '../../machinery/apply/server-side-apply.ts';
import { strategicMergePatch } from '../../machinery/apply/strategic-merge-patch.ts';
import { otherKind } from '../../machinery/codec/body.ts';
import { jsonPatchLiterals } from '../../machinery/codec/json/floats.ts';
import { type ParsedValue, plainValue, stringifyJson } from '../../machinery/codec/json/json.ts';
import { MAX_BODY_BYTES, MAX_FINDINGS, treeSize } from '../../machinery/codec/limits.ts';
import { numberFault } from '../../machinery/codec/numbered.ts';
import {
  type Decoded,
  DecodeError,
  decodeTyped,
  decodeUntyped,
  isTyped,
  restoreTyped,
  strictError,
} from '../../machinery/codec/typed.ts';
import {
  badRequest,
  causes,
  conflict,
  internalError,
  invalid,
  notFound,
  plainError,
  StatusError,
  unknownBodyFormat,
  unsupportedMediaType,
} from '../../machinery/status/status.ts';
import { TooLargeError } from '../../protocol/storage/keyspace.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { LARGE_BYTES, reserveForTree } from '../request/memory.ts';
import type { WriteOptions } from '../request/options.ts';
import { pruneCustom } from '../resources/custom.ts';
import { checkName, defaulted } from '../resources/endpoint.ts';
import { fieldManagerOptions, kindTypeOf, managed } from '../resources/managers.ts';
import { ensureNamespace, type Scope, subject } from '../resources/scope.ts';
import {
  checkSyntaxEarly,
  parseApplyPatch,
  parseJsonPatch,
  parseMergePatch,
  parseStrategicPatch,
} from './patch-body.ts';

export type PatchKind = 'json' | 'merge' | 'strategic' | 'apply';

const kinds: ReadonlyMap<string, PatchKind> = new Map<string, PatchKind>([
  ['application/json-patch+json', 'json'],
  ['application/merge-patch+json', 'merge'],
  ['application/strategic-merge-patch+json', 'strategic'],
  ['application/apply-patch+yaml', 'apply'],
]);
const CUSTOM_TYPES = [...kinds.keys()].filter((type) => kinds.get(type) !== 'strategic');

/** Which form a patch has. Throws 415; only custom resources say what they take. */
export function patchKind(request: ClientRequest, resource: Resource): PatchKind {
  const type = (request.headers.get('content-type') ?? '').split(';', 1)[0]!.trim();
  const kind = kinds.get(type);
  if (resource.custom !== undefined) {
    if (kind === undefined || kind === 'strategic') throw unknownBodyFormat(CUSTOM_TYPES);
    return kind;
  }
  if (kind === undefined) throw unsupportedMediaType('415: Unsupported Media Type');
  return kind;
}

const message = (error: unknown) => (error instanceof Error ? error.message : String(error));

/** 422 of a patched object that is no object of its kind. */
const badResult = (shown: string, why: string) =>
  invalid({ group: '', name: '' }, '', [causes.invalid('patch', shown, why)]);

/** The findings of a strict reading: warnings, or a refusal, or nothing. */
function report(scope: Scope, options: WriteOptions, findings: readonly string[], shown: () => string): void {
  if (findings.length === 0 || options.fieldValidation === 'Ignore') return;
  if (options.fieldValidation === 'Strict') throw badResult(shown(), strictError(findings));
  scope.ctx.warnings.push(...findings);
}

/** What decoding says of a value that is no object. */
const noTypeMeta = (value: JsonValue) =>
  `couldn't get version/kind; json parse error: json: cannot unmarshal ${Array.isArray(value) ? 'array' : typeof value} into Go value of type struct { APIVersion string "json:\\"apiVersion,omitempty\\""; Kind string "json:\\"kind,omitempty\\"" }`;

/** Upstream decodes an object without a version as its internal type, whose fields have other names. */
function withoutVersion({ groupVersion, kind }: Resource, tree: JsonObject): Decoded {
  const unknown = Object.keys(tree).filter((key) => key !== 'kind' && key !== 'apiVersion');
  return {
    object: { apiVersion: groupVersion, kind, metadata: {} },
    strict: unknown
      .sort()
      .slice(0, MAX_FINDINGS)
      .map((key) => `unknown field ${JSON.stringify(key)}`),
  };
}

function decodeResult(scope: Scope, tree: JsonValue, shown: () => string): Decoded {
  const { resource } = scope;
  if (!isObject(tree)) throw badResult(shown(), noTypeMeta(tree));
  const apiVersion = text(tree.apiVersion);
  const kind = text(tree.kind) || resource.kind;
  if (resource.custom !== undefined) {
    // custom objects of another kind are found out by validation
    if (!tree.kind) throw badResult(shown(), `Object 'Kind' is missing in '${shown()}'`);
    if (tree.apiVersion === undefined)
      throw internalError("Object 'apiVersion' is missing in 'object has no apiVersion field'");
  } else if (kind !== resource.kind || apiVersion !== resource.groupVersion) {
    if (kind === resource.kind && apiVersion === '') return withoutVersion(resource, tree);
    const why = otherKind(apiVersion, kind, resource);
    if (why !== undefined) throw badResult(shown(), why);
  }
  try {
    if (resource.custom !== undefined) {
      const { object, strict } = decodeUntyped(plainValue(deepCopy(tree)));
      return { object, strict: [...strict, ...pruneCustom(resource, object)] };
    }
    // The patch may have put it into another version of its kind.
    const version = isTyped(apiVersion, resource.kind, resource.release) ? apiVersion : resource.groupVersion;
    const parsed = plainValue(tree);
    parsed.literals = scope.ctx.literals ?? parsed.literals;
    const { object, strict } = decodeTyped(parsed, version, resource.kind, resource.release);
    return { object: convert({ ...object, kind: resource.kind, apiVersion: version }, resource), strict };
  } catch (error) {
    throw badResult(shown(), message(error));
  }
}

type Transform = (existing: KubeObject | undefined) => KubeObject;

/** Makes `existing` what the patch says, decoded and defaulted. */
type Mechanism = (existing: KubeObject) => KubeObject;

const duplicates = (parsed: ParsedValue) => [
  ...parsed.strict,
  ...parsed.duplicates.map((path) => `duplicate field ${JSON.stringify(path)}`),
];

function jsonMechanism(scope: Scope, bytes: Uint8Array, options: WriteOptions): Mechanism {
  const parsed = parseJsonPatch(bytes, options);
  scope.ctx.literals = jsonPatchLiterals(parsed);
  const own = jsonPatchFindings(parsed).map((finding) => `json patch ${finding}`);
  return (existing) => finish(scope, options, jsonPatch(existing, parsed.value), own);
}

/** A large patch of a large object can give twice what may be stored. That is refused before it is copied again. */
function withinSize<T extends JsonValue>(patch: Uint8Array, merged: T): T {
  if (patch.length < LARGE_BYTES || !isObject(merged)) return merged;
  const { metadata: _, ...rest } = merged as JsonObject;
  if (treeSize(rest).characters > MAX_BODY_BYTES) throw new TooLargeError('value is too large');
  return merged;
}

function mergeMechanism(scope: Scope, bytes: Uint8Array, options: WriteOptions): Mechanism {
  const parsed = parseMergePatch(bytes, options);
  scope.ctx.literals = parsed.literals;
  // A list replaces the object, which then fails to decode.
  if (options.fieldValidation === 'Ignore' && Array.isArray(parsed.value))
    return () => finish(scope, options, parsed.value, []);
  return (existing) =>
    finish(scope, options, withinSize(bytes, mergePatch(existing, parsed.value)), duplicates(parsed));
}

function strategicMechanism(scope: Scope, bytes: Uint8Array, options: WriteOptions): Mechanism {
  const parsed = parseStrategicPatch(bytes);
  const kind = kindTypeOf(scope.resource);
  const shown = () => goText(parsed.value);
  return (existing) => {
    const patched = withinSize(bytes, strategicMergePatch(existing, parsed.value, kind));
    return settle(scope, options, restored(scope, patched, shown), duplicates(parsed), shown);
  };
}

/** What a strategic merge gave as the resource's own kind, whatever kind the patch says. */
function restored({ resource }: Scope, patched: JsonObject, shown: () => string): Decoded {
  let decoded: Decoded;
  try {
    decoded = restoreTyped(patched, resource.groupVersion, resource.kind, resource.release);
  } catch (error) {
    throw badResult(shown(), message(error));
  }
  const fault = numberFault(resource.groupVersion, resource.kind, decoded.object);
  if (fault !== undefined) throw plainError(fault);
  return decoded;
}

function finish(scope: Scope, options: WriteOptions, patched: JsonValue, own: readonly string[]): KubeObject {
  const shown = () => stringifyJson(scope.resource.custom === undefined ? patched : inKeyOrder(patched));
  return settle(scope, options, decodeResult(scope, patched, shown), own, shown);
}

function settle(
  scope: Scope,
  options: WriteOptions,
  { object, strict }: Decoded,
  own: readonly string[],
  shown: () => string,
): KubeObject {
  report(scope, options, [...own, ...strict], shown);
  object.metadata ??= {};
  return defaulted(scope.resource, scope.subresource, object, scope.ctx.config);
}

/** What an apply made of an object, as its kind. Only numbers that do not fit tell the two decoders apart. */
function applied(resource: Resource, merged: KubeObject, config: JsonObject): Decoded {
  const { groupVersion, kind, release } = resource;
  try {
    return decodeTyped(plainValue(merged), groupVersion, kind, release);
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
  }
  try {
    const decoded = restoreTyped(merged, groupVersion, kind, release);
    const fault = numberFault(groupVersion, kind, decoded.object);
    if (fault === undefined) return decoded;
    throw plainError(`failed to convert to unversioned (${nameText(config)}): ${fault}`);
  } catch (error) {
    if (error instanceof StatusError) throw error;
    const what = `unable to convert unstructured object to ${kindText(config)}: ${message(error)}`;
    throw plainError(`failed to convert new object (${nameText(config)}) to proper version: ${what}`);
  }
}

function applyTransform(scope: Scope, bytes: Uint8Array, options: WriteOptions): Transform {
  const { value: config, ...parsed } = parseApplyPatch(bytes, scope.ctx.config);
  reserveForTree(scope.ctx.request, config);
  const repeated = duplicates({ ...parsed, value: null });
  const finish = (merged: KubeObject): KubeObject => {
    const { object } =
      scope.resource.custom === undefined
        ? applied(scope.resource, merged, config as JsonObject)
        : decodeUntyped(plainValue(deepCopy(merged)));
    object.metadata ??= {};
    return defaulted(scope.resource, scope.subresource, object, scope.ctx.config);
  };
  return (existing) => {
    if (existing === undefined && scope.subresource !== '') throw notFound(subject(scope), scope.name);
    const object = serverSideApply(existing, config, {
      ...fieldManagerOptions(scope, options),
      kindName: scope.resource.kind,
      force: options.force,
      finish,
    });
    if (repeated.length > 0 && options.fieldValidation === 'Strict') {
      const found = repeated.map((one) => `\n  ${one}`).join('');
      const why = `error converting YAML to JSON: yaml: unmarshal errors:${found}`;
      throw badRequest(`error strict decoding ${bodyName(scope.ctx.config)}: ${why}`);
    }
    if (options.fieldValidation === 'Warn') scope.ctx.warnings.push(...repeated);
    return object;
  };
}

const mechanisms: Readonly<Record<Exclude<PatchKind, 'apply'>, typeof jsonMechanism>> = {
  json: jsonMechanism,
  merge: mergeMechanism,
  strategic: strategicMechanism,
};

function patchTransform(
  scope: Scope,
  kind: Exclude<PatchKind, 'apply'>,
  bytes: Uint8Array,
  options: WriteOptions,
): Transform {
  checkSyntaxEarly(bytes, scope.ctx.config);
  let kept: Mechanism | undefined;
  const patch: Mechanism = (existing) => {
    const mechanism = kept ?? mechanisms[kind](scope, bytes, options);
    // A large patch is parsed again after a conflict, so that its tree is garbage while the object is stored.
    if (bytes.length < LARGE_BYTES) kept = mechanism;
    return mechanism(existing);
  };
  return (existing) => {
    if (existing === undefined) throw notFound(subject(scope), scope.name);
    return managed(scope, options, existing, patch(existing));
  };
}

/**
 * How a patch, which is noted for the audit, makes a new object of an existing one: to be called for each version that is met. What it gives has its
 * managed fields, defaults, and the name and namespace of the URL. Throws 400, 404, 409, 413 and 422 as upstream does.
 */
export function applyPatch(scope: Scope, kind: PatchKind, bytes: Uint8Array, options: WriteOptions): Transform {
  const transform =
    kind === 'apply' ? applyTransform(scope, bytes, options) : patchTransform(scope, kind, bytes, options);
  scope.ctx.audit?.requestBytes(bytes, kind === 'apply' ? 'application/yaml' : 'application/json');
  return (existing) => {
    const object = transform(existing);
    reserveForTree(scope.ctx.request, object);
    const { uid } = object.metadata;
    if (existing === undefined && uid !== undefined && uid !== '') {
      const why = `uid mismatch: the provided object specified uid ${uid}, and no existing object was found`;
      throw conflict(subject(scope), scope.name, why);
    }
    ensureNamespace(scope, object);
    checkName(scope, object);
    return object;
  };
}
