import { describe, expect, it } from 'vitest';
import { createApp, stages } from '../../../../src/apiserver/app.ts';
import { CONTROLLER_HEADER } from '../../../../src/apiserver/authn/loopback.ts';
import { parseConfig } from '../../../../src/apiserver/config/index.ts';
import { FlowControl } from '../../../../src/apiserver/flowcontrol/index.ts';
import { FlowMetrics } from '../../../../src/apiserver/metrics/flow-metrics.ts';
import { Metrics } from '../../../../src/apiserver/metrics/metrics.ts';
import { management } from '../../../../src/management/hooks.ts';
import { ADMIN, testApp } from '../../../support/app.ts';
import { viewOf } from '../../../support/view.ts';

it('runs its stages in this order', () => {
  expect(stages.map(([name]) => name)).toEqual([
    'auditId',
    'responseHeaders',
    'browserHeaders',
    'tenant',
    'info',
    'observation',
    'deadline',
    'authentication',
    'audit',
    'watchPacing',
    'limits',
    'policy',
    'impersonation',
    'fairness',
    'authorization',
    'dispatch',
  ]);
});

describe('what every answer has', () => {
  it('keeps the Audit-ID that it is given', async () => {
    const { call } = await testApp();
    const { headers } = await call('GET', '/api/v1/namespaces', undefined, { 'audit-id': 'mine' });
    expect(headers.get('audit-id')).toBe('mine');
    expect(headers.get('cache-control')).toBe('no-cache, private');
  });

  it('forbids guessing the type of a refusal by authorization, not by admission', async () => {
    const { call } = await testApp();
    const as = { 'impersonate-user': 'ann' };
    const sniffed = async (...args: Parameters<typeof call>) => {
      const { status, headers } = await call(...args);
      return [status, headers.get('x-content-type-options')];
    };
    expect(await sniffed('GET', '/api/v1/secrets', undefined, as)).toEqual([403, 'nosniff']);
    expect(await sniffed('GET', '/api', undefined, { 'impersonate-uid': '1' })).toEqual([400, 'nosniff']);
    expect(await sniffed('DELETE', '/api/v1/namespaces/default')).toEqual([403, null]);
  });

  it('serves the tenant by its path, and no other', async () => {
    const { call } = await testApp();
    expect((await call('GET', '/clusters/default/api/v1/namespaces/default')).status).toBe(200);
    expect((await call('GET', '/clusters/other/api/v1/namespaces/default')).status).toBe(404);
  });

  it('tells nothing of its own faults', async () => {
    const { call, keyspace } = await testApp();
    keyspace.get = () => Promise.reject(new TypeError('secret'));
    const answer = await call('GET', '/api/v1/namespaces/default');
    expect([answer.status, answer.body.reason, JSON.stringify(answer.body).includes('secret')]).toEqual([
      500,
      'InternalError',
      false,
    ]);
  });
});

describe('the time that a client gives', () => {
  const PATH = '/api/v1/namespaces/default';
  const late = {
    metadata: {},
    status: 'Failure',
    message: 'Timeout: request did not complete within the allotted timeout',
    reason: 'Timeout',
    details: {},
    code: 504,
  };

  it.each(['1ns', '20ms'])('of %s ends a request that takes longer', async (timeout) => {
    const { fetch, keyspace } = await testApp();
    keyspace.get = () => new Promise(() => {});
    const answer = await fetch(new Request(`https://host${PATH}?timeout=${timeout}`));
    expect([answer.status, answer.headers.get('content-type')]).toEqual([504, 'text/plain; charset=utf-8']);
    expect(await answer.text()).toBe(`${JSON.stringify(late)}\n`);
    expect(answer.headers.get('retry-after')).toBeNull();
  });

  it.each(['0', '-1s', '30s', '100h'])('of %s leaves time enough', async (timeout) => {
    const { call } = await testApp();
    expect((await call('GET', `${PATH}?timeout=${timeout}`)).status).toBe(200);
  });
});

describe('paths', () => {
  it.each([
    ['GET', '/api/v1/widgets', 404, 'NotFound'],
    ['GET', '/apis/apps/v0/deployments', 404, 'NotFound'],
    ['GET', '/api/v1/configmaps/x', 404, 'NotFound'],
    ['GET', '/api/v1/namespaces/default/nodes', 404, 'NotFound'],
    ['POST', '/api/v1/namespaces/default/configmaps/a', 405, 'MethodNotAllowed'],
    ['POST', '/api/v1/configmaps', 405, 'MethodNotAllowed'],
    ['DELETE', '/api/v1/namespaces', 405, 'MethodNotAllowed'],
    ['PUT', '/api/v1/namespaces/default/configmaps', 405, 'MethodNotAllowed'],
  ])('%s %s is %d', async (method, path, status, reason) => {
    const { call } = await testApp();
    const answer = await call(method, path, method === 'GET' ? undefined : {});
    expect([answer.status, answer.body.reason]).toEqual([status, reason]);
  });

  it('answers unknown groups and unreadable paths in plain text', async () => {
    const { call } = await testApp();
    const unknown = await call('GET', '/apis/example.com/v1/things');
    expect([unknown.status, unknown.body]).toEqual([404, '404 page not found\n']);
    const unreadable = await call('GET', '/api/v1/watch');
    expect([unreadable.status, unreadable.headers.get('content-type')]).toEqual([500, 'text/plain; charset=utf-8']);
  });

  it('refuses bodies over 3 MiB', async () => {
    const { call } = await testApp();
    const answer = await call('POST', '/api/v1/namespaces/default/configmaps', { data: { k: 'x'.repeat(3 << 20) } });
    expect([answer.status, answer.body.message]).toEqual([413, 'Request entity too large: limit is 3145728']);
  });
});

it('authenticates clients even if their app is given a loopback identity', async () => {
  const { keyspace } = await testApp();
  const app = createApp({
    config: parseConfig(JSON.stringify({ tenant: { uid: 'clients', name: 'default', replicas: [1] } })),
    keyspace: () => viewOf(keyspace),
    metrics: new Metrics(new Date()),
    management,
    flowControl: new FlowControl(600, { now: Date.now, metrics: new FlowMetrics() }),
    now: () => new Date(),
    loopback: ADMIN,
  });
  const headers = { [CONTROLLER_HEADER]: 'system:kube-scheduler' };
  const response = await app.fetch(new Request('https://test/api/v1/secrets', { headers }));
  expect([response.status, await response.text()]).toEqual([403, expect.stringContaining('system:anonymous')]);
});
