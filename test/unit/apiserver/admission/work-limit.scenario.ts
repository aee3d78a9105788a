import { beforeEach, expect, test } from 'vitest';
import { type Answer, type TestApp, testApp } from '../../../support/app.ts';

const GROUP = '/apis/admissionregistration.k8s.io/v1';
const MAPS = '/api/v1/namespaces/default/configmaps';
const rule = { apiGroups: [''], apiVersions: ['*'], operations: ['CREATE'], resources: ['configmaps'] };
/** Costs a few thousand in upstream's units, and reads `count` megabytes. */
const reading = (count: number): string => `lists.range(${count}).all(i, size(object.data.a) > 0)`;

let call: TestApp['call'];
beforeEach(async () => {
  ({ call } = await testApp());
});

async function install(kind: 'validating' | 'mutating', spec: object, bindings = 1): Promise<void> {
  const own = kind === 'mutating' ? { reinvocationPolicy: 'Never' } : {};
  const policy = { metadata: { name: 'p' }, spec: { matchConstraints: { resourceRules: [rule] }, ...own, ...spec } };
  expect((await call('POST', `${GROUP}/${kind}admissionpolicies`, policy)).status).toBe(201);
  for (let i = 0; i < bindings; i++) {
    const actions = kind === 'validating' ? { validationActions: ['Deny'] } : {};
    const binding = { metadata: { name: `b${i}` }, spec: { policyName: 'p', ...actions } };
    expect((await call('POST', `${GROUP}/${kind}admissionpolicybindings`, binding)).status).toBe(201);
  }
}

const create = (name = 'm'): Promise<Answer> =>
  call('POST', `${MAPS}?dryRun=All`, { metadata: { name }, data: { a: 'a'.repeat(1_000_000) } });

test.each([
  ['Fail', 422],
  ['Ignore', 201],
])('one policy over the limit follows failurePolicy %s', async (failurePolicy, status) => {
  await install('validating', { failurePolicy, validations: [{ expression: reading(2000) }] });
  expect((await create()).status).toBe(status);
});

test('bindings share one limit, which ignoring failures does not lift', async () => {
  await install('validating', { failurePolicy: 'Ignore', validations: [{ expression: reading(400) }] }, 5);
  const { status, body } = await create();
  expect([status, body.message]).toEqual([403, expect.stringContaining('work limit exceeded')]);
  expect((await call('DELETE', `${GROUP}/validatingadmissionpolicies/p`)).status).toBe(200);
  expect((await create()).status).toBe(201);
});

test('each request has its own limit', async () => {
  await install('validating', { validations: [{ expression: reading(400) }] });
  for (const name of ['a', 'b', 'c']) expect((await create(name)).status).toBe(201);
});

test('the memory of variables adds up', async () => {
  const variables = Array.from({ length: 8 }, (_, i) => ({
    name: `v${i}`,
    expression: 'object.data.a + object.data.a',
  }));
  const validations = variables.map(({ name }) => ({ expression: `variables.${name} != ""` }));
  await install('validating', { variables, validations });
  expect((await create()).body.message).toContain('more than 24 MiB of memory');
});

test('match conditions of webhooks count too', async () => {
  const webhook = {
    name: 'a.example.com',
    rules: [rule],
    clientConfig: { service: { namespace: 'default', name: 'never-called' } },
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
    matchConditions: [{ name: 'c', expression: `!${reading(2000)}` }],
  };
  await call('POST', `${GROUP}/validatingwebhookconfigurations`, { metadata: { name: 'w' }, webhooks: [webhook] });
  const { status, body } = await create();
  expect([status, body.message]).toEqual([403, expect.stringContaining('work limit exceeded')]);
});

test.each([
  ['[1, 2, 3].map(i, JSONPatch{op: "add", path: "/data/k" + string(i), value: object.data.a})', 'larger than 3145728'],
  ['lists.range(40).map(i, JSONPatch{op: "copy", from: "/data", path: "/data/k" + string(i)})', 'JSON Patch'],
  ['[JSONPatch{op: "add", path: "/data/k", value: optional.none()}]', 'unsupported conversion to JSON'],
])('a mutation is refused: %s', async (expression, message) => {
  await install('mutating', { mutations: [{ patchType: 'JSONPatch', jsonPatch: { expression } }] });
  const { status, body } = await create();
  expect([status, body.message]).toEqual([403, expect.stringContaining(message)]);
});

test('a policy whose types double with each step is refused when it is written', async () => {
  const expression = `[1]${'.map(x, {x: x})'.repeat(40)}.size() > 0`;
  const spec = { matchConstraints: { resourceRules: [rule] }, validations: [{ expression }] };
  const { status, body } = await call('POST', `${GROUP}/validatingadmissionpolicies`, {
    metadata: { name: 'p' },
    spec,
  });
  expect([status, body.message]).toEqual([422, expect.stringContaining('work limit exceeded')]);
});
