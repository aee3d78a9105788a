import type { JsonObject, KubeObject } from '../api/object.ts';
import { EmptyList, omitEmpty } from '../api/object.ts';
import type { Release } from '../api/releases.ts';
import { quote } from '../status/status.ts';
import { DecodeError, Decoder } from './decoder.ts';
import { type Literals, overflowing } from './json/floats.ts';
import type { ParsedValue } from './json/json.ts';
import { plainValue } from './json/json.ts';
import { MAX_FINDINGS } from './limits.ts';
import { numberFault } from './numbered.ts';
import { message, messageName } from './plan.ts';

export { DecodeError };

/** A decoded object, and what a strict reading finds: `unknown field "spec.x"`, `duplicate field "metadata.name"`, in order. */
export interface Decoded {
  object: KubeObject;
  strict: string[];
  /** Of a custom resource only. */
  literals?: Literals;
}

const OBJECT_META = 'k8s.io.apimachinery.pkg.apis.meta.v1.ObjectMeta';

/**
 * Decodes a tree as the built-in kind, as Go's decoder leaves it: zero and unknown fields dropped, quantities and times
 * canonical, fields that are always serialised present. Lists and maps that came empty stay (see {@link EmptyList}) until
 * `arrange` gives the object the form that it is stored in.
 * Throws {@link DecodeError}, and a TypeError for a kind without a Go type. Without `release`, the fields of every
 * release are known.
 */
export function decodeTyped(parsed: ParsedValue, groupVersion: string, kind: string, release?: Release): Decoded {
  const name = messageName(groupVersion, kind, release);
  if (name === undefined) throw new TypeError(`no type for ${groupVersion} ${kind}`);
  const decoder = new Decoder(parsed);
  const object = decoder.struct(message(name, release), parsed.value ?? {}) as KubeObject;
  if (kind === 'CustomResourceDefinition') refuseOverflow(parsed);
  const fault = numberFault(groupVersion, kind, object);
  if (fault !== undefined) throw new DecodeError(fault);
  return { object, strict: [...parsed.strict, ...decoder.findings] };
}

/**
 * The same for what a strategic merge patch gives, which upstream converts field by field from an untyped map: whole
 * numbers lose the bits that do not fit, and errors name kinds instead of fields. The object's `kind` and `apiVersion`
 * are those asked for. Throws {@link DecodeError}.
 */
export function restoreTyped(value: JsonObject, groupVersion: string, kind: string, release?: Release): Decoded {
  const name = messageName(groupVersion, kind, release);
  if (name === undefined) throw new TypeError(`no type for ${groupVersion} ${kind}`);
  const decoder = new Decoder(plainValue(null), { restoring: true });
  const object = decoder.struct(message(name, release), value) as KubeObject;
  return { object: { ...object, apiVersion: groupVersion, kind }, strict: decoder.findings.sort() };
}

/** Whether a kind has a Go type. */
export function isTyped(groupVersion: string, kind: string, release?: Release): boolean {
  return messageName(groupVersion, kind, release) !== undefined;
}

/**
 * Decodes a tree of a custom resource: its metadata as Go's ObjectMeta, the rest as it stands (whole floats within 64
 * bits are integers here anyway). The value must be an object. Throws {@link DecodeError} for bad metadata.
 */
export function decodeUntyped(parsed: ParsedValue): Decoded {
  const value = parsed.value as JsonObject;
  refuseOverflow(parsed);
  const decoder = new Decoder({ ...parsed, entries: new Map() }, { at: 'metadata' });
  const metadata = omitEmpty(decoder.struct(message(OBJECT_META), value.metadata ?? {}));
  const duplicates = parsed.duplicates.map((path) => `duplicate field ${quote(path)}`);
  const strict = [...new Set([...parsed.strict, ...duplicates, ...decoder.findings])].slice(0, MAX_FINDINGS);
  return {
    object: { ...value, metadata } as KubeObject,
    strict,
    ...(parsed.literals.size > 0 && { literals: parsed.literals }),
  };
}

/** Throws {@link DecodeError} for a number beyond float64. `target`: what Go would decode it into. */
export function refuseOverflow({ literals }: ParsedValue, target = 'value'): void {
  const literal = literals.size === 0 ? undefined : overflowing(literals);
  if (literal !== undefined)
    throw new DecodeError(`json: cannot unmarshal number ${literal} into Go ${target} of type float64`);
}

/** `strict decoding error: a, b`. YAML's own findings are one error upstream, a line for each. */
export function strictError(findings: readonly string[]): string {
  const yaml = findings.filter((finding) => finding.startsWith('line '));
  const fields = findings.filter((finding) => !finding.startsWith('line '));
  const first =
    yaml.length === 0 ? [] : [['yaml: unmarshal errors:', ...yaml.map((finding) => `  ${finding}`)].join('\n')];
  return `strict decoding error: ${[...first, ...fields].join(', ')}`;
}
