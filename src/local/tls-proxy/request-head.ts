import { joinable } from '../../apiserver/request/repeated.ts';
import { LOCAL_INGRESS_DOMAIN, labelBelow } from '../../machinery/meta/ingress.ts';
import { trim } from '../../util/go-strings.ts';

/** A header. Its name is in lower case. */
export interface Field {
  name: string;
  value: string;
}

export interface RequestHead {
  method: string;
  path: string;
  fields: Field[];
  /** For an Ingress. Nothing that the front does for the API applies to it. */
  forApplication?: boolean;
}

/** An answer of the front itself, to a request that the Worker did not take. */
export interface Refusal {
  status: number;
  /** Of the Status in the body; the status line carries the same in words. */
  reason: string;
  message: string;
  /** The Status has empty details. */
  details?: boolean;
  retryAfterSeconds?: number;
  /** The body is the message alone. */
  plainText?: boolean;
}

/** The parts of a request as they came in. */
export interface IncomingHead extends RequestHead {
  host: string;
}

/** The most that the headers of a request may take, as for kube-apiserver; the Worker's runtime answers 431 before. */
export const MAX_HEADER_BYTES = 1_048_896;

const NAME = /^:?[!#$%&'*+\-.^_`|~0-9a-z]+$/;
const METHOD = /^[!#$%&'*+\-.^_`|~0-9A-Za-z]+$/;
const VALUE = /^[\t\x20-\x7e\x80-\xff]*$/;
const TARGET = /^\/[\x21-\x7e]*$/;
const ABSOLUTE = /^https?:\/\/[^/?#]*/i;
const MALFORMED_ESCAPE = /^[^?]*%(?![0-9a-f]{2})/i;
const HOST = /^[A-Za-z0-9\-._~%:[\]]*$/;
/** Headers of which the first counts, as for Go's server. */
const FIRST = new Set(['authorization', 'impersonate-user', 'impersonate-uid', 'x-remote-user', 'x-remote-uid']);
/** Any other header may be one in which a cluster's front proxy lists groups, whose values the Worker must tell apart. */
const STANDARD = /^((accept|content|if|sec)(-|$)|(audit-id|cache-control|user-agent|x-forwarded-for)$)/;
/** Whether a value may name a server. */
export const isHost = (value: string): boolean => HOST.test(value);

export const isApplicationHost = (host: string): boolean => labelBelow(host, LOCAL_INGRESS_DOMAIN) !== undefined;

/** Hop-by-hop headers. */
export const CONNECTION_HEADERS: ReadonlySet<string> = new Set([
  'connection',
  'proxy-connection',
  'keep-alive',
  'transfer-encoding',
  'upgrade',
  'te',
  'trailer',
  'http2-settings',
]);
/** What Cloudflare's edge would set (`cf-*`) never comes from a client. */
const DROPPED = /^(:|cf-|host$|expect$)/;

/** From Node's `rawHeaders`. */
export function fieldsOf(raw: readonly string[]): Field[] {
  const fields: Field[] = [];
  for (let i = 0; i < raw.length; i += 2) fields.push({ name: raw[i]!.toLowerCase(), value: raw[i + 1]! });
  return fields;
}

/** Node.js rejects a `Content-Disposition` in UTF-8 that follows `Content-Length`. */
export const lengthLast = (fields: readonly Field[]): Field[] =>
  fields.toSorted((a, b) => Number(a.name === 'content-length') - Number(b.name === 'content-length'));

export const headerLines = (fields: readonly Field[]): string =>
  fields.map(({ name, value }) => `${name}: ${value}\r\n`).join('');

/**
 * A request's target as it goes to the Worker: from the path on, with the bytes escaped that Go's server takes for a part
 * of it and the Worker's runtime does not. Undefined for one that cannot be read.
 */
export function passedTarget(target: string): string | undefined {
  if (target === '*') return '/*';
  const path = target.replace(/[ #\x80-\xff]/g, (c) => `%${c.charCodeAt(0).toString(16).padStart(2, '0')}`);
  return TARGET.test(path) && !MALFORMED_ESCAPE.test(path) ? path : undefined;
}

/** The path of a target that names its server too, as requests to proxies over HTTP/1.1 do. */
export const withoutServer = (target: string): string => {
  const rest = target.replace(ABSOLUTE, '');
  return rest.startsWith('/') ? rest : ABSOLUTE.test(target) ? `/${rest}` : target;
};

/** workerd rejects these characters. Browsers escape them anyway, but scripts do not. */
const escapedForWorkerd = (target: string): string =>
  target.replace(/["<>]/g, encodeURIComponent).replace(/^[^?]*/, (path) => path.replaceAll('`', '%60'));

/** The request as the Worker gets it. `client`: see {@link clientFields}; a host among them replaces the request's. */
export function passedHead({ method, path, host, fields }: IncomingHead, client: readonly Field[]): RequestHead {
  const passed: Field[] = client.some(({ name }) => name === 'host')
    ? []
    : [{ name: 'host', value: host || 'localhost' }];
  const forApplication = isApplicationHost(host);
  const cookies: string[] = [];
  const seen = new Set<string>();
  for (const { name, value } of fields) {
    if (CONNECTION_HEADERS.has(name) || DROPPED.test(name) || seen.has(name)) continue;
    if (FIRST.has(name) && !forApplication) seen.add(name);
    if (name === 'cookie') cookies.push(value);
    else
      passed.push({ name, value: forApplication || STANDARD.test(name) || FIRST.has(name) ? value : joinable(value) });
  }
  if (cookies.length > 0) passed.push({ name: 'cookie', value: cookies.join('; ') });
  return {
    method: forApplication ? method : passedMethod(method),
    path: forApplication ? escapedForWorkerd(path) : path,
    fields: [...passed, ...client],
    forApplication,
  };
}

/**
 * Go's HTTP/2 server keeps blanks around a value, which cannot be passed on. They are dropped where they mean nothing. Any
 * other header may name an identity, so {@link refusal} rejects it.
 */
export const withoutBlanks = ({ name, value }: Field): Field => ({
  name,
  value: name === 'authorization' || STANDARD.test(name) ? trim(value, ' \t') : value,
});

/** RFC 9110, 5.5. */
const isField = ({ name, value }: Field): boolean =>
  NAME.test(name) && VALUE.test(value) && !/^[ \t]|[ \t]$/.test(value);

/** Why a request cannot be passed on, if so. */
export function refusal({ method, path, host, fields }: IncomingHead): Refusal | undefined {
  if (method === 'CONNECT') return { status: 405, reason: 'MethodNotAllowed', message: 'CONNECT is not supported' };
  const good = METHOD.test(method) && TARGET.test(path) && isHost(host) && fields.every(isField);
  return good ? undefined : { status: 400, reason: 'BadRequest', message: 'malformed request line or headers' };
}

const METHODS = new Set(['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS']);

/**
 * The method under which a request goes to the Worker. workerd answers 501 by itself to any that it does not know, so that
 * they go as one that it knows and the API does not: who asks is refused as by the API.
 */
const passedMethod = (method: string): string => (METHODS.has(method) ? method : 'PROPFIND');

/** Headers that the front adds: who the client is. Constant for a connection. `certificates` (DER): its own and its chain. */
export function clientFields(cfBlobHeader: string, certificates: readonly Buffer[], address: string): Field[] {
  return fieldsOf([cfBlobHeader, cfBlob(certificates), 'cf-connecting-ip', address]);
}

/** What the Worker finds as `request.cf`, of a client with these certificates (DER): its own and its chain. */
export const cfBlob = (certificates: readonly Buffer[]): string =>
  JSON.stringify({ tlsClientAuth: tlsClientAuth(certificates) });

/** The longest certificate and the longest chain that Cloudflare's edge hands on, in bytes of their RFC 9440 forms. */
const MAX_CERTIFICATE_BYTES = 10 * 1024;
const MAX_CHAIN_BYTES = 16 * 1024;

const byteSequence = (der: Buffer): string => `:${der.toString('base64')}:`;

function tlsClientAuth([certificate, ...chain]: readonly Buffer[]): Record<string, unknown> {
  if (!certificate) return { certPresented: '0', certRFC9440: '', certRFC9440TooLarge: false };
  const [text, chainText] = [byteSequence(certificate), chain.map(byteSequence).join(', ')];
  const [tooLarge, chainTooLarge] = [text.length > MAX_CERTIFICATE_BYTES, chainText.length > MAX_CHAIN_BYTES];
  return {
    certPresented: '1',
    certRFC9440: tooLarge ? '' : text,
    certRFC9440TooLarge: tooLarge,
    certChainRFC9440: chainTooLarge ? '' : chainText,
    certChainRFC9440TooLarge: chainTooLarge,
  };
}
