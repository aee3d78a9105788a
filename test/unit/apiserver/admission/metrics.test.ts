import { beforeEach, expect, it } from 'vitest';
import { type TestApp, testApp } from '../../../support/app.ts';

const GROUP = '/apis/admissionregistration.k8s.io/v1';
const MAPS = '/api/v1/namespaces/default/configmaps';
const maps = {
  resourceRules: [
    { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE', 'UPDATE'], resources: ['configmaps'] },
  ],
};

let call: TestApp['call'];
beforeEach(async () => {
  ({ call } = await testApp());
});

/** Counts by name and labels, of what is counted about admission. */
async function counts(): Promise<Record<string, number>> {
  const { body } = await call('GET', '/metrics');
  const lines = [
    ...(body as string).matchAll(/^((?:apiserver_\w*admission|pod_security)\S*_(?:count|total)\{.*\}) (\d+)$/gm),
  ];
  return Object.fromEntries(lines.map(([, series, count]) => [series, Number(count)]));
}

async function policy(kind: 'Validating' | 'Mutating', name: string, spec: object, actions?: string[]): Promise<void> {
  const plural = `${kind.toLowerCase()}admissionpolic`;
  await call('POST', `${GROUP}/${plural}ies`, { metadata: { name }, spec: { matchConstraints: maps, ...spec } });
  const binding = { policyName: name, ...(actions && { validationActions: actions }) };
  await call('POST', `${GROUP}/${plural}ybindings`, { metadata: { name: `b-${name}` }, spec: binding });
}

const create = (data: object) => call('POST', MAPS, { metadata: { generateName: 'm' }, data });

it('every plugin that handles the operation counts, and each half once', async () => {
  await create({});
  const seen = await counts();
  const plugin = (name: string, type: string, rejected = false) =>
    seen[
      `apiserver_admission_controller_admission_duration_seconds_count{name="${name}",operation="CREATE",rejected="${rejected}",type="${type}"}`
    ];
  const step = (type: string) =>
    seen[
      `apiserver_admission_step_admission_duration_seconds_count{operation="CREATE",rejected="false",type="${type}"}`
    ];
  expect([step('admit'), step('validate')]).toEqual([2, 2]);
  expect([plugin('ServiceAccount', 'admit'), plugin('ResourceQuota', 'validate')]).toEqual([2, 2]);
  expect(plugin('CertificateApproval', 'validate')).toBeUndefined();
  expect([plugin('PodGroupProtection', 'admit'), plugin('PodGroupWorkloadExists', 'validate')]).toEqual([2, 2]);
});

it('the latest times of each half are summed up in quantiles', async () => {
  await create({});
  const summary = 'apiserver_admission_step_admission_duration_seconds_summary';
  const { body } = await call('GET', '/metrics');
  const lines = (body as string)
    .split('\n')
    .filter((line) => line.startsWith(`${summary}`) && line.includes('"admit"'));
  const labels = 'operation="CREATE",rejected="false",type="admit"';
  expect(lines.map((line) => line.split(' ')[0])).toEqual([
    ...['0.5', '0.9', '0.99'].map((quantile) => `${summary}{${labels},quantile="${quantile}"}`),
    `${summary}_sum{${labels}}`,
    `${summary}_count{${labels}}`,
  ]);
  const quantiles = lines.slice(0, 3).map((line) => Number(line.split(' ')[1]));
  expect(quantiles).toEqual(quantiles.toSorted((a, b) => a - b));
  expect(lines.at(-1)).toMatch(/ 2$/);
});

it('policies count what failed by what was done about it, and every mutation', async () => {
  await policy('Validating', 'd', { validations: [{ expression: '!("d" in object.data)' }] }, ['Deny']);
  await policy('Validating', 'w', { validations: [{ expression: '!("d" in object.data)' }] }, ['Warn', 'Audit']);
  const unsafe = { failurePolicy: 'Ignore', validations: [{ expression: 'object.data.none == "1"' }] };
  await policy('Validating', 'i', unsafe, ['Deny']);
  const conditions = [{ name: 'm', expression: '"m" in object.data' }];
  await policy('Validating', 'c', { matchConditions: conditions, validations: [{ expression: 'true' }] }, ['Deny']);
  const applyConfiguration = { expression: 'Object{metadata: Object.metadata{labels: {"a": "b"}}}' };
  const mutations = [{ patchType: 'ApplyConfiguration', applyConfiguration }];
  await policy('Mutating', 'm', { reinvocationPolicy: 'Never', mutations });
  expect([(await create({ d: '1' })).status, (await create({ m: '1' })).status]).toEqual([422, 201]);
  const seen = await counts();
  const check = (name: string, action: string) =>
    seen[
      `apiserver_validating_admission_policy_check_total{enforcement_action="${action}",error_type="invalid_error",policy="${name}",policy_binding="b-${name}"}`
    ];
  expect([check('d', 'deny'), check('w', 'warn'), check('w', 'audit'), check('i', 'allow')]).toEqual([1, 1, 1, 2]);
  expect(check('c', 'deny')).toBeUndefined();
  expect(seen).toMatchObject({
    'apiserver_mutating_admission_policy_check_total{error_type="no_error",policy="m",policy_binding="b-m"}': 2,
    'apiserver_admission_match_condition_evaluation_seconds_count{kind="policy",name="c",operation="CREATE",type="validate"}': 2,
    'apiserver_admission_step_admission_duration_seconds_count{operation="CREATE",rejected="true",type="validate"}': 1,
  });
});

it('Pod Security counts what it held against a policy, and what it let be', async () => {
  const labels = {
    'pod-security.kubernetes.io/enforce': 'restricted',
    'pod-security.kubernetes.io/enforce-version': 'v1.30',
  };
  await call('POST', '/api/v1/namespaces', { metadata: { name: 'strict', labels } });
  const pod = { metadata: { name: 'p' }, spec: { containers: [{ name: 'c', image: 'x' }] } };
  for (const namespace of ['default', 'strict']) {
    await call('POST', `/api/v1/namespaces/${namespace}/serviceaccounts`, { metadata: { name: 'default' } });
    await call('POST', `/api/v1/namespaces/${namespace}/pods`, pod);
  }
  const series = (decision: string, level: string, version: string) =>
    `pod_security_evaluations_total{decision="${decision}",mode="enforce",policy_level="${level}",policy_version="${version}",request_operation="create",resource="pod",subresource=""}`;
  expect(await counts()).toMatchObject({
    [series('allow', 'privileged', 'latest')]: 1,
    [series('deny', 'restricted', 'v1.30')]: 1,
  });
});
