import { expect, it } from 'vitest';
import { testApp } from '../../../support/app.ts';
import { endlessResponse } from '../../../support/endless.ts';

async function createWith(respond: (review: object) => Response) {
  const { call } = await testApp(['default'], async ({ body }) => {
    const { request, ...review } = JSON.parse(String(body));
    return respond({ ...review, response: { uid: request.uid, allowed: true } });
  });
  const webhook = {
    name: 'all.test.io',
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
    clientConfig: { url: 'https://hook.test/' },
    rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['configmaps'] }],
  };
  const configurations = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations';
  await call('POST', configurations, { metadata: { name: 'all' }, webhooks: [webhook] });
  return call('POST', '/api/v1/namespaces/default/configmaps', { metadata: { name: 'a' } });
}

const padded = (values: number) => (review: object) => Response.json({ ...review, padding: Array(values).fill({}) });

it("accepts a webhook's response up to the limit of values", async () => {
  expect((await createWith(padded(149_000))).status).toBe(201);
});

it.each([
  ['too many values', padded(151_000), /exceeded the limit of 150\d{3} values/],
  ['no end', () => endlessResponse().response, /the response is larger than \d+ bytes/],
])('fails the call of a webhook whose response has %s', async (_, respond, message) => {
  const { status, body } = await createWith(respond);
  expect([status, body.message]).toEqual([500, expect.stringMatching(message)]);
});
