import { describe, expect, test } from 'vitest';
import { BRIDGED_HEADER, type BridgedRequest } from '../../../../src/apiserver/outbound/egress-protocol.ts';
import { type Outbound, OutboundError, type OutboundRequest } from '../../../../src/apiserver/outbound/index.ts';
import { joinable } from '../../../../src/apiserver/request/repeated.ts';
import { WRAPPED_METHOD_HEADER, WRAPPED_UPGRADE_HEADER } from '../../../../src/apiserver/request/wrapped-upgrade.ts';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { type TestApp, testApp } from '../../../support/app.ts';
import { endlessResponse } from '../../../support/endless.ts';

const ns = '/api/v1/namespaces/default';
const core = (kind: string, name: string, rest: JsonObject = {}) => ({
  apiVersion: 'v1',
  kind,
  metadata: { name },
  ...rest,
});

/** An app with a node, a pod of it with an address, and a service that leads there; `sent` is what left the server. */
async function cluster(answer: (request: OutboundRequest) => Response, declaredFeatures: string[] = []) {
  const sent: BridgedRequest[] = [];
  const outbound: Outbound = async (request) => {
    sent.push(request);
    return answer(request);
  };
  const app = await testApp(['default'], outbound);
  await app.call('POST', `${ns}/serviceaccounts`, core('ServiceAccount', 'default'));
  await app.call('POST', '/api/v1/nodes', core('Node', 'n'));
  await app.call('PUT', '/api/v1/nodes/n/status', {
    ...core('Node', 'n'),
    status: {
      addresses: [{ type: 'InternalIP', address: '10.1.0.1' }],
      daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
      declaredFeatures,
    },
  });
  const spec = { nodeName: 'n', containers: [{ name: 'c', image: 'i', ports: [{ containerPort: 8080 }] }] };
  await app.call('POST', `${ns}/pods`, core('Pod', 'p', { spec }));
  const pod = await app.call('GET', `${ns}/pods/p`);
  const status = { ...pod.body.status, podIP: '10.2.0.5', podIPs: [{ ip: '10.2.0.5' }] };
  await app.call('PUT', `${ns}/pods/p/status`, { ...pod.body, status });
  await app.call('POST', `${ns}/services`, core('Service', 's', { spec: { ports: [{ name: 'web', port: 80 }] } }));
  const targetRef = { kind: 'Pod', namespace: 'default', name: 'p' };
  const addresses = [{ ip: '10.2.0.5', targetRef }];
  const subsets = [{ addresses, ports: [{ name: 'web', port: 8080 }] }];
  await app.call('POST', `${ns}/endpoints`, core('Endpoints', 's', { subsets }));
  return { ...app, sent };
}

const ok = () => new Response('hello', { headers: { 'content-type': 'text/plain', 'x-of': 'backend' } });

