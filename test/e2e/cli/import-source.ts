/** A Kubernetes 1.29 API server, as far as `--from-kubeconfig` reads one, with faults that a test can inject. */
import type { ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import { onTestFinished } from 'vitest';
import { issue } from '../../support/tls.ts';
import { listen } from './run.ts';

export interface Item {
  metadata: { name: string; namespace?: string; [field: string]: unknown };
  [field: string]: unknown;
}

export const uidOf = (name: string): string => `uid-${name}`;

/** `id` is `name` or `namespace/name`. */
export function item(id: string, fields: object = {}, metadata: object = {}): Item {
  const [name = '', namespace] = id.split('/').reverse();
  const identity = { name, ...(namespace && { namespace }), uid: uidOf(name), resourceVersion: '7' };
  return { ...fields, metadata: { ...identity, creationTimestamp: '2024-01-01T00:00:00Z', ...metadata } };
}

export const configMaps = (count: number, bytes = 1): Item[] =>
  Array.from({ length: count }, (_, i) => item(`shop/map-${i}`, { data: { a: 'x'.repeat(bytes) } }));

export function refuse(response: ServerResponse, code: number, message = 'refused'): true {
  response.writeHead(code).end(JSON.stringify({ kind: 'Status', apiVersion: 'v1', status: 'Failure', code, message }));
  return true;
}

export interface MockSource {
  kubeconfig: string;
  /** `METHOD URL` of each request. */
  requests: string[];
  /** Returns true if it has responded. */
  fault: (url: URL, response: ServerResponse) => boolean;
}

const prefixOf = (groupVersion: string): string => (groupVersion === 'v1' ? '/api/v1' : `/apis/${groupVersion}`);

/** The keys of `collections` are `GROUP/VERSION RESOURCE`. */
function responseTo({ pathname, searchParams }: URL, collections: Record<string, Item[]>): object | undefined {
  const served = Object.keys(collections).map((key) => key.split(' ') as [string, string]);
  if (pathname === '/version') return { gitVersion: 'v1.29.4-eks-1' };
  if (pathname === '/apis') {
    const versions = new Set(served.map(([groupVersion]) => groupVersion).filter((one) => one !== 'v1'));
    const groups = Map.groupBy(versions, (groupVersion) => groupVersion.split('/')[0]);
    return {
      groups: [...groups].map(([name, all]) => ({ name, versions: all.map((groupVersion) => ({ groupVersion })) })),
    };
  }
  const resources = served.filter(([groupVersion]) => prefixOf(groupVersion) === pathname);
  if (resources.length > 0) return { resources: resources.map(([, name]) => ({ name, verbs: ['get', 'list'] })) };
  const [, namespace] = /\/namespaces\/([^/]+)/.exec(pathname) ?? [];
  if (pathname === `/api/v1/namespaces/${namespace}`)
    return collections['v1 namespaces']!.find(({ metadata }) => metadata.name === namespace);
  if (pathname === '/api/v1/namespaces/default/services/kubernetes')
    return collections['v1 services']?.find(({ metadata }) => metadata.name === 'kubernetes');
  const path = pathname.replace(`/namespaces/${namespace}`, '');
  const key = served.find(([groupVersion, resource]) => `${prefixOf(groupVersion)}/${resource}` === path)?.join(' ');
  if (key === undefined) return undefined;
  const all = collections[key]!.filter(({ metadata }) => namespace === undefined || metadata.namespace === namespace);
  const start = Number(searchParams.get('continue'));
  const end = start + Number(searchParams.get('limit'));
  return { metadata: end < all.length ? { continue: String(end) } : {}, items: all.slice(start, end) };
}

export async function startSource(collections: Record<string, Item[]>): Promise<MockSource> {
  const source: MockSource = { kubeconfig: '', requests: [], fault: () => false };
  const server = createServer(await issue('source'), (request, response) => {
    source.requests.push(`${request.method} ${request.url}`);
    const url = new URL(request.url!, 'https://source');
    if (source.fault(url, response)) return;
    const body = responseTo(url, collections);
    if (body === undefined) refuse(response, 404);
    else response.end(JSON.stringify(body));
  });
  const cluster = { server: `https://127.0.0.1:${await listen(server)}`, 'insecure-skip-tls-verify': true };
  onTestFinished(() => void server.close().closeAllConnections());
  source.kubeconfig = JSON.stringify({
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'prod', cluster }],
    users: [{ name: 'prod', user: { token: 'source-token' } }],
    contexts: [{ name: 'prod', context: { cluster: 'prod', user: 'prod' } }],
    'current-context': 'prod',
  });
  return source;
}
