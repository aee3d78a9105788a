/** What a write cannot bring into storage. */
import { expect, test } from 'vitest';
import { type Answer, testApp } from '../../../support/app.ts';

const CORE = '/api/v1/namespaces/default';
const MERGE = { 'content-type': 'application/merge-patch+json' };

test("an autoscaler's annotations in v1 change neither its status nor, through status, its spec", async () => {
  const { call } = await testApp();
  const pathIn = (version: string): string =>
    `/apis/autoscaling/${version}/namespaces/default/horizontalpodautoscalers`;
  const spec = { scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'a' }, maxReplicas: 2 };
  await call('POST', pathIn('v2'), { metadata: { name: 'a' }, spec });
  const annotate = async (path: string, key: string, value: object): Promise<Answer['body']> => {
    const annotations = { [`autoscaling.alpha.kubernetes.io/${key}`]: JSON.stringify(value) };
    expect((await call('PATCH', `${pathIn('v1')}/${path}`, { metadata: { annotations } }, MERGE)).status).toBe(200);
    return (await call('GET', `${pathIn('v2')}/a`)).body;
  };
  const conditions = [{ type: 'AbleToScale', status: 'True' }];
  const rules = { SelectPolicy: 'Disabled', Policies: [{ Type: 'Pods', Value: 1, PeriodSeconds: 60 }] };
  const behavior = { ScaleUp: rules, ScaleDown: rules };
  expect((await annotate('a', 'conditions', conditions)).status.conditions).toBeUndefined();
  expect((await annotate('a/status', 'behavior', behavior)).spec.behavior).toBeUndefined();
  expect((await annotate('a/status', 'conditions', conditions)).status.conditions).toMatchObject(conditions);
  expect((await annotate('a', 'behavior', behavior)).spec.behavior.scaleDown.selectPolicy).toBe('Disabled');
});

test('managedFields that a webhook has broken are reset', async () => {
  const { call } = await testApp(['default'], async ({ body }) => {
    const { request, ...review } = JSON.parse(String(body));
    const patch = btoa(JSON.stringify([{ op: 'add', path: '/metadata/managedFields/0/operation', value: 'Other' }]));
    return Response.json({ ...review, response: { uid: request.uid, allowed: true, patchType: 'JSONPatch', patch } });
  });
  const webhook = {
    name: 'break.example.com',
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
    clientConfig: { url: 'https://hook.test/' },
    rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['configmaps'] }],
  };
  const configurations = '/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations';
  await call('POST', configurations, { metadata: { name: 'break' }, webhooks: [webhook] });
  const created = await call('POST', `${CORE}/configmaps`, { metadata: { name: 'a' }, data: { a: 'b' } });
  expect(created).toMatchObject({ status: 201, body: { metadata: { managedFields: [{ operation: 'Update' }] } } });
  expect(created.headers.get('warning')).toContain('invalid state after admission');
});

test("a built-in object over etcd's limit is refused", async () => {
  const { call } = await testApp();
  const create = (name: string, kibibytes: number): Promise<Answer> =>
    call('POST', `${CORE}/serviceaccounts`, { metadata: { name }, secrets: [{ name: 'a'.repeat(kibibytes << 10) }] });
  const { status, body } = await create('large', 1537);
  expect([status, body.message]).toEqual([500, 'etcdserver: request is too large']);
  expect((await call('GET', `${CORE}/serviceaccounts/large`)).status).toBe(404);
  expect((await create('small', 1)).status).toBe(201);
});

test('a pod loses the obsolete init container annotations, and a volume source whose gate is off', async () => {
  const { call } = await testApp();
  await call('POST', `${CORE}/serviceaccounts`, { metadata: { name: 'default' } });
  const annotations = { 'pod.beta.kubernetes.io/init-containers': '[]', kept: 'yes' };
  const podCertificate = { signerName: 'example.com/a', keyType: 'ED25519', credentialBundlePath: 'a' };
  const volumes = [{ name: 'v', projected: { sources: [{ podCertificate }] } }];
  const spec = { containers: [{ name: 'c', image: 'i' }], volumes };
  const { status, body } = await call('POST', `${CORE}/pods`, { metadata: { name: 'p', annotations }, spec });
  expect([status, body.metadata.annotations]).toEqual([201, { kept: 'yes' }]);
  expect(body.spec.volumes[0].projected.sources).toEqual([{}]);
});
