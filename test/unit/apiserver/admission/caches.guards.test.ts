/** Admission reuses a result only for the same question. */
import { expect, it } from 'vitest';
import type { Outbound } from '../../../../src/apiserver/outbound/index.ts';
import { type TestApp, testApp } from '../../../support/app.ts';

const ADMISSION = '/apis/admissionregistration.k8s.io/v1';
const RBAC = '/apis/rbac.authorization.k8s.io/v1/namespaces/web';
const CREATES = { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'] };

async function create({ call }: TestApp, path: string, name: string, content: object = {}): Promise<void> {
  const { status, body } = await call('POST', path, { metadata: { name }, ...content });
  expect(status, body.message).toBe(201);
}

async function cluster(namespaces: string[], outbound?: Outbound, settings?: object): Promise<TestApp> {
  const app = await testApp(namespaces, outbound, settings);
  for (const namespace of namespaces) await create(app, `/api/v1/namespaces/${namespace}/serviceaccounts`, 'default');
  return app;
}

/** The message of a rejection, or else the status code. */
async function admit(
  { call }: TestApp,
  { namespace = 'web', image = 'good', annotations = {}, spec = {} } = {},
): Promise<string | number> {
  const pod = { metadata: { name: 'a', annotations }, spec: { containers: [{ name: 'c', image }], ...spec } };
  const { status, body } = await call('POST', `/api/v1/namespaces/${namespace}/pods?dryRun=All`, pod);
  return body.message ?? status;
}

it("an image policy's verdict holds for the same images, annotations, namespace and cluster", async () => {
  const annotations = { 'a.image-policy.k8s.io/ticket': '7' };
  const good = JSON.stringify({ containers: [{ image: 'good' }], annotations, namespace: 'web' });
  const outbound: Outbound = async ({ url, body }) => {
    const review = JSON.parse(body as string);
    const allowed = url.includes('lenient') && JSON.stringify(review.spec) === good;
    return Response.json({ ...review, status: { allowed } });
  };
  const withPolicy = (host: string): Promise<TestApp> =>
    cluster(['web', 'db'], outbound, {
      admissionPlugins: { enable: ['ImagePolicyWebhook'] },
      admission: { ImagePolicyWebhook: { connection: { server: `https://${host}.test/` } } },
    });
  const [lenient, strict] = [await withPolicy('lenient'), await withPolicy('strict')];
  expect(await admit(lenient, { annotations })).toBe(201);
  for (const change of [{ image: 'bad' }, { namespace: 'db' }, { annotations: {} }])
    expect(await admit(lenient, { annotations, ...change })).toContain('images rejected by webhook backend');
  expect(await admit(strict, { annotations })).toContain('images rejected by webhook backend');
});

it("a policy's authorizer reuses a decision only for the same user and request", async () => {
  const app = await cluster(['web']);
  const rules = [{ verbs: ['get'], apiGroups: [''], resources: ['pods'], resourceNames: ['a'] }];
  await create(app, `${RBAC}/roles`, 'reader', { rules });
  await create(app, `${RBAC}/rolebindings`, 'reader', {
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name: 'reader' },
    subjects: [{ kind: 'ServiceAccount', namespace: 'web', name: 'reader' }],
  });
  const granted = {
    account: 'reader',
    group: '',
    resource: 'pods',
    subresource: '',
    namespace: 'web',
    name: 'a',
    verb: 'get',
  };
  const isAllowed = (q: typeof granted): string =>
    `authorizer.serviceAccount('web', '${q.account}').group('${q.group}').resource('${q.resource}')` +
    `.subresource('${q.subresource}').namespace('${q.namespace}').name('${q.name}').check('${q.verb}').allowed()`;
  const denied = Object.keys(granted).map((part) => `!${isAllowed({ ...granted, [part]: 'other' })}`);
  const validations = [isAllowed(granted), ...denied, 'false'].map((expression) => ({ expression }));
  const matchConstraints = { resourceRules: [{ ...CREATES, resources: ['pods'] }] };
  await create(app, `${ADMISSION}/validatingadmissionpolicies`, 'a', { spec: { matchConstraints, validations } });
  const binding = { policyName: 'a', validationActions: ['Deny'] };
  await create(app, `${ADMISSION}/validatingadmissionpolicybindings`, 'a', { spec: binding });
  // The first validation that fails is reported.
  expect(await admit(app)).toMatch(/failed expression: false$/);
});

/** A cluster whose mutating webhook sets a field of each pod's spec, after the built-in plugins have read it. */
async function withWebhookSetting(field: string, value: string): Promise<TestApp> {
  const app = await cluster(['web'], async ({ body }) => {
    const { request, ...review } = JSON.parse(await new Response(body).text());
    const patch = btoa(JSON.stringify([{ op: 'add', path: `/spec/${field}`, value }]));
    return Response.json({ ...review, response: { uid: request.uid, allowed: true, patchType: 'JSONPatch', patch } });
  });
  const webhook = {
    name: 'set.hook.test',
    clientConfig: { url: 'https://hook.test/' },
    rules: [{ ...CREATES, resources: ['pods'] }],
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
  };
  await create(app, `${ADMISSION}/mutatingwebhookconfigurations`, 'a', { webhooks: [webhook] });
  return app;
}

it('a pod is held to the service account that a webhook gives it', async () => {
  const app = await withWebhookSetting('serviceAccountName', 'strict');
  const metadata = { name: 'strict', annotations: { 'kubernetes.io/enforce-mountable-secrets': 'true' } };
  await create(app, '/api/v1/namespaces/web/serviceaccounts', 'strict', { metadata });
  expect(await admit(app)).toBe(201);
  expect(await admit(app, { spec: { volumes: [{ name: 'v', secret: { secretName: 'a' } }] } })).toContain(
    'service account strict does not reference that secret',
  );
});

it('a retried update of ephemeral containers reads the service account again', async () => {
  const [account, pods] = ['/api/v1/namespaces/web/serviceaccounts/default', '/api/v1/namespaces/web/pods'];
  const configurations = `${ADMISSION}/validatingwebhookconfigurations`;
  const app: TestApp = await cluster(['web'], async ({ body }) => {
    const metadata = { name: 'default', annotations: { 'kubernetes.io/enforce-mountable-secrets': 'true' } };
    await app.call('PUT', account, { metadata });
    // This change of policy makes the update start again.
    await app.call('DELETE', `${configurations}/once`);
    const review = JSON.parse(body as string);
    return Response.json({ ...review, response: { uid: review.request.uid, allowed: true } });
  });
  await create(app, pods, 'a', { spec: { containers: [{ name: 'c', image: 'good' }] } });
  const webhook = {
    name: 'once.example.com',
    clientConfig: { url: 'https://webhook.test/' },
    rules: [{ ...CREATES, operations: ['UPDATE'], resources: ['pods/ephemeralcontainers'] }],
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
  };
  await create(app, configurations, 'once', { webhooks: [webhook] });
  const { body: pod } = await app.call('GET', `${pods}/a`);
  pod.spec.ephemeralContainers = [{ name: 'debug', image: 'good', envFrom: [{ secretRef: { name: 'a' } }] }];
  const { body } = await app.call('PUT', `${pods}/a/ephemeralcontainers`, pod);
  expect(body.message).toContain('service account default does not reference that secret');
});
