/** HTTPRoutes and Gateways for a {@link MemoryEdge}. */
import { gatewayDefinitions } from '../../src/apiserver/bootstrap/gateway-definitions.ts';
import type { JsonObject, KubeObject } from '../../src/machinery/api/object.ts';
import { GATEWAY_GROUP, ROUTE_REPORT_PATH, type RouteEntry } from '../../src/machinery/meta/gateway.ts';
import { INGRESS_LINKS_PATH, LINK_PARAMETER } from '../../src/machinery/meta/ingress.ts';
import { BARE_DEFINITIONS, CRDS } from './bare-routes.ts';
import { MemoryEdge } from './memory-edge.ts';

export { CRDS as DEFINITIONS, looseDefinition } from './bare-routes.ts';

export const gatewayPath = (resource: string, namespace = 'default'): string =>
  `/apis/${GATEWAY_GROUP}/v1/namespaces/${namespace}/${resource}`;

export const to = (name: string, more: JsonObject = {}) => ({ name, port: 80, ...more });

/** A path is `VALUE [TYPE]`. */
export function on(path: string, more: JsonObject = {}) {
  const [value, type] = path.split(' ');
  return { path: { value, ...(type && { type }) }, ...more };
}

/** A rule with one match, and one Service. */
export const ruleOf = (match: string | JsonObject, service = 'web', more: JsonObject = {}) => ({
  matches: [typeof match === 'string' ? on(match) : match],
  backendRefs: [to(service)],
  ...more,
});

export const EXTENSION = {
  type: 'ExtensionRef',
  extensionRef: { group: 'traefik.io', kind: 'Middleware', name: 'auth' },
};

export const listener = (name: string, more: JsonObject = {}) => ({
  name,
  ...(name.startsWith('https') ? { protocol: 'HTTPS', port: 443 } : { protocol: 'HTTP', port: 80 }),
  ...more,
});

export const ADMITS_ALL = { allowedRoutes: { namespaces: { from: 'All' } } };

interface Given {
  namespace?: string;
  annotations?: Record<string, string>;
  labels?: Record<string, string>;
  [field: string]: unknown;
}

export class RouteEdge {
  readonly edge: MemoryEdge;
  readonly #addresses = new Map([['10.1.0.7', 'web']]);

  private constructor(edge: MemoryEdge) {
    this.edge = edge;
  }

  /** `isStandard`: with upstream's CRDs, which take longer to install. */
  static async start(mode: 'public' | 'private' = 'public', isStandard = false): Promise<RouteEdge> {
    const routes = new RouteEdge(await MemoryEdge.start(mode));
    for (const one of isStandard ? await gatewayDefinitions() : BARE_DEFINITIONS) await routes.define(one);
    return routes;
  }

  /** No controller runs, so this also establishes it. */
  async define(definition: object): Promise<void> {
    const { body } = await this.edge.call('POST', CRDS, definition);
    const conditions = ['NamesAccepted', 'Established'].map((type) => ({ type, status: 'True' }));
    const status = { acceptedNames: body.spec.names, conditions };
    await this.edge.call('PATCH', `${CRDS}/${body.metadata.name}/status`, { status });
  }

  /** Each gets a pod with an address of its own. A name is `NAME` or `NAMESPACE/NAME`. */
  async services(...names: string[]): Promise<void> {
    for (const one of names) {
      const [address, [name, namespace]] = [`10.2.0.${this.#addresses.size}`, one.split('/').reverse()];
      await this.edge.service(name!, namespace, [address]);
      this.#addresses.set(address, one);
    }
  }

  async create(kind: string, name: string, { namespace = 'default', annotations, labels, ...spec }: Given) {
    const object = { apiVersion: `${GATEWAY_GROUP}/v1`, kind, metadata: { name, annotations, labels }, spec };
    const { headers, body } = await this.edge.call('POST', gatewayPath(`${kind.toLowerCase()}s`, namespace), object);
    return { object: body as KubeObject, warnings: (headers.get('warning') ?? '').replaceAll('\\"', '"') };
  }

  /** Returns its first origin, if it has one, and the API's warnings. */
  async route(name: string, given: Given = {}): Promise<{ url: string; warnings: string }> {
    const { warnings } = await this.create('HTTPRoute', name, {
      parentRefs: [{ name: 'gunwale' }],
      rules: [ruleOf('/')],
      ...given,
    });
    return { warnings, url: (await this.entry(name, given.namespace))?.names[0]?.url.slice(0, -1) ?? '' };
  }

  /** Returns its origin for routes without hostnames. */
  async gateway(name: string, given: Given = {}): Promise<{ url: string; warnings: string }> {
    const { object, warnings } = await this.create('Gateway', name, {
      gatewayClassName: 'gunwale',
      listeners: [listener('http')],
      ...given,
    });
    return { warnings, url: this.edge.urlOf(object) };
  }

  grant(namespace: string, from: object = {}, target: object = {}) {
    return this.create('ReferenceGrant', 'grant', {
      namespace,
      from: [{ group: GATEWAY_GROUP, kind: 'HTTPRoute', namespace: 'default', ...from }],
      to: [{ group: '', kind: 'Service', ...target }],
    });
  }

  async entry(name: string, namespace = 'default', kind = 'HTTPRoute'): Promise<RouteEntry | undefined> {
    const { body } = await this.edge.call('GET', `${ROUTE_REPORT_PATH}?namespace=${namespace}`);
    return (body.entries as RouteEntry[]).find((one) => one.kind === kind && one.name === name);
  }

  /** The token of a link. */
  async link(name: string, kind = 'HTTPRoute', namespace = 'default'): Promise<string> {
    const { body } = await this.edge.call('POST', INGRESS_LINKS_PATH, { kind, namespace, name });
    return new URL(body.links[0].url).searchParams.get(LINK_PARAMETER)!;
  }

  /** The Service that gets the request, or else the status. */
  async reached(...args: Parameters<MemoryEdge['page']>): Promise<string | number> {
    const page = await this.edge.page(...args);
    return page === '200 served'
      ? this.#addresses.get(this.edge.deliveries.at(-1)!.address)!
      : Number.parseInt(page, 10);
  }

  async reachedAll(origin: string, ...paths: string[]): Promise<(string | number)[]> {
    const results = [];
    for (const path of paths) results.push(await this.reached(origin + path));
    return results;
  }
}
