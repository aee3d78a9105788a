import { beforeEach, expect, test } from 'vitest';
import { type TestApp, testApp } from '../../../support/app.ts';

const CORE = '/api/v1/namespaces/default';
const WEBHOOK = 'https://webhook.test/';

let call: TestApp['call'];
let dialed: string[];
let admitted: string[];

/** The backends and the webhook are functions: nothing opens a socket. */
beforeEach(async () => {
  [dialed, admitted] = [[], []];
  ({ call } = await testApp(['default'], async ({ url, body }) => {
    if (!url.startsWith(WEBHOOK)) {
      dialed.push(url);
      return new Response();
    }
    const { request, ...review } = JSON.parse(String(body));
    admitted.push(request.object.path);
    return Response.json({ ...review, response: { uid: request.uid, allowed: true } });
  }));
  await call('POST', `${CORE}/serviceaccounts`, { metadata: { name: 'default' } });
  const spec = { containers: [{ name: 'c', image: 'i' }] };
  const { body: pod } = await call('POST', `${CORE}/pods`, { metadata: { name: 'p' }, spec });
  await call('PUT', `${CORE}/pods/p/status`, { ...pod, status: { ...pod.status, podIP: '192.0.2.5' } });
});

test('admission sees the path that the backend will decode', async () => {
  const webhook = {
    name: 'paths.example.com',
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
    clientConfig: { url: WEBHOOK },
    rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CONNECT'], resources: ['pods/proxy'] }],
  };
  const configurations = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations';
  await call('POST', configurations, { metadata: { name: 'paths' }, webhooks: [webhook] });
  expect((await call('GET', `${CORE}/pods/p:80/proxy/%61dmin%2Fa%20b`)).status).toBe(200);
  expect([admitted, dialed]).toEqual([['/admin/a b'], ['http://192.0.2.5:80/admin/a%20b']]);
});

test('the Service proxy dials an endpoint only if its pod has that address', async () => {
  const targetRef = { kind: 'Pod', namespace: 'default', name: 'p' };
  const statusAt = async (name: string, ip: string): Promise<number> => {
    const subsets = [{ addresses: [{ ip, targetRef }], ports: [{ port: 80 }] }];
    await call('POST', `${CORE}/endpoints`, { metadata: { name }, subsets });
    return (await call('GET', `${CORE}/services/${name}/proxy/`)).status;
  };
  expect([await statusAt('own', '192.0.2.5'), await statusAt('other', '192.0.2.6')]).toEqual([200, 503]);
  expect(dialed).toEqual(['http://192.0.2.5:80/']);
});
