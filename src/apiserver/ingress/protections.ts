/** Recognizes the annotations that are meant for an Ingress controller, and those among them that restrict access. */
import type { Problem } from '../resources/pod-warnings.ts';

export const SERVE_UNPROTECTED = 'gunwale.dev/serve-unprotected';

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
  /auth|oidc|jwt|(?:white|black|allow|deny|block)-?list|allowed_|source-ranges?|inbound-cidrs|security-group|private-ip|tls\.options|waf|modsecurity|owasp|app-protect|polic(?:y|ies)$|middlewares|plugin|skipper-filter|backend-config/;
/** Annotations whose value is configuration of nginx or HAProxy. */
const IS_CODE = /snippet|^config-/;
const RESTRICTING_DIRECTIVE =
  /^(?:deny |auth_|satisfy |internal$|limit_except |access_by_lua|ssl_verify_client |return 4|(?:http|tcp)-request .*(?:deny|auth|reject))/;
/** Rate limits, retries and balancing share words with protections. */
const LOOKS_ALIKE =
  /(?:rate-)?limit-(?:white|allow)list|(?:retry|balancer?|ssl|restart|traffic|content-security|referrer|permissions|feature)-policy/;
const OFF = /^(?:|false|off|none)$/i;

export function isForController(key: string): boolean {
  const domain = `.${key.slice(0, Math.max(0, key.indexOf('/')))}`;
  return (
    domain.includes('ingress') || CONTROLLER_DOMAINS.some((one) => domain.endsWith(`.${one}`)) || OTHER_KEYS.test(key)
  );
}

/** A `return` under a condition may lead to a sign-in. */
function codeRestricts(code: string): boolean {
  const statements = code.split(/[;{}\n]/).map((one) => one.replace(/\s+/g, ' ').trim());
  const has = (start: string): boolean => statements.some((one) => one.startsWith(start));
  return statements.some((one) => RESTRICTING_DIRECTIVE.test(one)) || (has('if') && has('return '));
}

function restrictsAccess(key: string, value: string): boolean {
  const name = key.slice(key.indexOf('/') + 1);
  if (OFF.test(value.trim()) || LOOKS_ALIKE.test(name)) return false;
  if (IS_CODE.test(name) && codeRestricts(value)) return true;
  if (name.startsWith('conditions.')) return value.includes('source-ip');
  if (name === 'scheme') return value === 'internal';
  const allowsAll =
    /(?:white|allow)-?list|inbound/.test(name) && value.split(',').some((one) => one.trim() === '0.0.0.0/0');
  return RESTRICTS.test(name) && !allowsAll;
}

/** nginx applies these to every path of a host, whichever Ingress has it. */
export const coversHost = (key: string): boolean => /\/(?:auth-tls-|server-snippet)/.test(key);

/** What the annotations of an object ask for in vain. Values are never shown, because they can be secrets. */
export interface Unhonored {
  problems: Problem[];
  /** The annotations that restrict access, as messages name them. */
  protections: string[];
}

/** `reason` replaces the general one. `owner`: empty for the Ingress, or ` of the Service "web"`. */
export function addUnhonored(found: Unhonored, [key, value]: [string, string], reason?: string, owner = ''): void {
  const subject = `annotation "${key}"${owner}`;
  if (restrictsAccess(key, value)) found.protections.push(subject);
  else
    found.problems.push({
      reason: 'UnsupportedAnnotation',
      message: `${subject} is ignored${reason ? `: ${reason}` : ''}`,
    });
}
