/** Recognizes the annotations that are meant for an Ingress controller, and those among them that restrict access. */
import type { KubeObject } from '../../machinery/api/object.ts';
import { trim } from '../../util/go-strings.ts';
import { spend } from '../../util/work-meter.ts';
import type { Problem } from '../resources/pod-warnings.ts';
import { isHarmlessHaproxy, isHarmlessNginx } from './snippets.ts';

export const SERVE_UNPROTECTED = 'gunwale.dev/serve-unprotected';
export const NGINX = 'nginx.ingress.kubernetes.io/';

/** To classify an annotation, and for each of its characters. */
const [ANNOTATION_STEPS, CHARACTER_STEPS] = [500, 10];

/** With their subdomains. So is any domain that has the word `ingress`. */
const CONTROLLER_DOMAINS = [
  'nginx.org',
  'nginx.com',
  'haproxy.org',
  'haproxy.com',
  'traefik.io',
  'konghq.com',
  'projectcontour.io',
  'contour.heptio.com',
  'apisix.apache.org',
  'getambassador.io',
  'higress.io',
  'zalando.org',
  'router.openshift.io',
  'route.openshift.io',
  'networking.gke.io',
  'ngrok.com',
  'bunkerweb.io',
];
const OTHER_KEYS =
  /^(?:kubernetes\.io\/ingress\.(?!class$)|(?:beta\.)?cloud\.google\.com\/(?:backend-config|app-protocols)$|service\.alpha\.kubernetes\.io\/app-protocols$)/;

/** The last words name objects or code that may hold anything, and often hold a password or an address range. */
const RESTRICTS =
  /auth|oidc|jwt|saml|mtls|client-c(?:a|ert)|verify-client|satisfy|restrict|deny|(?:^|-)block-|(?:white|black|allow|deny|block)-?list|allowed_|source-ranges?|inbound-cidrs|security-group|private-ip|tls\.options|waf|modsecurity|owasp|app-protect|polic(?:y|ies)$|middlewares|plugin|skipper-filter|backend-config/;
/** Annotations whose value is configuration of nginx or HAProxy. */
const NGINX_CODE = /^(?:configuration|server|location)-snippets?$/;
const HAPROXY_CODE = /^(?:config-(?:backend|frontend)|(?:backend|frontend)-config-snippet)$/;
/** The subjects of other controllers' annotations that do not decide who may send a request. */
const HARMLESS = [
  /^(?:(?:force-)?(?:https|ssl)-redirect|(?:redirect|http)-to-https$|http-redirect-code$)/,
  /^redirect-(?:entry-point|permanent|from(?:-code|-regex)?)$/,
  /^(?:rewrite|app-root|strip-path|preserve-host)/,
  /^(?:path-(?:handling|type|regex)|pathmatcher|use-regex|regex-priority|priority)/,
  /^(?:tls(?:$|\.certresolver|\.domains|-acme|-minimum))/,
  /^(?:ssl-(?:policy|ciphers|services|certificate|passthrough|proxy-headers)|hsts|cors|enable-cors|frame-)/,
  /^(?:content-(?:type-nosniff|security)|browser-xss|referrer-|custom-response|response-|affinity|session-cookie)/,
  /^(?:sticky|cookie-|lb-method|load-?balanc|balance)/,
  /^(?:(?:proxy-|client-|connect-|read-|write-|send-|request-|server-|idle-)*(?:timeout|buffer|body-size|max-body-size|hide-headers|pass-headers))/,
  /^(?:keepalive|max-(?:conn|fails|requests|pending)|fail-timeout|(?:num-)?retr(?:y|ies)|(?:rate-?)?limit|health)/,
  /^(?:success-codes|(?:un)?healthy-|(?:backend-|upstream-|app-|server-)?protocol|serversscheme)/,
  /^(?:server-(?:ssl|proto|tokens|alias)|secure-backends|passhostheader|nativelb|(?:websocket|grpc)-)/,
  /^(?:target-(?:type|group-attributes)|listen-ports|certificate-arn|group\.|tags|subnets|ip-address-type)/,
  /^(?:allow-http|(?:global|regional)-static-ip|managed-certificates|pre-shared-cert|backends$)/,
  /^(?:(?:https-)?(?:forwarding-rule|target-proxy)|url-map|ssl-cert$|static-ip|backend-(?:hostname|path-prefix))/,
  /^(?:connection-draining|canary|mergeable-ingress-type|service-upstream|path-rewrite|check(?:$|-)|forwarded-for)/,
  /^(?:pod-maxconn|cookie_name|termination|rule-type|actions\.ssl-redirect$|v1beta1\.FrontendConfig)/,
  /^(?:class|provider|force-https|proxy-max-temp-file-size|upstream-zone-size|disable_cookies)$/,
  /^(?:observability\.|destination-ca-certificate-secret$)/,
];
const PUBLIC_ENTRY_POINTS = /^(?:web|websecure|https?)$/;
/** Rate limits, retries and balancing share words with protections. */
const LOOKS_ALIKE =
  /(?:rate-)?limit-(?:white|allow)list|(?:retry|balancer?|ssl|restart|traffic|content-security|referrer|permissions|feature)-policy/;
