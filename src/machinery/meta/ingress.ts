/** Ingresses that are served at the edge, as the Worker, the CLI and the console see them. */
import { at, int, objects, text } from '../api/fields.ts';
import type { KubeObject } from '../api/object.ts';

export const INGRESS_MODES = ['off', 'private', 'public'] as const;

export const INGRESS_CLASS = 'gunwale';
export const INGRESS_CONTROLLER = 'gunwale.dev/ingress';
/** Of `gunwale start`. The label directly below `localhost` names a cluster. */
export const LOCAL_INGRESS_DOMAIN = 'ingress.localhost';

/** Relative to a cluster. Takes a POST of an {@link IngressLinkRequest}. */
export const INGRESS_LINKS_PATH = '/gunwale/ingress/links';
/** Gives an {@link IngressState}. */
export const INGRESS_STATE_PATH = '/gunwale/ingress';
/** Takes `namespace`, `name`, `kind` and any number of `host` in its query, and gives {@link IngressNames}. */
export const INGRESS_NAMES_PATH = '/gunwale/ingress/names';
export const LINK_PARAMETER = 'gunwale-link';
/** With this prefix, a browser lets no other host set it. */
export const LINK_COOKIE = '__Host-gunwale-link';
export const DEFAULT_LINK_SECONDS: number = 24 * 3600;
export const MAX_LINK_SECONDS: number = 30 * 24 * 3600;

/** What can have names, links and probes. A request without a `kind` means an Ingress. */
export const SERVED_KINDS = ['Ingress', 'HTTPRoute', 'Gateway'] as const;
export type ServedKind = (typeof SERVED_KINDS)[number];

export interface IngressState {
  mode: (typeof INGRESS_MODES)[number];
  /** Absent if the cluster serves Ingresses. */
  whyNotServed?: string | undefined;
}

export interface IngressNames {
  /** Absent for an Ingress. A server of 0.4.0 ignores the kind that is asked for. */
  kind?: ServedKind;
  /** `host` is the rule's, or empty. `origin` has the port. */
  names: { host: string; hostname: string; origin: string }[];
}

export interface IngressLinkRequest {
  /** A server of 0.4.0 rejects it. */
  kind?: ServedKind;
  namespace: string;
  name: string;
  expirationSeconds?: number;
}

export interface IngressLinks {
  /** One for each name of the Ingress, and each opens them all. `host` is the rule's, or empty. */
  links: { host: string; url: string }[];
  /** Sooner than requested if the caller's credential expires first. */
  expiresAt: string;
}

/** A label of `apiserver/config/ingress-names.ts`, and a domain. */
const GENERATED = /^[a-z0-9-]{1,24}-[a-z0-9]{12}-(?:[a-z0-9]{25}|default)\.[a-z0-9.-]+$/;

export const isGeneratedHost = (host: string): boolean => GENERATED.test(host);

/** `toLowerCase` also turns other characters into letters, such as the Kelvin sign into `k`. */
export const asciiLowerCase = (text: string): string => text.replace(/[A-Z]+/g, (run) => run.toLowerCase());

const withoutPort = (authority: string): string => asciiLowerCase(authority).replace(/\.?(:\d*)?$/, '');

/** What precedes the domain in a host. Undefined unless the host is below the domain. Both may have a port. */
export function labelBelow(host: string, domain: string | undefined): string | undefined {
  if (!domain) return undefined;
  const [name, suffix] = [withoutPort(host), `.${withoutPort(domain)}`];
  return name.endsWith(suffix) ? name.slice(0, -suffix.length) : undefined;
}

/** The class that an Ingress names, or the empty string. */
export const ingressClassOf = (ingress: KubeObject): string =>
  text(at(ingress, 'spec', 'ingressClassName') ?? ingress.metadata.annotations?.['kubernetes.io/ingress.class']);

/** The distinct hosts of the rules, each of which gets a name. The empty string stands for any host. */
export function ruleHostsOf(ingress: KubeObject): string[] {
  const hosts = new Set(objects(at(ingress, 'spec', 'rules')).map(({ host }) => text(host)));
  return hosts.size > 0 ? [...hosts] : [''];
}

/** The URLs in the status of an Ingress, in the order of {@link ruleHostsOf}. Empty unless it is served at the edge. */
export function ingressUrls(ingress: KubeObject): string[] {
  return objects(at(ingress, 'status', 'loadBalancer', 'ingress')).flatMap(({ hostname, ports }) => {
    const port = int(objects(ports)[0]?.port) || 443;
    return isGeneratedHost(text(hostname)) ? `https://${text(hostname)}${port === 443 ? '' : `:${port}`}/` : [];
  });
}

/** Whether a class belongs to the edge. `object`: the IngressClass of that name, if there is one. */
export const isEdgeClass = (name: string, object: KubeObject | undefined): boolean =>
  object === undefined ? name === INGRESS_CLASS : at(object, 'spec', 'controller') === INGRESS_CONTROLLER;

/** On an EndpointSlice. */
export const SERVICE_LABEL = 'kubernetes.io/service-name';
