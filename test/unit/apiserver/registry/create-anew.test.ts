import { expect, test } from 'vitest';
import type { Outbound } from '../../../../src/apiserver/outbound/index.ts';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { testApp } from '../../../support/app.ts';

const WEBHOOKS = '/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations';
const configuration = (name: string, resources: string[]) => ({
  apiVersion: 'admissionregistration.k8s.io/v1',
  kind: 'MutatingWebhookConfiguration',
  metadata: { name },
  webhooks: [
    {
      name: `${name}.example.com`,
      clientConfig: { url: 'https://hook.example.com/' },
      rules: [{ apiGroups: ['batch', 'authorization.k8s.io'], apiVersions: ['v1'], operations: ['CREATE'], resources }],
      admissionReviewVersions: ['v1'],
      sideEffects: 'None',
    },
  ],
});

/**
 * An app with a webhook that patches new objects of a resource; while it does so for the first time, webhooks change.
 * `seen`: what it was sent.
 */
async function changingApp(resource: string, path: string, value: unknown) {
  const seen: JsonObject[] = [];
  const patch = btoa(JSON.stringify([{ op: 'add', path, value }]));
  const outbound: Outbound = async ({ body }) => {
    const { request } = JSON.parse(typeof body === 'string' ? body : new TextDecoder().decode(body as Uint8Array));
    seen.push(request.object);
    if (seen.length === 1) await app.call('POST', WEBHOOKS, configuration('later', ['cronjobs']));
    const response = { uid: request.uid, allowed: true, patchType: 'JSONPatch', patch };
    return Response.json({ apiVersion: 'admission.k8s.io/v1', kind: 'AdmissionReview', response });
  };
  const app = await testApp(['default'], outbound);
  await app.call('POST', WEBHOOKS, configuration('first', [resource]));
  return { app, seen };
}

test('a create that is done anew since webhooks changed meanwhile begins with what the client sent', async () => {
  const { app, seen } = await changingApp('jobs', '/spec/template/spec/containers/-', { name: 'side', image: 'i' });
  const template = { spec: { restartPolicy: 'Never', containers: [{ name: 'c', image: 'i' }] } };
  const job = { apiVersion: 'batch/v1', kind: 'Job', metadata: { name: 'j' }, spec: { template } };
  const answer = await app.call('POST', '/apis/batch/v1/namespaces/default/jobs', job);
  expect(answer.status).toBe(201);
  expect(seen).toHaveLength(2);
  expect(seen[1]).toEqual(seen[0]);
  expect(answer.body.spec.template.spec.containers).toHaveLength(2);
  expect(answer.body.spec.selector.matchLabels['batch.kubernetes.io/controller-uid']).toBe(answer.body.metadata.uid);
});

test('so does a call', async () => {
  const { app, seen } = await changingApp('subjectaccessreviews', '/spec/groups/-', 'more');
  const spec = { user: 'u', groups: ['g'], nonResourceAttributes: { path: '/healthz', verb: 'get' } };
  const review = { apiVersion: 'authorization.k8s.io/v1', kind: 'SubjectAccessReview', spec };
  const answer = await app.call('POST', '/apis/authorization.k8s.io/v1/subjectaccessreviews', review);
  expect(answer.status).toBe(201);
  expect(seen).toHaveLength(2);
  expect(seen[1]).toEqual(seen[0]);
  expect(answer.body.spec.groups).toEqual(['g', 'more']);
});