describe('requests passed on', () => {
  test.each([
    ['pods/p/proxy/a/b?c=d', 'http://10.2.0.5:8080/a/b?c=d'],
    ['pods/https:p:9/proxy/', 'https://10.2.0.5:9/'],
    ['services/s:web/proxy/x%2Fy', 'http://10.2.0.5:8080/x/y'],
    ['%70ods/p/%70roxy/%61%20b%ff%3F%2561', 'http://10.2.0.5:8080/a%20b%FF%3F%2561'],
    ['pods/p/proxy//a//b%2F..%2Fc//', 'http://10.2.0.5:8080/a/c/'],
    ['services/s:80/proxy/', 'http://10.2.0.5:8080/'],
  ])('%s reaches %s', async (path, url) => {
    const { call, sent } = await cluster(ok);
    const answer = await call('GET', `${ns}/${path}`);
    expect([answer.status, answer.body, answer.headers.get('x-of')]).toEqual([200, 'hello', 'backend']);
    expect(answer.headers.get('cache-control')).toContain('no-transform');
    expect(sent.map((request) => request.url)).toEqual([url]);
  });

  test.each([
    `${ns}/pods/https:p:443/proxy/`,
    `${ns}/services/https:s:web/proxy/`,
    '/api/v1/nodes/https:n:30443/proxy/',
  ])('%s accepts any certificate and presents none', async (path) => {
    const { call, sent } = await cluster(ok);
    await call('GET', path);
    expect([sent[0]?.insecure, sent[0]?.identity]).toEqual([true, undefined]);
  });

  test('a node is reached through its kubelet', async () => {
    const { call, sent } = await cluster(ok);
    await call('GET', '/api/v1/nodes/n/proxy/metrics');
    expect(sent[0]).toMatchObject({ url: 'https://10.1.0.1:10250/metrics', insecure: true });
  });

  test.each(['80@other.test', '80%23', '80%3F', '80%5C', 'http', '65536'])(
    'the port %s is not dialed',
    async (port) => {
      const { call, sent } = await cluster(ok);
      for (const target of [`${ns}/pods/p`, '/api/v1/nodes/n'])
        expect((await call('GET', `${target}:${port}/proxy/`)).status).toBe(503);
      expect(sent).toEqual([]);
    },
  );

  test.each(['other.test:10250/pods#', 'n@other.test', 'other.test/', '0x7f.1', '2130706433', '0177.0.0.1'])(
    'the node address %s does not redirect a call with the kubelet credential',
    async (address) => {
      const { call, sent } = await cluster(ok);
      const status = { addresses: [{ type: 'Hostname', address }] };
      expect((await call('PUT', '/api/v1/nodes/n/status', core('Node', 'n', { status }))).status).toBe(200);
      for (const path of [`${ns}/pods/p/log`, '/api/v1/nodes/n/proxy/'])
        expect((await call('GET', path)).body.message).toContain('invalid address');
      expect(sent).toEqual([]);
    },
  );

  test('no backend sees whom the client is', async () => {
    const { call, sent } = await cluster(ok);
    await call('POST', `${ns}/pods/p/proxy/`, { a: 1 }, { authorization: 'Bearer x', 'x-mine': joinable('y, z') });
    expect(sent[0]?.method).toBe('POST');
    expect(sent[0]?.headers).toMatchObject({ 'x-mine': 'y, z' });
    expect(Object.keys(sent[0]?.headers ?? {})).not.toContain('authorization');
  });

  test('without a path the client is told to ask for the root', async () => {
    const { call, sent } = await cluster(ok);
    const answer = await call('GET', `${ns}/services/s:web/proxy?a=b`);
    expect([answer.status, answer.headers.get('location'), sent]).toEqual([301, `${ns}/services/s:web/proxy/?a=b`, []]);
  });

  test('a backend that cannot be reached is 503, a pod without an address 400', async () => {
    const { call } = await cluster((request) => {
      throw new OutboundError(request, 'dial tcp 10.2.0.5:8080: connect: connection refused');
    });
    const answer = await call('GET', `${ns}/pods/p/proxy/`);
    expect([answer.status, answer.body.message]).toEqual([
      503,
      'error trying to reach service: dial tcp 10.2.0.5:8080: connect: connection refused',
    ]);
    await call('POST', `${ns}/pods`, core('Pod', 'q', { spec: { containers: [{ name: 'c', image: 'i' }] } }));
    expect((await call('GET', `${ns}/pods/q/proxy/`)).body.message).toBe('address not allowed');
  });

  test('an endpoint that is no pod of the namespace is not called', async () => {
    const { call, sent } = await cluster(ok);
    const subsets = [{ addresses: [{ ip: '10.9.9.9' }], ports: [{ name: 'web', port: 1 }] }];
    await call('PUT', `${ns}/endpoints/s`, core('Endpoints', 's', { subsets }));
    expect((await call('GET', `${ns}/services/s:web/proxy/`)).status).toBe(503);
    expect(sent).toEqual([]);
  });
});

