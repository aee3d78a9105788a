/** The annotations of ingress-nginx that the edge honors, with the meaning that its manual gives them. */
import type { KubeObject } from '../../machinery/api/object.ts';
import { ownValue } from '../../util/own.ts';
import { userRegex } from '../../util/user-regex.ts';
import { contained, spend } from '../../util/work-meter.ts';
import { isApplicationCookie } from './cookies.ts';
import {
  addUnhonored,
  isForController,
  NGINX,
  SERVE_UNPROTECTED,
  TRUE,
  trimmed,
  type Unhonored,
} from './protections.ts';
import { MAX_TARGET_LENGTH } from './target.ts';
import { isKnownVariable, mostRepeatedIn, variablesIn } from './variables.ts';

const MAX_VALUE_LENGTH = 2_048;
/** With these, the affinity cookie stays within the 4,096 bytes that browsers keep. */
const [MAX_COOKIE_NAME, MAX_COOKIE_PATH] = [256, 1_024];
/** A value as long as nginx's default request line fits this often. */
const UNREMARKABLE_REPEATS = 4;
const CHARACTER_STEPS = 50;

/** A `rewrite-target` to which the visitor is sent, instead of the request to a pod. */
export const REDIRECTING_TARGET: RegExp = /^(?:https?|\$scheme):\/\//;

/** Which requests a canary takes from the Ingress that has its path. */
export interface Canary {
  /** The share of the requests that neither the header nor the cookie decides, from 0 to 1. */
  weight: number;
  /** In lower case. */
  header: string | undefined;
  headerValue: string | undefined;
  headerPattern: string | undefined;
  cookie: string | undefined;
}

export interface Options {
  usesRegex: boolean;
  rewriteTarget: string | undefined;
  forwardedPrefix: string | undefined;
  appRoot: string | undefined;
  redirect: { status: number; location: string; annotation: string } | undefined;
  /** Replaces the start of a response's `Location`. */
  proxyRedirect: { from: string; to: string } | undefined;
  /** Overrides the `appProtocol` of the Service. */
  scheme: 'http' | 'https' | undefined;
  affinityCookie: { name: string; attributes: string } | undefined;
  /** Requests for which this template gives the same text go to the same pod. */
  hashBy: string | undefined;
  servesUnprotected: boolean;
  canary: Canary | undefined;
  /** Each host also stands for itself with or without `www.`. That name is not served, but redirects to it are kept. */
  hasWwwTwin: boolean;
}

/** Returns what is wrong with a value. */
type Check = (value: string) => string | undefined;

const matching =
  (pattern: RegExp, expected: string): Check =>
  (value) =>
    pattern.test(value) ? undefined : `it must be ${expected}`;

const atMost =
  (length: number, check: Check): Check =>
  (value) =>
    value.length > length ? `it exceeds ${length} characters` : check(value);

const template =
  (start: RegExp, expected: string): Check =>
  (value) => {
    const unknown = variablesIn(value).find((name) => !isKnownVariable(name));
    if (unknown !== undefined) return `the variable $${unknown} is not supported`;
    return start.test(value) && !/[\s\p{Cc}]/u.test(value) ? undefined : `it must be ${expected}`;
  };

const FALSE = /^(?:0|f|false)$/i;
const isBoolean = matching(/^(?:[01tf]|true|false)$/i, '"true" or "false"');
const isSeconds = matching(/^\d{1,9}$/, 'a number of seconds');
const isCount = matching(/^\d{1,9}$/, 'a whole number');
const isPath = matching(/^\/[\x21-\x3a\x3c-\x7e]*$/, 'a path');
const isStatus = matching(/^30[0-8]$/, 'a status from 300 to 308');
const isLocation = template(/^(?:\/|https?:\/\/|\$)/, 'a URL or a path');

