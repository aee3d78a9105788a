import { groupVersionOf } from '../api/fields.ts';
import type { JsonObject, JsonValue, KubeObject } from '../api/object.ts';
import type { Release } from '../api/releases.ts';
import { DEFAULT_RELEASE } from '../api/releases.ts';
import { badRequest, unknownBodyFormat } from '../status/status.ts';
import type { ParsedValue } from './json/json.ts';
import { JsonSyntaxError, parseJson, plainValue, REQUEST_LIMITS } from './json/json.ts';
import { bodyValueLimit } from './limits.ts';
import type { ProtobufObject } from './protobuf/protobuf.ts';
import { decodeProtobuf, ProtobufError, type TypeName } from './protobuf/protobuf.ts';
import type { Decoded } from './typed.ts';
import { DecodeError, decodeTyped, decodeUntyped, isTyped, strictError } from './typed.ts';
import { unservedKinds } from './unserved.ts';
import { parseYaml, YamlSyntaxError } from './yaml/yaml.ts';

/** A request body by its media type. */
export type Body = { format: 'json' | 'yaml'; parsed: ParsedValue } | { format: 'protobuf'; decoded: ProtobufObject };

/** How unknown and repeated fields are answered. */
export type FieldValidation = 'Ignore' | 'Warn' | 'Strict';

/** The kind that an endpoint takes. */
export interface Expected {
  group: string;
  version: string;
  kind: string;
  /** Custom resources have no Go type: kind and apiVersion must be given, nothing but metadata is dropped. */
  custom: boolean;
  /** Upstream knows no other kind there (scales of custom resources), and says so of whatever else comes. */
  alone?: boolean;
  /** Whose fields and kinds are known. */
  release?: Release | undefined;
}

const FORMATS: ReadonlyMap<string, Body['format']> = new Map<string, Body['format']>([
  ['application/json', 'json'],
  ['application/yaml', 'yaml'],
  ['application/vnd.kubernetes.protobuf', 'protobuf'],
]);

/** Bytes are read as Go reads them: what is no UTF-8 becomes U+FFFD. */
const utf8 = new TextDecoder('utf-8', { fatal: false, ignoreBOM: true });

/**
 * Reads a body. Throws 415 for a media type that is not accepted, 400 for malformed content. An absent media type
 * means JSON. `expected`: what protobuf is whose envelope does not say it.
 */
export function decodeBody(bytes: Uint8Array, contentType: string, expected?: TypeName): Body {
  const format = formatOf(contentType, false);
  try {
    return read(bytes, format, expected);
  } catch (error) {
    throw badRequest(malformed(error));
  }
}

/** Throws 415 for a media type that an endpoint does not take. */
export const requireFormat = (contentType: string, expected: Expected): void => {
  formatOf(contentType, expected.custom);
};

/**
 * Reads the object of a create or update: decodes, fills in or compares kind and apiVersion, and applies
 * `fieldValidation`: Strict throws 400, Warn adds one text per finding to `warnings`. `onStrict` gives all findings of
 * an object: for custom resources the caller prunes it there, and adds what that finds.
 */
export function decodeObject(
  bytes: Uint8Array,
  contentType: string,
  expected: Expected,
  fieldValidation: FieldValidation,
  warnings: string[],
  onStrict: (decoded: Decoded) => string[] = (decoded) => decoded.strict,
): KubeObject {
  const format = formatOf(contentType, expected.custom);
  const unrecognized = (why: string) =>
    badRequest(`the object provided is unrecognized (must be of type ${expected.kind}): ${why} (${summary(bytes)})`);
  const notA = ({ kind, version }: GroupVersionKind, why: string) =>
    badRequest(`${kind} in version ${JSON.stringify(version)} cannot be handled as a ${expected.kind}: ${why}`);
  let body: Body;
  let actual: GroupVersionKind;
  try {
    body = read(bytes, format, {
      groupVersion: groupVersionOf(expected),
      kind: expected.kind,
      release: expected.release,
    });
    actual = kindOf(body);
  } catch (error) {
    const of = error instanceof ProtobufError ? error.of : undefined;
    if (of !== undefined) throw notA(parseGroupVersion(of.groupVersion, of.kind), malformed(error));
    throw unrecognized(malformed(error));
  }
  if (!expected.custom) actual = asExpected(withDefaults(actual, expected), expected);
  else if (actual.kind === '') throw unrecognized(`Object 'Kind' is missing in '${utf8.decode(bytes)}'`);
  if (expected.alone && (actual.kind !== expected.kind || groupVersionOf(actual) !== groupVersionOf(expected))) {
    const type = `${expected.version}.${expected.kind}`;
    throw badRequest(`no kind is registered for the type ${type} in scheme "pkg/runtime/scheme.go:111"`);
  }
  const cannot = (why: string) => notA(actual, why);
  if (actual.version === '' && !expected.custom)
    throw cannot(`Object 'apiVersion' is missing in '${utf8.decode(bytes)}'`);
  const decoded = decodeAs(body, actual, expected, cannot);
  const found = wrapping(cannot, () => onStrict(decoded));
  const findings = fieldValidation === 'Ignore' ? [] : found;
  if (findings.length > 0 && fieldValidation === 'Strict') throw cannot(strictError(findings));
  warnings.push(...findings);
  checkVersion(actual, expected);
  return decoded.object;
}

