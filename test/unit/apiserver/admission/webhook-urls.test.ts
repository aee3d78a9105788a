import { expect, test } from 'vitest';
import { testApp } from '../../../support/app.ts';

test.each([
  ['https://hook.test:9443//validate', 'https://hook.test:9443/validate'],
  ['https://hook.test/a//b/./c/../d/', 'https://hook.test/a/b/d'],
  ['https://hook.test', 'https://hook.test/'],
])('a webhook at %s is called at %s', async (url, expected) => {
  const called: string[] = [];
  const { call } = await testApp(['default'], async (request) => {
    called.push(request.url);
    return new Response('', { status: 500 });
  });
  const rules = [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['configmaps'] }];
  await call('POST', '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations', {
    metadata: { name: 'a' },
    webhooks: [
      { name: 'a.test.io', sideEffects: 'None', admissionReviewVersions: ['v1'], clientConfig: { url }, rules },
    ],
  });
  await call('POST', '/api/v1/namespaces/default/configmaps', { metadata: { name: 'a' } });
  expect(called).toEqual([`${expected}?timeout=10s`]);
});
