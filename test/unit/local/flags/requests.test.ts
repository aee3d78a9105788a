import { Hono } from 'hono';
import { describe, expect, test } from 'vitest';
import { browserHeaders } from '../../../../src/apiserver/request/browser-headers.ts';
import { deadlineOf } from '../../../../src/apiserver/request/deadline.ts';
import { flaggedApp } from './flagged-app.ts';

const CORE = '/api/v1/namespaces/default';
const metadata = { name: 'a' };
const container = { name: 'c', image: 'i' };
const privileged = { name: 'p', image: 'i', securityContext: { privileged: true } };
const pod = { metadata, spec: { containers: [container] } };

describe('--allow-privileged=false', () => {
  const spec = { containers: [container], initContainers: [privileged] };
  const workload = { selector: { matchLabels: metadata }, template: { metadata: { labels: metadata }, spec } };
  const job = { template: { spec: { ...spec, restartPolicy: 'Never' } } };
  type Case = [string, string, object, string];

  test.each<Case>([
    ['pods', 'api', { spec }, 'spec'],
    ['podtemplates', 'api', { template: { spec } }, 'template.spec'],
    ['replicationcontrollers', 'api', { spec: { template: workload.template } }, 'spec.template.spec'],
    ...['deployments', 'replicasets', 'daemonsets', 'statefulsets'].map(
      (name): Case => [name, 'apis/apps', { spec: workload }, 'spec.template.spec'],
    ),
    ['jobs', 'apis/batch', { spec: job }, 'spec.template.spec'],
    [
      'cronjobs',
      'apis/batch',
      { spec: { schedule: '@daily', jobTemplate: { spec: job } } },
      'spec.jobTemplate.spec.template.spec',
    ],
  ])('rejects %s that are accepted by default', async (resource, group, fields, at) => {
    const request = ['POST', `/${group}/v1/namespaces/default/${resource}`, { metadata, ...fields }] as const;
    expect((await (await flaggedApp('')).call(...request)).status).toBe(201);
    const { body } = await (await flaggedApp('--allow-privileged=false')).call(...request);
    expect(body.message).toContain(
      `invalid: ${at}.initContainers[0].securityContext.privileged: Forbidden: disallowed by cluster policy`,
    );
  });

  test('rejects ephemeral and host process containers', async () => {
    const { call } = await flaggedApp('--allow-privileged=false');
    const host = { ...pod.spec, hostNetwork: true, securityContext: { windowsOptions: { hostProcess: true } } };
    expect((await call('POST', `${CORE}/pods`, { metadata, spec: host })).body.message).toContain(
      'spec: Forbidden: hostProcess containers are disallowed by cluster policy',
    );
    const { body } = await call('POST', `${CORE}/pods`, pod);
    body.spec.ephemeralContainers = [privileged];
    expect((await call('PUT', `${CORE}/pods/a/ephemeralcontainers`, body)).body.message).toContain(
      'ephemeralContainers[0].securityContext.privileged: Forbidden',
    );
  });
});

test.each([
  ['NamespaceLifecycle', 404],
  ['NamespaceExists', 404],
  ['AlwaysAdmit', 201],
])('with only %s, a create in a missing namespace gets %d', async (plugin, status) => {
  const { call } = await flaggedApp(`--admission-control=${plugin}`);
  expect((await call('POST', '/api/v1/namespaces/missing/configmaps', { metadata })).status).toBe(status);
});

test('default tolerations follow their flags', async () => {
  const { call } = await flaggedApp(
    '--default-not-ready-toleration-seconds=0 --default-unreachable-toleration-seconds=7',
  );
  expect((await call('POST', `${CORE}/pods`, pod)).body.spec.tolerations).toMatchObject([
    { key: 'node.kubernetes.io/not-ready', tolerationSeconds: 0 },
    { key: 'node.kubernetes.io/unreachable', tolerationSeconds: 7 },
  ]);
});

test.each([
  ['OPTIONS', 'https://a.example:8', 204, true],
  ['GET', 'https://a.example', 401, true],
  ['OPTIONS', 'https://a.example.org', 401, false],
])('%s from %s with a bad token gets %d', async (method, origin, code, allowed) => {
  const { call } = await flaggedApp(
    '--cors-allowed-origins=//a\\.example(:|$) --strict-transport-security-directives=max-age=5,preload',
  );
  const { status, headers } = await call(method, '/api', undefined, { origin, authorization: 'Bearer x' });
  expect([status, headers.get('access-control-allow-origin'), headers.get('strict-transport-security')]).toEqual([
    code,
    allowed ? origin : null,
    'max-age=5; preload',
  ]);
});

test.each([
  ['default', '/clusters/default/version', 'max-age=5'],
  ['team', '/version', 'max-age=5'],
  ['team', '/clusters/team/version', null],
])('the HSTS header of the cluster %s at %s is %s', async (name, path, expected) => {
  const config = { tenant: { name }, corsAllowedOrigins: [], hstsDirectives: ['max-age=5'] };
  const app = new Hono().use(browserHeaders({ config })).get('*', (c) => c.text('ok'));
  expect((await app.request(path)).headers.get('strict-transport-security')).toBe(expected);
});

test('--request-timeout is the default and the maximum', async () => {
  expect(['', '0', '90s', '1h'].map((asked) => deadlineOf(asked, 120_000))).toEqual([
    120_000, 120_000, 90_000, 120_000,
  ]);
  const { call, keyspace } = await flaggedApp('--request-timeout=20ms');
  keyspace.get = () => new Promise(() => {});
  expect((await call('GET', CORE)).status).toBe(504);
});

test.each([
  [1, 429],
  [0, 200],
])('without priority and fairness, a limit of %d gives a second read %d', async (limit, code) => {
  const { call, keyspace } = await flaggedApp(`--enable-priority-and-fairness=false --max-requests-inflight=${limit}`);
  const ann = { authorization: 'Bearer ann' };
  const [entered, gate] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const get = keyspace.get.bind(keyspace);
  keyspace.get = async (keys, consistency) => {
    if (keys[0]?.endsWith('/slow')) {
      entered.resolve();
      await gate.promise;
    }
    return get(keys, consistency);
  };
  const slow = call('GET', `${CORE}/pods/slow`, undefined, ann);
  await entered.promise;
  expect((await call('GET', '/api', undefined, ann)).status).toBe(code);
  expect((await call('GET', '/api')).status).toBe(200);
  expect((await call('POST', `${CORE}/pods`, pod, ann)).status).toBe(201);
  gate.resolve();
  expect((await slow).status).toBe(404);
  expect((await call('GET', '/api', undefined, ann)).status).toBe(200);
});
