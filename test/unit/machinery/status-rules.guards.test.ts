/** The transcript `builtin/status-rules` compares these rules with kube-apiserver's. */
import { expect, test } from 'vitest';
import { testApp } from '../../support/app.ts';

const MERGE = { 'content-type': 'application/merge-patch+json' };
const labels = { a: 'b' };
const containers = [{ name: 'c', image: 'i' }];
const rules = [{ apiGroups: ['x'], apiVersions: ['x'], resources: ['x'], operations: ['CREATE'] }];
const device = { driver: 'd.example.com', pool: 'p', device: 'd' };

const KINDS = {
  deployment: [
    '/apis/apps/v1/namespaces/default/deployments',
    { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: { containers } } },
  ],
  budget: ['/apis/policy/v1/namespaces/default/poddisruptionbudgets', {}],
  attachment: [
    '/apis/storage.k8s.io/v1/volumeattachments',
    { attacher: 'a', nodeName: 'n', source: { persistentVolumeName: 'v' } },
  ],
  policy: [
    '/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies',
    { matchConstraints: { resourceRules: rules }, validations: [{ expression: 'true' }] },
  ],
  claim: [
    '/apis/resource.k8s.io/v1/namespaces/default/resourceclaims',
    { devices: { requests: [{ name: 'r', exactly: { deviceClassName: 'c' } }] } },
  ],
  pod: [
    '/api/v1/namespaces/default/pods',
    {
      containers: [{ ...containers[0], resources: { limits: { 'a/b': '1' } } }],
    },
  ],
} as const;

/** A status whose text has exactly `limit` bytes, and one with more bytes but no more characters. */
const around = (limit: number, status: (text: string) => object): [object, object] => [
  status('a'.repeat(limit)),
  status('é'.repeat(limit)),
];
const condition = { type: 'A', status: 'True', reason: 'R', lastTransitionTime: '2020-01-01T00:00:00Z' };
const warningAt = (fieldRef: string): object => ({
  typeChecking: { expressionWarnings: [{ fieldRef, warning: 'w' }] },
});
const ofDevice = (more: object): object => ({
  allocation: { devices: { results: [{ request: 'r', ...device }] } },
  devices: [{ ...device, ...more }],
});
const ofContainer = (more: object): object => ({ containerStatuses: [{ name: 'c', ...more }] });
const health = (message: string): object =>
  ofContainer({
    allocatedResourcesStatus: [{ name: 'a/b', resources: [{ resourceID: 'd', health: 'Healthy', message }] }],
  });

test.each<[string, keyof typeof KINDS, object, object]>([
  ['collisionCount', 'deployment', { collisionCount: 0 }, { collisionCount: null }],
  ['fieldRef', 'policy', warningAt('spec.validations[0]'), warningAt('a[')],
  ['conditions[0].message', 'budget', ...around(32_768, (message) => ({ conditions: [{ ...condition, message }] }))],
  ['attachError.message', 'attachment', ...around(1_024, (message) => ({ attachError: { message } }))],
  ['interfaceName', 'claim', ...around(256, (interfaceName) => ofDevice({ networkData: { interfaceName } }))],
  ['devices[0].data', 'claim', ...around(10_232, (a) => ofDevice({ data: { a } }))],
  ['resources[0].message', 'pod', ...around(1_024, health)],
])('an invalid %s in a status is rejected', async (field, kind, valid, invalid) => {
  const { call } = await testApp();
  const [path, spec] = KINDS[kind];
  await call('POST', '/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });
  await call('POST', path, { metadata: { name: 'a' }, spec });
  const accepted = await call('PATCH', `${path}/a/status`, { status: valid }, MERGE);
  expect(accepted.status, accepted.body.message).toBe(200);
  const { body } = await call('PATCH', `${path}/a/status`, { status: invalid }, MERGE);
  expect(body).toMatchObject({ code: 422, details: { causes: [{ field: expect.stringContaining(field) }] } });
  expect((await call('GET', `${path}/a`)).body).toEqual(accepted.body);
});

test.each([
  ['taints', [{ key: 'a', effect: 'NoSchedule' }], [{ key: 'a', effect: 'X' }]],
  ['preferAvoidPods', { preferAvoidPods: [] }, { preferAvoidPods: [{}] }],
])("a Node's invalid annotation %s is rejected", async (key, valid, invalid) => {
  const { call } = await testApp();
  const nodeWith = (value: object): object => ({
    metadata: { name: 'n', annotations: { [`scheduler.alpha.kubernetes.io/${key}`]: JSON.stringify(value) } },
  });
  const responses = [
    await call('POST', '/api/v1/nodes', nodeWith(invalid)),
    await call('POST', '/api/v1/nodes', nodeWith(valid)),
    await call('PATCH', '/api/v1/nodes/n/status', nodeWith(invalid), MERGE),
  ];
  expect(responses.map(({ status }) => status)).toEqual([422, 201, 422]);
  expect(responses[2]!.body.message).toContain(key);
});
