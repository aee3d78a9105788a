import { expect, test } from 'vitest';
import { type TestApp, testApp } from '../../../support/app.ts';
import { respondTo } from '../admission/reference/webhook.ts';

const WIDGETS = '/apis/example.com/v2/namespaces/default/widgets';
const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };

test('a create is not repeated when the policy changes while its response is converted', async () => {
  const app: TestApp = await testApp(['default'], async ({ body }) =>
    Response.json(respondTo(await new Response(body).text())),
  );
  const post = async (path: string, body: object) => expect((await app.call('POST', path, body)).status).toBe(201);
  await post('/api/v1/namespaces/default/services', {
    metadata: { name: 'convert' },
    spec: { ports: [{ port: 443 }] },
  });
  await post('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: 'widgets.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Namespaced',
      names: { plural: 'widgets', kind: 'Widget' },
      versions: ['v1', 'v2'].map((name) => ({ name, served: true, storage: name === 'v1', schema })),
      conversion: {
        strategy: 'Webhook',
        webhook: {
          conversionReviewVersions: ['v1'],
          clientConfig: { service: { namespace: 'default', name: 'convert' } },
        },
      },
    },
  });
  const { keyspace } = app;
  const propose = keyspace.propose.bind(keyspace);
  keyspace.propose = async (batch, policyRevision) => {
    const result = await propose(batch, policyRevision);
    if (!result.ok || !batch.operations.some((one) => 'key' in one && one.key.includes('/widgets/'))) return result;
    keyspace.propose = propose;
    const common = { sideEffects: 'None', admissionReviewVersions: ['v1'], clientConfig: { url: 'https://hook.test' } };
    await post('/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations', {
      metadata: { name: 'new' },
      webhooks: [{ name: 'new.example.com', ...common }],
    });
    return result;
  };

  await post(WIDGETS, { apiVersion: 'example.com/v2', kind: 'Widget', metadata: { generateName: 'one-' } });
  expect(keyspace.propose).toBe(propose);
  expect((await app.call('GET', WIDGETS)).body.items).toHaveLength(1);
});