describe('logs and streams', () => {
  const log = async (app: Pick<TestApp, 'call'>, query: string) => app.call('GET', `${ns}/pods/p/log?${query}`);

  test('a log is what the kubelet says', async () => {
    const app = await cluster(() => new Response('line\n'));
    const answer = await log(app, 'tailLines=3&follow=true');
    expect(answer.headers.get('cache-control')).toBe('no-cache, private, no-transform');
    expect([answer.status, answer.body, answer.headers.get('content-type')]).toEqual([200, 'line\n', 'text/plain']);
    expect(app.sent[0]?.url).toBe('https://10.1.0.1:10250/containerLogs/default/p/c?follow=true&tailLines=3');
  });

  test.each([
    [400, 400, 'nope'],
    [404, 404, 'the server could not find the requested resource ( pods/log p)'],
    [500, 500, 'Internal error occurred: nope'],
  ])('a kubelet that answers %i', async (status, code, message) => {
    const app = await cluster(() => new Response('nope', { status }));
    const answer = await log(app, '');
    expect([answer.status, answer.body.message]).toEqual([code, message]);
  });

  test('exec wants an upgrade', async () => {
    const { call, sent } = await cluster(ok);
    const answer = await call('POST', `${ns}/pods/p/exec?command=ls&stdout=true`);
    expect([answer.status, answer.body.message, sent]).toEqual([400, 'Upgrade request required', []]);
  });

  test('exec asks the kubelet for the streams of the command', async () => {
    const { call, sent } = await cluster(() => new Response('no', { status: 403 }));
    const headers = {
      connection: 'Upgrade',
      upgrade: 'websocket',
      'sec-websocket-protocol': 'v4.channel.k8s.io, base64url.bearer.authorization.k8s.io.c2VjcmV0',
    };
    const answer = await call('GET', `${ns}/pods/p/exec?command=ls&command=-l&stdout=true`, undefined, headers);
    expect([answer.status, answer.body]).toEqual([403, 'no']);
    expect(sent[0]?.url).toBe('https://10.1.0.1:10250/exec/default/p/c?output=1&command=ls&command=-l');
    expect(sent[0]?.headers).toMatchObject({ upgrade: 'websocket', 'sec-websocket-protocol': 'v4.channel.k8s.io' });
  });

  test.each(['SPDY/3.1', 'websocket'])('a kubelet that cannot be reached over %s', async (upgrade) => {
    const { call } = await cluster((request) => {
      throw new OutboundError(request, 'dial tcp 10.1.0.1:10250: connect: connection refused');
    });
    const answer = await call('GET', `${ns}/pods/p/portforward`, undefined, { connection: 'Upgrade', upgrade });
    const message = 'error dialing backend: dial tcp 10.1.0.1:10250: connect: connection refused';
    expect([answer.status, answer.body.message]).toEqual([500, message]);
  });
});

test("only the start of a kubelet's refusal is read", async () => {
  const { response, cancelled } = endlessResponse({ status: 400 });
  const { call } = await cluster(() => response);
  expect([(await call('GET', `${ns}/pods/p/log`)).body.message.length, cancelled()]).toEqual([2048, true]);
});

describe('cookies', () => {
  const setting = () => new Response('no', { status: 400, headers: { 'set-cookie': 'a=b', [BRIDGED_HEADER]: 'true' } });
  const browser = { cookie: 'CF_Authorization=secret; own=1', 'cf-access-jwt-assertion': 'secret' };
  const webSocket = { upgrade: 'websocket' };
  const spdy = { ...webSocket, [WRAPPED_UPGRADE_HEADER]: 'SPDY/3.1', [WRAPPED_METHOD_HEADER]: 'POST' };

  test.each([
    [`${ns}/pods/p/proxy/`, {}],
    [`${ns}/services/s:web/proxy/`, {}],
    ['/api/v1/nodes/n/proxy/', {}],
    [`${ns}/pods/p/proxy/`, webSocket],
    [`${ns}/pods/p/proxy/`, spdy],
    [`${ns}/pods/p/exec`, { ...webSocket, 'sec-websocket-protocol': 'v4.channel.k8s.io' }],
    [`${ns}/pods/p/portforward`, spdy],
    [`${ns}/pods/p/log`, {}],
  ])('do not pass %s with %j', async (path, headers) => {
    const { call, sent } = await cluster(setting);
    const answer = await call('GET', path, undefined, { ...browser, ...headers });
    expect([answer.status, answer.headers.get('set-cookie'), sent.length]).toEqual([400, null, 1]);
    expect(JSON.stringify(sent)).not.toMatch(/cookie|secret/);
  });

  test("pass through kubectl proxy, except a gateway's", async () => {
    const { call, sent } = await cluster(setting);
    const answer = await call('GET', `${ns}/pods/p/proxy/`, undefined, { ...browser, 'x-forwarded-for': '127.0.0.1' });
    expect([answer.headers.get('set-cookie'), sent[0]?.headers?.cookie]).toEqual(['a=b', 'own=1']);
    expect(JSON.stringify(sent)).not.toContain('secret');
  });
});

