import { expect, test } from 'vitest';
import { testApp } from '../../../support/app.ts';

const asTable = { accept: 'application/json;as=Table;g=meta.k8s.io;v=v1' };
const container = { name: 'c', image: 'i' };

test('parts of objects that have no columns give no table, whether there is such an object or not', async () => {
  const { call } = await testApp();
  const statusOf = async (path: string) => (await call('GET', path, undefined, asTable)).status;
  const pod = '/api/v1/namespaces/default/pods/none';
  for (const part of ['ephemeralcontainers', 'resize']) expect(await statusOf(`${pod}/${part}`)).toBe(406);
  expect(await statusOf(`${pod}/status`)).toBe(404);
  expect(await statusOf('/apis/certificates.k8s.io/v1/certificatesigningrequests/none/approval')).toBe(406);
  expect(await statusOf('/apis/apiregistration.k8s.io/v1/apiservices/none/status')).toBe(406);
});

test('the type of a new object is looked at before the options of its request, that of a changed one after them', async () => {
  const { call } = await testApp();
  const path = '/api/v1/namespaces/default/configmaps';
  const plain = { 'content-type': 'text/plain' };
  expect((await call('POST', `${path}?dryRun=x`, '{}', plain)).status).toBe(415);
  expect((await call('PUT', `${path}/a?dryRun=x`, '{}', plain)).status).toBe(422);
});

test('what is lost of another kind is told before that it is of another kind', async () => {
  const { call } = await testApp();
  const post = async (body: object) =>
    (
      await call('POST', '/apis/authentication.k8s.io/v1/selfsubjectreviews', {
        apiVersion: 'v1',
        kind: 'ConfigMap',
        ...body,
      })
    ).body.message;
  expect(await post({ immutable: 3 })).toMatch(/as a SelfSubjectReview: json: cannot unmarshal number .*immutable/);
  expect(await post({})).toMatch(/as a SelfSubjectReview: converting \(v1.ConfigMap\)/);
});

test('labels that a template lends are there again after a change of the status without any', async () => {
  const { call } = await testApp();
  const path = '/api/v1/namespaces/default/replicationcontrollers';
  const template = { metadata: { labels: { a: 'b' } }, spec: { containers: [container] } };
  await call('POST', path, { metadata: { name: 'r' }, spec: { template } });
  const { status, body } = await call('PUT', `${path}/r/status`, { metadata: { name: 'r' } });
  expect([status, body.metadata.labels]).toEqual([200, { a: 'b' }]);
});
