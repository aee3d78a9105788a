/** What the autoscaler's tests against real servers set up. No kubelet runs, so they report the pods' status themselves. */
import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { clusterKeys } from '../../../src/local/pki/certificates.ts';
import { type Api, MERGE, type Tree, until } from '../../e2e/api.ts';

export const HPAS = '/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers';
export const SETS = '/apis/apps/v1/namespaces/default/replicasets';
const PODS = '/api/v1/namespaces/default/pods';
const LONG_AGO = '2020-01-01T00:00:00Z';

export async function send(api: Api, method: string, path: string, body: object): Promise<Tree> {
  const { code, text, json } = await api.send(method, path, { body, ...(method === 'PATCH' && { type: MERGE }) });
  if (code >= 300) throw new Error(`${method} ${path}: ${text}`);
  return json;
}

/** Serves HTTPS on loopback, and returns the port. `respond` gives text, JSON, or undefined for 404. */
export async function serve(folder: string, respond: (url: URL) => unknown): Promise<number> {
  const { server: keys } = await clusterKeys(folder, ['127.0.0.1']);
  const server = createServer(keys, (request, response) => {
    const body = respond(new URL(request.url!, 'https://localhost'));
    const isText = typeof body !== 'object';
    response.writeHead(body === undefined ? 404 : 200, { 'Content-Type': isText ? 'text/plain' : 'application/json' });
    response.end(isText ? body : JSON.stringify(body));
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return (server.address() as AddressInfo).port;
}

export async function register(api: Api, groupVersion: string, port: number): Promise<void> {
  const [group = '', version] = groupVersion.split('/');
  const name = group.replaceAll('.', '-');
  const external = { type: 'ExternalName', externalName: '127.0.0.1' };
  await send(api, 'POST', '/api/v1/namespaces/default/services', { metadata: { name }, spec: external });
  const service = { namespace: 'default', name, port };
  await send(api, 'POST', '/apis/apiregistration.k8s.io/v1/apiservices', {
    metadata: { name: `${version}.${group}` },
    spec: { group, version, service, insecureSkipTLSVerify: true, groupPriorityMinimum: 100, versionPriority: 100 },
  });
}

export const REQUESTS = { resources: { requests: { cpu: '100m', memory: '64Mi' } } };

/** A ReplicaSet whose pods `NAME-0`, `NAME-1`, ... have long been ready. Pods that it adds stay Pending. */
export async function createTarget(api: Api, name: string, replicas: number, podSpec: object = {}): Promise<void> {
  const labels = { app: name };
  const spec = { containers: [{ name: 'c', image: 'i', ...REQUESTS }], ...podSpec };
  const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime: LONG_AGO }];
  for (let index = 0; index < replicas; index++) {
    await send(api, 'POST', PODS, { metadata: { name: `${name}-${index}`, labels }, spec });
    const status = { phase: 'Running', startTime: LONG_AGO, conditions };
    await send(api, 'PATCH', `${PODS}/${name}-${index}/status`, { status });
  }
  const template = { metadata: { labels }, spec };
  await send(api, 'POST', SETS, {
    metadata: { name },
    spec: { replicas, selector: { matchLabels: labels }, template },
  });
  await until(async () => (await api.get(`${SETS}/${name}`)).json.status.replicas === replicas, `the pods of ${name}`);
}

export function createAutoscaler(api: Api, name: string, spec: object): Promise<Tree> {
  const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'ReplicaSet', name };
  return send(api, 'POST', HPAS, { metadata: { name }, spec: { scaleTargetRef, maxReplicas: 6, ...spec } });
}

export const awaitAccount = (api: Api): Promise<unknown> =>
  until(async () => (await api.get('/api/v1/namespaces/default/serviceaccounts/default')).code === 200, 'an account');
