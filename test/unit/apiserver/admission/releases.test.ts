import { expect, test } from 'vitest';
import { enabledPlugins } from '../../../../src/apiserver/admission/plugins.ts';
import type { AuditEvent } from '../../../../src/apiserver/audit/event.ts';
import { Auditor } from '../../../../src/apiserver/audit/index.ts';
import { choiceFault } from '../../../../src/apiserver/config/admission/order.ts';
import { parseAuditPolicy } from '../../../../src/apiserver/config/audit/policy.ts';
import { parseConfig } from '../../../../src/apiserver/config/index.ts';
import { Metrics } from '../../../../src/apiserver/metrics/metrics.ts';
import { testApp } from '../../../support/app.ts';

const API = '/apis/admissionregistration.k8s.io/v1';
const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';
const rule = (group: string, resource: string) => ({
  apiGroups: [group],
  apiVersions: ['v1'],
  operations: ['CREATE'],
  resources: [resource],
});

test.each([
  ['1.36', true],
  ['1.37', false],
] as const)('%s has JobValidation: %s', (kubernetesVersion, exists) => {
  const config = parseConfig(JSON.stringify({ tenant: { uid: 't', name: 't', replicas: [1] }, kubernetesVersion }));
  expect(enabledPlugins(config).some(({ name }) => name === 'JobValidation')).toBe(exists);
  expect(choiceFault({ enable: [], disable: ['JobValidation'] }, kubernetesVersion) === undefined).toBe(exists);
});

test.each([
  [true, 0, 1],
  [false, 1, 0],
])('with ExcludeAdmissionWebhookVirtualResources=%s a review makes %i calls', async (gate, calls, warnings) => {
  let called = 0;
  const outbound = async () => {
    called++;
    return new Response('', { status: 500 });
  };
  const featureGates = { ExcludeAdmissionWebhookVirtualResources: gate };
  const { call } = await testApp([], outbound, { kubernetesVersion: '1.37', featureGates });
  const webhook = {
    name: 'a.example.com',
    rules: [rule('authentication.k8s.io', 'selfsubjectreviews')],
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
    clientConfig: { url: 'https://webhook.test' },
  };
  const created = await call('POST', `${API}/validatingwebhookconfigurations`, {
    metadata: { name: 'w' },
    webhooks: [webhook],
  });
  expect(created.headers.get('warning')?.match(/is excluded/g) ?? []).toHaveLength(warnings);
  await call('POST', '/apis/authentication.k8s.io/v1/selfsubjectreviews', {});
  expect(called).toBe(calls);
});

test.each([
  ['1.36', 1],
  ['1.37', 50],
])('of 60 failed validations, %s audits %i', async (kubernetesVersion, count) => {
  const events: AuditEvent[] = [];
  const policy = parseAuditPolicy('{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}');
  const auditor = new Auditor(policy, [{ write: (event) => void events.push(event) }], new Metrics(new Date()));
  const { call } = await testApp(['default'], undefined, { kubernetesVersion }, { auditor });
  const validations = Array.from({ length: 60 }, () => ({ expression: 'false' }));
  await call('POST', `${API}/validatingadmissionpolicies`, {
    metadata: { name: 'p' },
    spec: { matchConstraints: { resourceRules: [rule('', 'configmaps')] }, validations },
  });
  await call('POST', `${API}/validatingadmissionpolicybindings`, {
    metadata: { name: 'b' },
    spec: { policyName: 'p', validationActions: ['Audit'] },
  });
  expect((await call('POST', CONFIG_MAPS, { metadata: { name: 'c' } })).status).toBe(201);
  const annotations = events.at(-1)?.annotations as Record<string, string>;
  const failures = JSON.parse(annotations['validation.policy.admission.k8s.io/validation_failure']!);
  expect(failures.map(({ expressionIndex }: { expressionIndex: number }) => expressionIndex)).toEqual([
    ...Array(count).keys(),
  ]);
});