describe('bridges of the egress service', () => {
  const webSocket = (protocol: string) => ({ upgrade: 'websocket', 'sec-websocket-protocol': protocol });
  const wrapped = (method: string) => ({
    upgrade: 'websocket',
    [WRAPPED_UPGRADE_HEADER]: 'SPDY/3.1',
    [WRAPPED_METHOD_HEADER]: method,
  });
  const refused = () => new Response('no', { status: 400, headers: { [BRIDGED_HEADER]: 'true' } });

  test.each([
    ['exec', 'v5.channel.k8s.io', [], 'remote-command'],
    ['attach', 'v5.channel.k8s.io', ['ExtendWebSocketsToKubelet'], 'remote-command'],
    ['portforward', 'SPDY/3.1+portforward.k8s.io', [], 'port-forward'],
    ['exec', 'v4.channel.k8s.io', [], undefined],
    ['portforward', 'v4.channel.k8s.io', [], undefined],
    ['portforward', 'SPDY/3.1+portforward.k8s.io', ['ExtendWebSocketsToKubelet'], undefined],
  ])('%s as %s to a node with the features %j: %s', async (path, protocol, features, type) => {
    const { call, sent } = await cluster(() => Object.defineProperty(ok(), 'status', { value: 101 }), features);
    await call('GET', `${ns}/pods/p/${path}`, undefined, webSocket(protocol));
    expect(sent.map(({ bridge }) => bridge?.type)).toEqual([type]);
  });

  test('a log is framed for the first subprotocol that is known', async () => {
    const { call, sent } = await cluster(refused);
    const log = (protocols: string) => call('GET', `${ns}/pods/p/log?follow=true`, undefined, webSocket(protocols));
    expect([(await log('other')).status, (await log('other, binary.k8s.io')).body.message]).toEqual([403, 'no']);
    const bridge = { type: 'log', subprotocol: 'binary.k8s.io', path: '/containerLogs/default/p/c?follow=true' };
    expect(sent).toMatchObject([{ url: 'https://10.1.0.1:10250/', bridge }]);
  });

  test('a wrapped upgrade is authorized and passed on with its own method', async () => {
    const { call, sent } = await cluster(refused);
    const path = `${ns}/pods/p/proxy/a?b`;
    const denied = await call('GET', path, undefined, { ...wrapped('POST'), 'impersonate-user': 'ann' });
    expect(denied.body.message).toContain('cannot create resource "pods/proxy"');
    const answer = await call('GET', path, undefined, wrapped('POST'));
    expect([answer.status, answer.body, answer.headers.has(BRIDGED_HEADER)]).toEqual([400, 'no', false]);
    expect(sent).toMatchObject([{ bridge: { type: 'upgrade', method: 'POST', protocol: 'SPDY/3.1', path: '/a' } }]);
    expect(Object.keys(sent[0]!.headers!).join()).not.toContain('gunwale');
  });

  test('a WebSocket through nodes/proxy passes no command to the kubelet', async () => {
    const { call, sent } = await cluster(refused);
    await call('GET', '/api/v1/nodes/n/proxy/exec/default/p/c?command=date', undefined, webSocket('v4.channel.k8s.io'));
    expect(sent).toMatchObject([{ url: 'https://10.1.0.1:10250/exec/default/p/c' }]);
  });

  test('wrapping turns no GET into a DELETE', async () => {
    const { call } = await cluster(ok);
    const answer = await call('GET', `${ns}/pods/p`, undefined, wrapped('DELETE'));
    expect([answer.status, answer.body.metadata.deletionTimestamp]).toEqual([200, undefined]);
  });

  test('without bridges, a log is plain text and SPDY is refused', async () => {
    const { call } = await cluster(ok);
    expect((await call('GET', `${ns}/pods/p/log`, undefined, webSocket('binary.k8s.io'))).body).toBe('hello');
    for (const headers of [wrapped('POST'), { upgrade: 'SPDY/3.1' }]) {
      const { body } = await call('GET', `${ns}/pods/p/exec`, undefined, headers);
      expect(body.message).toBe('unable to upgrade to spdy/3.1: only WebSockets can be passed on');
    }
  });
});
