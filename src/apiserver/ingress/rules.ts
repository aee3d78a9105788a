/** Chooses the backend of a request, as the Ingress specification says. */
import { at, int, objects, text } from '../../machinery/api/fields.ts';
import type { JsonValue, KubeObject } from '../../machinery/api/object.ts';
import { ruleHostsOf } from '../../machinery/meta/ingress.ts';
import { trimRight } from '../../util/go-strings.ts';
import { labelOf } from '../config/ingress-names.ts';

export interface Backend {
  /** Empty for a resource backend. */
  service: string;
  /** A number or a name. */
  port: number | string;
}

interface Path {
  ingress: string;
  /** A prefix has no trailing slash. */
  path: string;
  isExact: boolean;
  backend: Backend;
}

/** What one generated name stands for. */
export interface Site {
  ingress: string;
  /** Of the rule, or empty. */
  host: string;
  defaultBackend: Backend | undefined;
}

/** The Ingresses of one namespace. Keys are names that users choose, so these are maps. */
export interface Rules {
  /** By label. */
  sites: Map<string, Site>;
  /** By the host of their rule. */
  paths: Map<string, Path[]>;
}

const backendOf = (backend: JsonValue | undefined): Backend => ({
  service: text(at(backend, 'service', 'name')),
  port: text(at(backend, 'service', 'port', 'name')) || int(at(backend, 'service', 'port', 'number')),
});

/** `ImplementationSpecific` is a prefix. */
export function addIngress({ sites, paths }: Rules, uid: string, object: KubeObject): void {
  const [ingress, fallback] = [object.metadata.name!, at(object, 'spec', 'defaultBackend')];
  const defaultBackend = fallback === undefined ? undefined : backendOf(fallback);
  for (const host of ruleHostsOf(object)) sites.set(labelOf(uid, object, host), { ingress, host, defaultBackend });
  for (const rule of objects(at(object, 'spec', 'rules'))) {
    const ofHost = paths.get(text(rule.host)) ?? [];
    paths.set(text(rule.host), ofHost);
    for (const { path, pathType, backend } of objects(at(rule, 'http', 'paths'))) {
      const isExact = pathType === 'Exact';
      ofHost.push({
        ingress,
        path: isExact ? text(path) : trimRight(text(path), '/'),
        isExact,
        backend: backendOf(backend),
      });
    }
  }
}

export function servicesOf({ sites, paths }: Rules): string[] {
  const backends = [
    ...[...sites.values()].flatMap(({ defaultBackend }) => defaultBackend ?? []),
    ...[...paths.values()].flat().map(({ backend }) => backend),
  ];
  return [...new Set(backends.map(({ service }) => service))].filter((name) => name !== '');
}

/** The longest path wins, then an exact one, then that of the site's own Ingress. */
function bestMatch(paths: readonly Path[], { ingress }: Site, requested: string): Backend | undefined {
  const rankOf = (one: Path): number => 4 * one.path.length + 2 * Number(one.isExact) + Number(one.ingress === ingress);
  let best: Path | undefined;
  for (const one of paths) {
    const matches = requested === one.path || (!one.isExact && requested.startsWith(`${one.path}/`));
    if (matches && (best === undefined || rankOf(one) > rankOf(best))) best = one;
  }
  return best?.backend;
}

/**
 * Charts split one host's paths over several Ingresses, so those of a namespace are merged by host. Rules without a host
 * belong to their Ingress alone. `path` is unescaped and has no dot segments.
 */
export function backendFor({ paths }: Rules, site: Site, path: string): Backend | undefined {
  const hosts = site.host === '' ? [] : [site.host, site.host.replace(/^[^.]*/, '*')];
  for (const host of hosts) {
    const backend = bestMatch(paths.get(host) ?? [], site, path);
    if (backend !== undefined) return backend;
  }
  const anyHost = (paths.get('') ?? []).filter(({ ingress }) => ingress === site.ingress);
  return bestMatch(anyHost, site, path) ?? site.defaultBackend;
}
