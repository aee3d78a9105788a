/** Objects at the limits of Gateway API's schemas. */
import { GATEWAY_CONTROLLER, GATEWAY_GROUP } from '../../../../src/machinery/meta/gateway.ts';

const times = <T>(count: number, item: (index: number) => T): T[] => Array.from({ length: count }, (_, i) => item(i));
const hostname = (index: number): string =>
  `${times(3, () => 'a'.repeat(62)).join('.')}.${`h${index}`.padEnd(62, 'a')}`;
/** Names that differ only at their end are the slowest to compare. */
const longName = (index: number, length = 253): string => String(index).padStart(length, 'a');

const conditions = (count: number) =>
  times(count, (i) => ({
    type: `Type${i}`,
    status: 'True',
    reason: 'Accepted',
    message: 'm'.repeat(200),
    observedGeneration: 1,
    lastTransitionTime: '2027-01-01T00:00:00Z',
  }));

/** The product of all maxima is far larger than a request, so a route spends its bytes on some of them. */
export interface RouteSize {
  /** Of the value of each header and query parameter in a match. */
  valueLength: number;
  /** The length of the lists in a backend's filters. Those of a rule are full. */
  backendLists: number;
  /** The filters of each backend, up to 16. A rule has 16. */
  backendFilters: number;
}

/** Each type but the redirect, which excludes backends and rewrites. */
function filters(count: number, lists: number): object[] {
  const headers = times(Math.min(lists, 16), (i) => ({ name: `h${i}`, value: 'v' }));
  const modifier = { set: headers, add: headers, remove: headers.map(({ name }) => name) };
  const names = times(lists, (i) => `h${i}`);
  const cors = { allowOrigins: times(lists, (i) => `https://h${i}`), allowHeaders: names, exposeHeaders: names };
  const repeatable = [
    { type: 'RequestMirror', requestMirror: { backendRef: { name: 'm', port: 80 }, fraction: { numerator: 1 } } },
    { type: 'ExtensionRef', extensionRef: { group: '', kind: 'K', name: 'e' } },
  ];
  return [
    { type: 'RequestHeaderModifier', requestHeaderModifier: modifier },
    { type: 'ResponseHeaderModifier', responseHeaderModifier: modifier },
    { type: 'CORS', cors: { ...cors, allowMethods: ['GET', 'POST'] } },
    { type: 'URLRewrite', urlRewrite: { hostname: 'h', path: { type: 'ReplaceFullPath', replaceFullPath: '/' } } },
    ...times(12, (i) => repeatable[i % 2]!),
  ].slice(0, count);
}

const parentRefs = times(32, (i) => ({ name: longName(0), namespace: longName(0, 63), sectionName: longName(i) }));

export function largestRoute({ valueLength, backendLists, backendFilters }: RouteSize) {
  const pairs = times(16, (i) => ({ name: `n${i}`, value: 'v'.repeat(valueLength) }));
  const rule = (index: number) => ({
    name: `rule-${index}`,
    matches: times(8, () => ({
      path: { value: '/'.padEnd(1024, 'p') },
      method: 'GET',
      headers: pairs,
      queryParams: pairs,
    })),
    filters: filters(16, 64),
    backendRefs: times(16, (i) => ({ name: `s${i}`, port: 80, filters: filters(backendFilters, backendLists) })),
    timeouts: { request: '10s', backendRequest: '5s' },
  });
  const redirect = { type: 'RequestRedirect', requestRedirect: { scheme: 'https', statusCode: 301 } };
  const redirecting = { ...rule(15), backendRefs: [], filters: filters(16, 64).with(3, redirect) };
  return {
    apiVersion: `${GATEWAY_GROUP}/v1`,
    kind: 'HTTPRoute',
    metadata: { name: 'largest' },
    spec: { parentRefs, hostnames: times(16, hostname), rules: [...times(15, rule), redirecting] },
    status: {
      parents: parentRefs.map((parentRef) => ({
        parentRef,
        controllerName: GATEWAY_CONTROLLER,
        conditions: conditions(8),
      })),
    },
  };
}

export function largestGateway() {
  const kinds = times(8, (i) => ({ group: GATEWAY_GROUP, kind: `Route${i}` }));
  const map = (count: number) => Object.fromEntries(times(count, (i) => [`example.com/k${i}`, 'v']));
  const listeners = times(64, (i) => ({
    name: longName(i),
    hostname: hostname(i),
    port: 443,
    protocol: 'HTTPS',
    tls: { certificateRefs: times(64, (j) => ({ name: `secret-${j}`, namespace: 'default' })), options: map(16) },
    allowedRoutes: { kinds, namespaces: { from: 'Selector', selector: { matchLabels: map(8) } } },
  }));
  const validation = { caCertificateRefs: times(16, (i) => ({ group: '', kind: 'ConfigMap', name: `ca-${i}` })) };
  const addresses = times(16, (i) => ({ type: 'Hostname', value: hostname(i) }));
  return {
    apiVersion: `${GATEWAY_GROUP}/v1`,
    kind: 'Gateway',
    metadata: { name: 'largest' },
    spec: {
      gatewayClassName: 'gunwale',
      listeners,
      addresses,
      infrastructure: { labels: map(8), annotations: map(16) },
      tls: { frontend: { default: { validation }, perPort: times(64, (i) => ({ port: i + 1, tls: { validation } })) } },
    },
    status: {
      addresses,
      conditions: conditions(8),
      listeners: listeners.map(({ name }) => ({
        name,
        attachedRoutes: 1,
        supportedKinds: kinds,
        conditions: conditions(8),
      })),
    },
  };
}
