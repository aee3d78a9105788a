/** The registered claims of an ID token, as Go decodes them: names match in any case, and a wrong type is an error. */

import { isObject, type JsonObject, type JsonValue } from '../../../machinery/api/object.ts';
import { jsonTypeName } from '../../../machinery/codec/json/type.ts';
import { TokenFault } from '../token.ts';

/** `field` names the value in errors. */
type Reader<T> = (value: JsonValue, field: string) => T;
type Struct<R extends Record<string, Reader<unknown>>> = { [K in keyof R]?: ReturnType<R[K]> };

const JSON_NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/;

export const unverified = (why: string): TokenFault => new TokenFault(`oidc: verify token: oidc: ${why}`);
const malformed = (why: string): TokenFault => unverified(`failed to unmarshal claims: ${why}`);
const wrongType = (value: JsonValue, field: string, type: string): TokenFault =>
  malformed(`json: cannot unmarshal ${jsonTypeName(value)} into Go struct field ${field} of type ${type}`);

const string: Reader<string> = (value, field) => {
  if (value !== null && typeof value !== 'string') throw wrongType(value, field, 'string');
  return value ?? '';
};

const audiences: Reader<string[]> = (value, field) => {
  if (Array.isArray(value)) return value.map((item) => string(item, field));
  if (value !== null && typeof value !== 'string') throw wrongType(value, field, '[]string');
  return [value ?? ''];
};

/** Whole seconds since 1970, from a number that may be in quotes. */
const time: Reader<number> = (value, field) => {
  if (value === null) throw malformed('strconv.ParseFloat: parsing "": invalid syntax');
  if (typeof value !== 'number' && typeof value !== 'string') throw wrongType(value, field, 'json.Number');
  if (typeof value === 'string' && !JSON_NUMBER.test(value))
    throw malformed(
      `json: invalid number literal, trying to unmarshal ${JSON.stringify(JSON.stringify(value))} into Number`,
    );
  if (!Number.isFinite(Number(value))) throw malformed(`strconv.ParseFloat: parsing "${value}": value out of range`);
  return Math.trunc(Number(value));
};

function members(value: JsonValue, field: string, type: string): [string, JsonValue][] {
  if (value !== null && !isObject(value)) throw wrongType(value, field, type);
  return Object.entries(value ?? {}) as [string, JsonValue][];
}

const map =
  <T>(type: string, read: Reader<T>): Reader<Map<string, T>> =>
  (value, field) =>
    new Map(members(value, field, `map[string]${type}`).map(([key, item]) => [key, read(item, field)]));

const struct =
  <R extends Record<string, Reader<unknown>>>(prefix: string, type: string, readers: R): Reader<Struct<R>> =>
  (value, field) => {
    const result: Record<string, unknown> = {};
    for (const [key, item] of members(value, field, type)) {
      const name = key.toLowerCase();
      if (Object.hasOwn(readers, name)) result[name] = readers[name]!(item, `${prefix}.${name}`);
    }
    return result as Struct<R>;
  };

const source = struct('claimSource._claim_sources', 'oidc.claimSource', {
  endpoint: string,
  access_token: string,
  jwt: string,
});

const idToken = struct('idToken', 'oidc.idToken', {
  iss: string,
  sub: string,
  aud: audiences,
  exp: time,
  iat: time,
  nbf: (value, field): number | undefined => (value === null ? undefined : time(value, field)),
  nonce: string,
  at_hash: string,
  _claim_names: map('string', string),
  _claim_sources: map('oidc.claimSource', source),
});

export type RegisteredClaims = ReturnType<typeof idToken>;

/** Throws TokenFault for a malformed claim, and for a distributed claim without a source. */
export function registeredClaims(claims: JsonObject): RegisteredClaims {
  const registered = idToken(claims, '');
  for (const name of registered._claim_names?.values() ?? []) {
    if (name === '') throw unverified('failed to obtain source from claim name');
    if (!registered._claim_sources?.has(name)) throw unverified('source does not exist');
  }
  return registered;
}