const isToken = matching(/^[\w!#$%&'*+.^`|~-]+$/, 'the name of a cookie');
const isCookieName: Check = (name) =>
  isToken(name) ?? (isApplicationCookie(`${name}=`) ? undefined : 'that name is reserved');

const ANY = /^/;
const HTTPS_ONLY = 'the edge always redirects HTTP to HTTPS';
const STREAMS = 'the edge streams bodies';
const TIMEOUT = 'the edge ends a request that is silent for 2 minutes';

/** Annotations that need no work, if they have a value that describes what the edge does anyway. */
const FIXED: Readonly<Record<string, [satisfiedBy: RegExp | undefined, otherwise?: string]>> = {
  'ssl-redirect': [TRUE, HTTPS_ONLY],
  'force-ssl-redirect': [ANY],
  'preserve-trailing-slash': [TRUE],
  'proxy-body-size': [/^0[kmg]?$/i, "only Cloudflare's limit for uploads applies"],
  'proxy-buffering': [/^off$/, STREAMS],
  'proxy-request-buffering': [/^off$/, STREAMS],
  'proxy-buffer-size': [ANY],
  'proxy-buffers-number': [ANY],
  'client-body-buffer-size': [ANY],
  'proxy-http-version': [/^1\.1$/, 'pods get HTTP/1.1'],
  'proxy-read-timeout': [/^120$/, TIMEOUT],
  'proxy-send-timeout': [/^120$/, TIMEOUT],
  'affinity-mode': [/^persistent$/, 'a session stays with its pod while that is ready'],
  'session-cookie-change-on-failure': [TRUE, 'a session moves when its pod fails'],
  'enable-cors': [FALSE, 'the application must send its own CORS headers'],
  'ssl-passthrough': [FALSE, 'TLS ends at the edge, which then uses HTTPS to the pod'],
  'from-to-www-redirect': [FALSE, 'only generated names are served'],
  'server-alias': [undefined, 'only generated names are served'],
  canary: [FALSE, 'traffic is not split, and this Ingress has a URL of its own'],
};

/** An annotation that nothing has read is reported, so none is ignored in silence. */
class Reader {
  readonly found: Unhonored = { problems: [], protections: [] };
  readonly #unread: Map<string, string>;

  constructor({ metadata }: KubeObject) {
    const entries = Object.entries(metadata.annotations ?? {});
    this.#unread = new Map(entries.filter(([key]) => isForController(key) || key.startsWith('gunwale.dev/')));
  }

  /** Undefined if it is absent, empty or invalid. */
  read(name: string, check: Check): string | undefined {
    const key = name.includes('/') ? name : NGINX + name;
    const value = trimmed(this.#unread.get(key) ?? '');
    this.#unread.delete(key);
    if (!value) return undefined;
    spend(CHARACTER_STEPS * Math.min(value.length, MAX_VALUE_LENGTH));
    const fault = atMost(MAX_VALUE_LENGTH, check)(value);
    if (fault === undefined) return value;
    this.found.problems.push({ reason: 'InvalidAnnotation', message: `annotation "${key}" is ignored: ${fault}` });
    return undefined;
  }

  /** As {@link read}. It also reports a template that ordinary requests would expand beyond the limit. */
  readTemplate(name: string, check: Check): string | undefined {
    const value = this.read(name, check);
    const { name: variable, count = 0 } = mostRepeatedIn(value ?? '') ?? {};
    if (count <= UNREMARKABLE_REPEATS) return value;
    const outcome = `so a request gets 414 if that is longer than about ${Math.floor(MAX_TARGET_LENGTH / count)} characters`;
    const message = `annotation "${NGINX}${name}" has $${variable} ${count} times, ${outcome}`;
    this.found.problems.push({ reason: 'LargeExpansion', message });
    return value;
  }

  isOn(name: string): boolean {
    return TRUE.test(this.read(name, isBoolean) ?? '');
  }

  reportRest(): void {
    for (const [key, value] of this.#unread) {
      const [satisfiedBy, otherwise] = ownValue(FIXED, key.slice(key.indexOf('/') + 1)) ?? [];
      if (!satisfiedBy?.test(value)) addUnhonored(this.found, [key, value], otherwise);
    }
  }
}

function affinityCookieOf(reader: Reader): Options['affinityCookie'] {
  if (reader.read('affinity', matching(/^cookie$/, '"cookie"')) === undefined) return undefined;
  const name = reader.read('session-cookie-name', atMost(MAX_COOKIE_NAME, isCookieName));
  const [maxAge, expires] = ['max-age', 'expires'].map((one) => reader.read(`session-cookie-${one}`, isSeconds));
  const sameSite = reader.read('session-cookie-samesite', matching(/^(?:None|Lax|Strict)$/i, 'None, Lax or Strict'));
  // Every response goes over HTTPS.
  reader.read('session-cookie-secure', isBoolean);
  const attributes = [
    (maxAge ?? expires) && `Max-Age=${maxAge ?? expires}`,
    `Path=${reader.read('session-cookie-path', atMost(MAX_COOKIE_PATH, isPath)) ?? '/'}`,
    'Secure; HttpOnly',
    sameSite && `SameSite=${sameSite}`,
  ];
  return { name: name ?? 'INGRESSCOOKIE', attributes: attributes.filter(Boolean).join('; ') };
}

const REDIRECTS = { 'temporal-redirect': 302, 'permanent-redirect': 301 };

function redirectOf(reader: Reader, { metadata }: KubeObject): Options['redirect'] {
  for (const [name, status] of Object.entries(REDIRECTS)) {
    const location = reader.readTemplate(name, isLocation);
    if (location !== undefined)
      return { location, annotation: name, status: Number(reader.read(`${name}-code`, isStatus) ?? status) };
  }
  // A redirect keeps every visitor from the pods, so ignoring it would open them.
  for (const name of Object.keys(REDIRECTS))
    if (trimmed(metadata.annotations?.[NGINX + name] ?? ''))
      reader.found.protections.push(`annotation "${NGINX}${name}"`);
  return undefined;
}

/** A target that is a URL redirects every visitor, so ignoring it would open the pods too. */
function rewriteTargetOf(reader: Reader, { metadata }: KubeObject): string | undefined {
  const [target, key] = [reader.readTemplate('rewrite-target', isLocation), `${NGINX}rewrite-target`];
  if (target === undefined && REDIRECTING_TARGET.test(trimmed(metadata.annotations?.[key] ?? '')))
    reader.found.protections.push(`annotation "${key}"`);
  return target;
}

function proxyRedirectOf(reader: Reader): Options['proxyRedirect'] {
  const from = reader.readTemplate(
    'proxy-redirect-from',
    template(/^[^~]/, 'the start of a URL, not a regular expression'),
  );
  if (from === undefined || from === 'off' || from === 'default') return undefined;
  const to = reader.readTemplate('proxy-redirect-to', isLocation);
  if (to !== undefined) return { from, to };
  addUnhonored(reader.found, [`${NGINX}proxy-redirect-from`, from], 'it needs a valid proxy-redirect-to');
  return undefined;
}

function schemeOf(reader: Reader, { metadata }: KubeObject): Options['scheme'] {
  const check = matching(/^(?:https?|auto_http)$/i, 'HTTP or HTTPS, because pods get only HTTP/1.1');
  const protocol = reader.read('backend-protocol', check)?.toLowerCase();
  if (protocol === 'https' || TRUE.test(metadata.annotations?.[`${NGINX}ssl-passthrough`] ?? '')) return 'https';
  return protocol === 'http' ? 'http' : undefined;
}

const isPattern: Check = (value) =>
  contained(
    () => (typeof userRegex(value) === 'string' ? 'it must be a regular expression in RE2 syntax' : undefined),
    () => 'it is too large',
  );

function canaryOf(reader: Reader): Canary | undefined {
  if (!reader.isOn('canary')) return undefined;
  const [weight = 0, total = 0] = ['weight', 'weight-total'].map((one) =>
    Number(reader.read(`canary-${one}`, isCount) ?? 0),
  );
  const header = reader.read('canary-by-header', matching(/^[\w-]+$/, 'the name of a header'))?.toLowerCase();
  const headerValue = header && reader.read('canary-by-header-value', () => undefined);
  const headerPattern = header && !headerValue ? reader.read('canary-by-header-pattern', isPattern) : undefined;
  const cookie = reader.read('canary-by-cookie', isCookieName);
  // ingress-nginx takes no total below 100.
  return { weight: Math.min(1, weight / Math.max(100, total)), header, headerValue, headerPattern, cookie };
}

/** A canary gets the protections of the Ingress that has its path, and a minion those of its master. */
export function roleOf({ metadata: { annotations = {} } }: KubeObject): 'canary' | 'master' | 'minion' | undefined {
  const isCanary = ([key, value]: [string, string]): boolean =>
    key.endsWith('/canary') && isForController(key) && TRUE.test(trimmed(value));
  if (Object.entries(annotations).some(isCanary)) return 'canary';
  const type = trimmed(annotations['nginx.org/mergeable-ingress-type'] ?? '');
  return type === 'master' || type === 'minion' ? type : undefined;
}

export function readAnnotations(ingress: KubeObject): Unhonored & { options: Options } {
  const reader = new Reader(ingress);
  const options: Options = {
    usesRegex: reader.isOn('use-regex'),
    rewriteTarget: rewriteTargetOf(reader, ingress),
    forwardedPrefix: reader.readTemplate('x-forwarded-prefix', template(/^[/$]/, 'a path')),
    appRoot: reader.read('app-root', isPath),
    redirect: redirectOf(reader, ingress),
    proxyRedirect: proxyRedirectOf(reader),
    scheme: schemeOf(reader, ingress),
    affinityCookie: affinityCookieOf(reader),
    hashBy: reader.readTemplate('upstream-hash-by', template(ANY, 'text without spaces')),
    servesUnprotected: reader.isOn(SERVE_UNPROTECTED),
    canary: canaryOf(reader),
    hasWwwTwin: TRUE.test(trimmed(ingress.metadata.annotations?.[`${NGINX}from-to-www-redirect`] ?? '')),
  };
  reader.reportRest();
  return { ...reader.found, options };
}
