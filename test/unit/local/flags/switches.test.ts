import { expect, test } from 'vitest';
import type { Outbound } from '../../../../src/apiserver/outbound/index.ts';
import { flaggedApp } from './flagged-app.ts';

const CORE = '/api/v1/namespaces/default';
const metadata = { name: 'a' };

test.each([
  [true, 200],
  [false, 401],
])('--enable-bootstrap-token-auth=%s', async (on, status) => {
  const { call } = await flaggedApp(`--enable-bootstrap-token-auth=${on}`);
  await call('POST', '/api/v1/namespaces/kube-system/secrets', {
    metadata: { name: 'bootstrap-token-abcdef' },
    type: 'bootstrap.kubernetes.io/token',
    stringData: { 'token-id': 'abcdef', 'token-secret': '0123456789abcdef', 'usage-bootstrap-authentication': 'true' },
  });
  expect((await call('GET', '/api', undefined, { authorization: 'Bearer abcdef.0123456789abcdef' })).status).toBe(
    status,
  );
});

test.each([
  [true, 200],
  [false, 404],
])('--enable-garbage-collector=%s', async (on, status) => {
  const { call } = await flaggedApp(`--enable-garbage-collector=${on}`);
  await call('POST', `${CORE}/configmaps`, { metadata });
  await call('DELETE', `${CORE}/configmaps/a?propagationPolicy=Foreground`);
  expect((await call('GET', `${CORE}/configmaps/a`)).status).toBe(status);
});

test.each([
  [true, '192.0.2.7', 502],
  [false, '10.0.0.9', 302],
])('aggregator routing and redirect rejection: %s', async (on, host, status) => {
  const dialled: unknown[] = [];
  const outbound: Outbound = async (request) => {
    dialled.push(request);
    return new Response(null, { status: 302, headers: { location: '/elsewhere' } });
  };
  const { call } = await flaggedApp(`--enable-aggregator-routing=${on} --aggregator-reject-forwarding-redirect=${on}`, {
    outbound,
  });
  const ports = [{ port: 443 }];
  await call('POST', `${CORE}/services`, { metadata, spec: { clusterIP: '10.0.0.9', ports } });
  await call('POST', '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices', {
    metadata: { ...metadata, labels: { 'kubernetes.io/service-name': 'a' } },
    addressType: 'IPv4',
    endpoints: [{ addresses: ['192.0.2.7'] }],
    ports,
  });
  const services = '/apis/apiregistration.k8s.io/v1/apiservices';
  const { body } = await call('POST', services, {
    metadata: { name: 'v1.a.example' },
    spec: {
      group: 'a.example',
      version: 'v1',
      groupPriorityMinimum: 1,
      versionPriority: 1,
      service: { namespace: 'default', name: 'a' },
    },
  });
  await call('PUT', `${services}/v1.a.example/status`, {
    ...body,
    status: { conditions: [{ type: 'Available', status: 'True' }] },
  });
  expect((await call('GET', '/apis/a.example/v1/things')).status).toBe(status);
  expect(dialled).toMatchObject([{ url: expect.stringContaining(host) }]);
});
