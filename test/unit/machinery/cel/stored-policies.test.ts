import { expect, test } from 'vitest';
import { compile } from '../../../../src/apiserver/policy/bundle.ts';
import { testApp } from '../../../support/app.ts';

const GROUP = 'admissionregistration.k8s.io';
const CORE = '/api/v1/namespaces/default';
const HUGE_PATTERN = 'a{1000}'.repeat(60);
const rules = [{ apiGroups: [''], apiVersions: ['v1'], resources: ['configmaps'], operations: ['CREATE'] }];
const conditions = (pattern: string): object[] => [
  { name: 'a', expression: `object.metadata.name.matches("${pattern}")` },
];
const policy = (pattern: string, more: object): object => ({
  spec: { matchConstraints: { resourceRules: rules }, matchConditions: conditions(pattern), ...more },
});
const webhooks = (pattern: string): object => ({
  webhooks: [
    {
      name: 'a.b.test',
      rules,
      clientConfig: { url: 'https://webhook.test' },
      sideEffects: 'None',
      admissionReviewVersions: ['v1'],
      matchConditions: conditions(pattern),
    },
  ],
});
const mutations = [{ patchType: 'ApplyConfiguration', applyConfiguration: { expression: 'Object{}' } }];

test.each<[string, (pattern: string) => object, object?]>([
  ['validatingwebhookconfigurations', webhooks],
  ['mutatingwebhookconfigurations', webhooks],
  [
    'validatingadmissionpolicies',
    (pattern) => policy(pattern, { validations: [{ expression: 'true' }] }),
    { validationActions: ['Deny'] },
  ],
  ['mutatingadmissionpolicies', (pattern) => policy(pattern, { mutations, reinvocationPolicy: 'Never' }), {}],
])('stored %s beyond a limit fail only the writes that they match', async (resource, make, binding) => {
  const app = await testApp();
  const [path, metadata] = [`/apis/${GROUP}/v1/${resource}`, { name: 'stored' }];
  expect((await app.call('POST', path, { metadata, ...make(HUGE_PATTERN) })).status).toBe(422);
  expect((await app.call('POST', path, { metadata, ...make('placeholder') })).status).toBe(201);
  if (binding)
    await app.call('POST', path.replace(/ies$/, 'ybindings'), { metadata, spec: { policyName: 'stored', ...binding } });

  const listed = await app.keyspace.list({ prefix: '/registry/', limit: 0, consistency: { type: 'linearizable' } });
  const record = listed.records.find(({ key }) => key.endsWith(`/${resource}/stored`))!;
  const value = new TextEncoder().encode(new TextDecoder().decode(record.value).replace('placeholder', HUGE_PATTERN));
  // A snapshot's objects are checked by this.
  expect((await compile({ ...record, value })).bytes).toBeGreaterThan(HUGE_PATTERN.length);
  await app.keyspace.propose({
    conditions: [],
    operations: [{ type: 'put', key: record.key, meta: record.meta, value }],
  });

  expect((await app.call('POST', `${CORE}/configmaps`, { metadata })).body.message).toContain('is too large');
  expect((await app.call('POST', `${CORE}/secrets`, { metadata })).status).toBe(201);
  const merge = { 'content-type': 'application/merge-patch+json' };
  expect((await app.call('PATCH', `${path}/stored`, { metadata: { labels: { a: 'b' } } }, merge)).status).toBe(200);
  expect((await app.call('DELETE', `${path}/stored`)).status).toBe(200);
  expect((await app.call('POST', `${CORE}/configmaps`, { metadata })).status).toBe(201);
});
