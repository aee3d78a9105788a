import { beforeAll, expect, test } from 'vitest';
import type { OutboundRequest } from '../../../../src/apiserver/outbound/index.ts';
import { WRAPPED_METHOD_HEADER, WRAPPED_UPGRADE_HEADER } from '../../../../src/apiserver/request/wrapped-upgrade.ts';
import { type TestApp, testApp } from '../../../support/app.ts';
import { authority } from '../../../support/authority.ts';

const NAMESPACE = '/api/v1/namespaces/default';
const API_SERVICES = '/apis/apiregistration.k8s.io/v1/apiservices';
const authorization = 'Bearer private';
const identity = Object.fromEntries(
  ['Remote', 'Other'].flatMap((kind) =>
    ['User', 'Uid', 'Group', 'Extra-Scope'].map((part) => [`X-${kind}-${part}`, 'private']),
  ),
);

let app: TestApp;
const sent: OutboundRequest[] = [];

async function create(path: string, name: string, fields: object = {}, status?: object): Promise<void> {
  const created = await app.call('POST', path, { metadata: { name }, ...fields }, { authorization });
  expect(created.status).toBe(201);
  if (status) await app.call('PUT', `${path}/${name}/status`, { ...created.body, status }, { authorization });
}

beforeAll(async () => {
  const requestHeader = {
    clientCA: (await authority('proxy')).certificate,
    usernameHeaders: ['X-Other-User'],
    uidHeaders: ['X-Other-Uid'],
    groupHeaders: ['X-OTHER-GROUP'],
    extraHeaderPrefixes: ['X-Other-Extra-'],
  };
  const settings = {
    staticTokens: 'private,ann,1,system:masters',
    authentication: { requestHeader },
    serviceRoutes: { 'default/api': '10.2.0.7:8443' },
  };
  const backend = async (request: OutboundRequest): Promise<Response> => {
    sent.push(request);
    return new Response('', { status: 418 });
  };
  app = await testApp([], backend, settings, { loopback: undefined });
  await create('/api/v1/namespaces', 'default');
  await create(`${NAMESPACE}/serviceaccounts`, 'default');
  await create('/api/v1/nodes', 'n', {}, { addresses: [{ type: 'InternalIP', address: '10.1.0.1' }] });
  const pod = { nodeName: 'n', containers: [{ name: 'c', image: 'i' }] };
  await create(`${NAMESPACE}/pods`, 'p', { spec: pod }, { podIP: '10.2.0.5' });
  const addresses = [{ ip: '10.2.0.5', targetRef: { kind: 'Pod', namespace: 'default', name: 'p' } }];
  await create(`${NAMESPACE}/endpoints`, 's', { subsets: [{ addresses, ports: [{ port: 80 }] }] });
  const service = { namespace: 'default', name: 'api' };
  const spec = { group: 'example.com', version: 'v1', groupPriorityMinimum: 1, versionPriority: 1, service };
  await create(API_SERVICES, 'v1.example.com', { spec }, { conditions: [{ type: 'Available', status: 'True' }] });
});

const transports = {
  HTTP: {},
  WebSocket: { connection: 'Upgrade', upgrade: 'websocket', 'sec-websocket-protocol': 'v4.channel.k8s.io' },
  SPDY: { upgrade: 'websocket', [WRAPPED_UPGRADE_HEADER]: 'SPDY/3.1', [WRAPPED_METHOD_HEADER]: 'POST' },
};

test.for([
  ...[
    '/apis/example.com/v1/things',
    `${NAMESPACE}/pods/p/proxy/`,
    `${NAMESPACE}/services/s/proxy/`,
    '/api/v1/nodes/n/proxy/',
  ].flatMap((path) => Object.keys(transports).map((transport) => ({ path, transport }))),
  ...['exec?command=date&stdout=true', 'attach?stdout=true', 'portforward?ports=80'].flatMap((stream) =>
    ['WebSocket', 'SPDY'].map((transport) => ({ path: `${NAMESPACE}/pods/p/${stream}`, transport })),
  ),
])('$transport to $path carries no identity header of the client', async ({ path, transport }) => {
  sent.length = 0;
  const headers = { authorization, ...identity, ...transports[transport as keyof typeof transports], 'x-kept': 'yes' };
  await app.call('GET', path, undefined, headers);
  expect(sent).toMatchObject([{ headers: { 'x-kept': 'yes' } }]);
  expect(JSON.stringify(sent)).not.toContain('private');
});

test('a request keeps its credential, so that it can be served again under newer settings', async () => {
  const request = new Request(`https://test${NAMESPACE}`, { headers: { authorization } });
  expect([(await app.fetch(request)).status, (await app.fetch(request)).status]).toEqual([200, 200]);
});