const OFF = /^(?:false|off|none)$/i;
/** Turning these off restricts access. */
const GRANTS = /allow(?!-http$)|white|public|anonymous|external/;

export function isForController(key: string): boolean {
  const domain = `.${key.slice(0, Math.max(0, key.indexOf('/')))}`;
  return (
    domain.includes('ingress') || CONTROLLER_DOMAINS.some((one) => domain.endsWith(`.${one}`)) || OTHER_KEYS.test(key)
  );
}

/** Removes only ASCII white space. */
export const trimmed = (value: string): string => trim(value, ' \t\r\n');

function isKnownHarmless(name: string): boolean {
  const subject = name.replace(/^(?:ingress|router|service)\./, '');
  return HARMLESS.some((pattern) => pattern.test(subject));
}

function restrictsAccess(key: string, given: string): boolean {
  const [name, value] = [key.slice(key.indexOf('/') + 1), trimmed(given)];
  if (value === '' || LOOKS_ALIKE.test(name)) return false;
  if (NGINX_CODE.test(name)) return !isHarmlessNginx(value);
  if (HAPROXY_CODE.test(name)) return !isHarmlessHaproxy(value);
  if (OFF.test(value) && !GRANTS.test(name)) return false;
  if (name === 'scheme') return value !== 'internet-facing';
  const items = value.split(',').map(trimmed);
  if (name === 'router.entrypoints') return !items.some((one) => PUBLIC_ENTRY_POINTS.test(one));
  if (/(?:white|allow)-?list|inbound/.test(name) && items.includes('0.0.0.0/0')) return false;
  if (RESTRICTS.test(name) || name.includes('snippet')) return true;
  // The protections of ingress-nginx are all named above, and it ignores names that it does not know.
  return !key.startsWith(NGINX) && !key.startsWith('gunwale.dev/') && !isKnownHarmless(name);
}

/** A controller applies these to every path of a host, whichever Ingress has it. */
export const coversHost = (key: string): boolean =>
  /\/(?:auth-tls-|server-snippet|client-ca|config-frontend|frontend-config|router\.tls\.options)/.test(key);

/** What the annotations of an object ask for in vain. Values are never shown, because they can be secrets. */
export interface Unhonored {
  problems: Problem[];
  /** The annotations that restrict access, as messages name them. */
  protections: string[];
}

/** `reason` replaces the general one. `owner`: empty for the Ingress, or ` of the Service "web"`. */
export function addUnhonored(found: Unhonored, [key, value]: [string, string], reason?: string, owner = ''): void {
  spend(ANNOTATION_STEPS + CHARACTER_STEPS * value.length);
  const subject = `annotation "${key}"${owner}`;
  if (restrictsAccess(key, value)) found.protections.push(subject);
  else
    found.problems.push({
      reason: 'UnsupportedAnnotation',
      message: `${subject} is ignored${reason ? `: ${reason}` : ''}`,
    });
}

/** The words of Go's `strconv.ParseBool`, in any case. */
export const TRUE: RegExp = /^(?:1|t|true)$/i;

export const waivesProtections = ({ metadata }: KubeObject): boolean =>
  TRUE.test(trimmed(metadata.annotations?.[SERVE_UNPROTECTED] ?? ''));

/** For an HTTPRoute or Gateway, which has only one annotation that the edge honors. */
export function readOwnAnnotations(
  object: KubeObject,
  owner = '',
): { annotations: Unhonored; servesUnprotected: boolean } {
  const annotations: Unhonored = { problems: [], protections: [] };
  for (const [key, value] of Object.entries(object.metadata.annotations ?? {}))
    if (key === SERVE_UNPROTECTED && !/^(?:[01tf]|true|false)$/i.test(trimmed(value))) {
      const message = `annotation "${key}"${owner} is ignored: it must be "true" or "false"`;
      annotations.problems.push({ reason: 'InvalidAnnotation', message });
    } else if (key !== SERVE_UNPROTECTED && (isForController(key) || key.startsWith('gunwale.dev/')))
      addUnhonored(annotations, [key, value], '', owner);
  return { annotations, servesUnprotected: waivesProtections(object) };
}