/**
 * What {@link decodeObject} gives for the JSON of a tree, of which only raw values are shared with the result. Undefined unless
 * it is a flawless object of the expected built-in kind, so that only that function words errors and warnings.
 */
export function decodeTree(tree: JsonObject, expected: Expected): KubeObject | undefined {
  const [apiVersion, { kind }] = [groupVersionOf(expected), expected];
  if (expected.custom || (tree.apiVersion ?? apiVersion) !== apiVersion || (tree.kind ?? kind) !== kind)
    return undefined;
  try {
    const { object, strict } = decodeTyped(plainValue(tree), apiVersion, kind, expected.release);
    return strict.length === 0 ? Object.assign(object, { kind, apiVersion }) : undefined;
  } catch (error) {
    if (error instanceof DecodeError) return undefined;
    throw error;
  }
}

/** What a body says that it is, empty where it says nothing. Throws 400 for one that cannot say it. */
export function typeOf(body: Body): { kind: string; apiVersion: string } {
  try {
    const found = kindOf(body);
    return { kind: found.kind, apiVersion: groupVersionOf(found) };
  } catch (error) {
    throw badRequest(malformed(error));
  }
}

interface GroupVersionKind {
  group: string;
  version: string;
  kind: string;
}

function decodeAs(body: Body, actual: GroupVersionKind, expected: Expected, cannot: (why: string) => Error): Decoded {
  const groupVersion = groupVersionOf(actual);
  const { release } = expected;
  if (expected.custom) {
    checkVersion(actual, expected);
    return wrapping(cannot, () => decodeUntyped(body.format === 'protobuf' ? unreachable() : body.parsed));
  }
  const other = otherKind(groupVersion, actual.kind, expected);
  if (other !== undefined) {
    // what is no such object either is told so first
    if (body.format !== 'protobuf' && isTyped(groupVersion, actual.kind, release))
      wrapping(cannot, () => decodeTyped(body.parsed, groupVersion, actual.kind, release));
    throw cannot(other);
  }
  // A version that is not served is refused below; until then it is read as the one that is.
  const typed = isTyped(groupVersion, actual.kind, release) ? groupVersion : groupVersionOf(expected);
  const decoded =
    body.format === 'protobuf'
      ? { object: body.decoded.object, strict: [] }
      : wrapping(cannot, () => decodeTyped(body.parsed, typed, actual.kind, release));
  decoded.object.kind = expected.kind;
  decoded.object.apiVersion = groupVersionOf(expected);
  return decoded;
}

/** Options of requests, which every group and version has. */
const OPTIONS = /^(Create|Delete|Get|List|Patch|Update)Options$/;

/** What upstream says of an object of another kind than the endpoint's, by whether it knows it; undefined: it is of that. */
export function otherKind(
  groupVersion: string,
  kind: string,
  expected: Pick<Expected, 'group' | 'kind' | 'release'>,
): string | undefined {
  const { release } = expected;
  const unserved = unservedKinds(groupVersion, release ?? DEFAULT_RELEASE);
  const isOptions = OPTIONS.test(kind) && (unserved.length > 0 || isTyped(groupVersion, 'DeleteOptions', release));
  if (!isTyped(groupVersion, kind, release) && !unserved.includes(kind) && !isOptions)
    return `no kind ${JSON.stringify(kind)} is registered for version ${JSON.stringify(groupVersion)} in scheme "pkg/runtime/scheme.go:111"`;
  if (kind === expected.kind) return undefined;
  const version = isOptions ? 'v1' : groupVersion.slice(groupVersion.indexOf('/') + 1);
  return `converting (${version}.${kind}) to (${expected.group.split('.')[0] || 'core'}.${expected.kind}): unknown conversion`;
}

function wrapping<T>(cannot: (why: string) => Error, decode: () => T): T {
  try {
    return decode();
  } catch (error) {
    if (error instanceof DecodeError) throw cannot(error.message);
    throw error;
  }
}

function unreachable(): never {
  throw new TypeError('a custom resource has no protobuf form');
}

function formatOf(contentType: string, custom: boolean): Body['format'] {
  const [mediaType = ''] = contentType.split(';');
  const name = mediaType.trim().toLowerCase();
  const format = name === '' ? 'json' : FORMATS.get(name);
  if (format === undefined || (custom && format === 'protobuf')) throw unknownBodyFormat([...FORMATS.keys()]);
  return format;
}

