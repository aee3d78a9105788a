import { isObject, type JsonValue } from '../../machinery/api/object.ts';
import { JsonSyntaxError, parseJson } from '../../machinery/codec/json/json.ts';
import { jsonTypeName } from '../../machinery/codec/json/type.ts';
import { badRequest, type StatusError } from '../../machinery/status/status.ts';
import { traitsOf } from '../../protocol/cluster-traits.ts';
import { toBase64 } from '../../util/base64.ts';

/** Where the next page of a chunked list starts. */
export interface ContinueToken {
  /** Revision of the snapshot; -1: whatever is newest (an inconsistent continuation). */
  revision: number;
  /** Only keys greater than this one follow. */
  after: string;
}

/** Tokens of `default` name no tenant, as in earlier releases. */
const tenantMember = (tenant: string): string | undefined =>
  traitsOf(tenant).continueTokensHaveUid ? tenant : undefined;

/** Encodes a continue token: base64url JSON with the key relative to the list's prefix. */
export function encodeContinue(prefix: string, token: ContinueToken, tenant = 'default'): string {
  const json = JSON.stringify({
    v: 'meta.k8s.io/v1',
    rv: token.revision,
    start: `${token.after.slice(prefix.length)}\u0000`,
    cluster: tenantMember(tenant),
  });
  return toBase64(new TextEncoder().encode(json)).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
}

const refused = (why: string) => badRequest(`invalid continue token: ${why}`);
const NOT_VALID = 'continue key is not valid';

/** The bytes of unpadded base64url. Throws 400, naming the first byte that is none as Go's decoder does. */
function base64Url(text: string): Uint8Array<ArrayBuffer> {
  const strange = /[^A-Za-z0-9_-]/.exec(text);
  const at = strange?.index ?? (text.length % 4 === 1 ? text.length - 1 : undefined);
  if (at !== undefined) throw refused(`${NOT_VALID}: illegal base64 data at input byte ${at}`);
  return Uint8Array.from(atob(text.replaceAll('-', '+').replaceAll('_', '/')), (c) => c.charCodeAt(0));
}

/** The members of a token, by names in any case, as Go reads them; one that is null is left out. */
function parsed(bytes: Uint8Array): Record<string, JsonValue | undefined> {
  let value: JsonValue;
  try {
    value = parseJson(bytes).value;
  } catch (error) {
    if (error instanceof JsonSyntaxError) throw refused(`${NOT_VALID}: ${error.message}`);
    throw error;
  }
  if (isObject(value) || value === null) {
    const members = Object.entries(value ?? {}).filter(([, member]) => member !== null);
    return Object.fromEntries(members.map(([name, member]) => [name.toLowerCase(), member]));
  }
  throw refused(
    `${NOT_VALID}: json: cannot unmarshal ${jsonTypeName(value)} into Go value of type storage.continueToken`,
  );
}

function wrongMember(value: JsonValue, name: string, type: string): StatusError {
  const what = typeof value === 'number' && type === 'int64' ? `number ${value}` : jsonTypeName(value);
  return refused(
    `${NOT_VALID}: json: cannot unmarshal ${what} into Go struct field continueToken.${name} of type ${type}`,
  );
}

/** Decodes a continue token made for `prefix`. Throws 400. */
export function decodeContinue(prefix: string, token: string, tenant = 'default'): ContinueToken {
  const { v = '', rv = 0, start = '', cluster } = parsed(base64Url(token));
  if (typeof v !== 'string') throw wrongMember(v, 'v', 'string');
  if (typeof rv !== 'number' || !Number.isSafeInteger(rv)) throw wrongMember(rv, 'rv', 'int64');
  if (typeof start !== 'string') throw wrongMember(start, 'start', 'string');
  if (v !== 'meta.k8s.io/v1') throw refused(`${NOT_VALID}: server does not recognize this encoded version ${v}`);
  if (rv === 0) throw refused(`${NOT_VALID}: incorrect encoded start resourceVersion (version ${v})`);
  if (start === '') throw refused(`${NOT_VALID}: encoded start key empty (version ${v})`);
  // A key that climbs, or that no key can be, could lead out of what its list may show.
  if (/(?:^|\/)\.{0,2}(?:\/|$)/.test(start.replace(/^\//, ''))) throw refused(`${NOT_VALID}: ${start}`);
  if (cluster !== tenantMember(tenant)) throw refused('it was issued by another cluster');
  return { revision: rv, after: prefix + (start.endsWith('\u0000') ? start.slice(0, -1) : start) };
}