function read(bytes: Uint8Array, format: Body['format'], expected?: TypeName): Body {
  if (format === 'protobuf') return { format, decoded: decodeProtobuf(bytes, expected) };
  const values = bodyValueLimit();
  return {
    format,
    parsed: format === 'json' ? parseJson(bytes, { ...REQUEST_LIMITS, values }) : parseYaml(bytes, values),
  };
}

/** The text of a reading error; anything else is a fault of the server and passes through. */
function malformed(error: unknown): string {
  if (error instanceof JsonSyntaxError) return `couldn't get version/kind; json parse error: ${error.message}`;
  if (error instanceof YamlSyntaxError || error instanceof ProtobufError || error instanceof DecodeError)
    return error.message;
  throw error;
}

const TYPE_META = String.raw`struct { APIVersion string "json:\"apiVersion,omitempty\""; Kind string "json:\"kind,omitempty\"" }`;

/** Throws {@link DecodeError} with upstream's text for a body that cannot say what it is. */
function kindOf(body: Body): GroupVersionKind {
  if (body.format === 'protobuf') return parseGroupVersion(body.decoded.groupVersion, body.decoded.kind);
  const { value } = body.parsed;
  if (value !== null && (typeof value !== 'object' || Array.isArray(value))) {
    const type = Array.isArray(value)
      ? 'array'
      : typeof value === 'boolean'
        ? 'bool'
        : typeof value === 'string'
          ? 'string'
          : 'number';
    throw cannotUnmarshal(`${type} into Go value of type ${TYPE_META}`);
  }
  const kind = stringMember(value, 'kind');
  return parseGroupVersion(stringMember(value, 'apiVersion'), kind);
}

function stringMember(value: JsonObject | null, key: string): string {
  const member: JsonValue | undefined = value !== null && Object.hasOwn(value, key) ? value[key] : undefined;
  if (member === undefined || member === null) return '';
  if (typeof member === 'string') return member;
  const type = Array.isArray(member)
    ? 'array'
    : typeof member === 'boolean'
      ? 'bool'
      : typeof member === 'object'
        ? 'object'
        : 'number';
  throw cannotUnmarshal(`${type} into Go struct field .${key} of type string`);
}

function cannotUnmarshal(what: string): DecodeError {
  return new DecodeError(`couldn't get version/kind; json parse error: json: cannot unmarshal ${what}`);
}

function parseGroupVersion(text: string, kind: string): GroupVersionKind {
  if (text === '' || text === '/') return { group: '', version: '', kind };
  const parts = text.split('/');
  if (parts.length > 2) throw new DecodeError(`unexpected GroupVersion string: ${text}`);
  const [first = '', second] = parts;
  return second === undefined ? { group: '', version: first, kind } : { group: first, version: second, kind };
}

/** Upstream fills in what is missing, but a group is only filled in together with its version. */
function withDefaults(actual: GroupVersionKind, expected: Expected): GroupVersionKind {
  const kind = actual.kind === '' ? expected.kind : actual.kind;
  if (actual.version !== '') return { ...actual, kind };
  if (actual.group === '') return { group: expected.group, version: expected.version, kind };
  return { group: actual.group, version: actual.group === expected.group ? expected.version : '', kind };
}

/** Older versions of a kind, of the same shape, that its endpoint takes too. */
const TWINS: ReadonlyMap<string, readonly string[]> = new Map([['policy/v1 Eviction', ['v1beta1']]]);

function asExpected(actual: GroupVersionKind, expected: Expected): GroupVersionKind {
  const { group, version, kind } = expected;
  const twins = TWINS.get(`${group}/${version} ${kind}`) ?? [];
  const isTwin = actual.group === group && actual.kind === kind && twins.includes(actual.version);
  return isTwin ? { group, version, kind } : actual;
}

function checkVersion(actual: GroupVersionKind, expected: Expected): void {
  if (actual.group === expected.group && actual.version === expected.version) return;
  throw badRequest(
    `the API version in the data (${groupVersionOf(actual)}) does not match the expected API version (${groupVersionOf(expected)})`,
  );
}

const SUMMARY_BYTES = 30;

/** How upstream shows the start of a body in an error: as text when it looks like JSON, else in hexadecimal. */
function summary(bytes: Uint8Array): string {
  if (bytes.length === 0) return '<empty>';
  const head = bytes.subarray(0, SUMMARY_BYTES);
  const shown =
    bytes[0] === 0x7b ? utf8.decode(head) : head.reduce((hex, b) => hex + b.toString(16).padStart(2, '0'), '');
  return bytes.length > SUMMARY_BYTES ? `${shown} ...` : shown;
}
