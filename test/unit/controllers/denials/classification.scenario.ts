import { expect, test } from 'vitest';
import { type ApiError, errorOfResponse } from '../../../../src/controllers/runtime/api-error.ts';
import { NS } from '../objects.ts';
import { Cluster } from '../support.ts';
import { APPS, template } from '../workloads/support.ts';
import { MINUTE } from './steps.ts';
import { clusterWithWebhook, DENIALS, type Denial } from './webhook.ts';

const MAPS = `${NS}/configmaps`;
const POLICIES = '/apis/admissionregistration.k8s.io/v1/validatingadmissionpolic';
const named = (name: string) => ({ metadata: { name } });
const kindOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'none',
    ({ kind }: ApiError) => kind,
  );

test("the server's own errors have their kinds", async () => {
  const { api } = await Cluster.make();
  await api.create(MAPS, named('a'));
  await api.create('/api/v1/namespaces', named('ending'));
  await api.delete('/api/v1/namespaces/ending', {});
  const calls = {
    gone: [
      () => api.get(`${MAPS}/b`),
      () => api.mergePatch(`${MAPS}/b`, {}),
      () => api.delete('/apis/example.com/v1/widgets/a', {}),
      () => api.delete(`${NS}/widgets/a`, {}),
    ],
    exists: [() => api.create(MAPS, named('a'))],
    conflict: [
      () => api.mergePatch(`${MAPS}/a`, { metadata: { resourceVersion: '1' } }),
      () => api.delete(`${MAPS}/a`, { preconditions: { uid: 'other' } }),
    ],
    terminating: [() => api.create('/api/v1/namespaces/ending/configmaps', named('a'))],
    rejected: [() => api.create(MAPS, named('A'))],
  };
  for (const [kind, some] of Object.entries(calls))
    for (const call of some) expect(await kindOf(call()), String(call)).toBe(kind);
});

test("a webhook's denial is a rejection, whatever its Status says", async () => {
  let denial: Denial | undefined;
  const { api } = await clusterWithWebhook({}, (review) => denial?.(review));
  const path = `${MAPS}/a`;
  const object = { apiVersion: 'v1', kind: 'ConfigMap', ...named('a'), data: { a: 'b' } };
  await api.create(MAPS, named('a'));
  for (denial of Object.values(DENIALS)) {
    const calls = [
      api.create(MAPS, named('b')),
      api.update(path, object),
      api.mergePatch(path, object),
      api.apply(`${path}?fieldManager=m`, object),
      api.delete(path, {}),
    ];
    for (const result of await Promise.allSettled(calls))
      expect(result).toMatchObject({ reason: { kind: 'rejected', invalidFields: [] } });
  }
});

test.each([
  [404, 'NotFound', 'rejected'],
  [409, 'AlreadyExists', 'rejected'],
  [409, '', 'rejected'],
  [429, '', 'rejected'],
  [429, 'TooManyRequests', 'throttled'],
])('an unmarked %i with the reason %j and no details is %s', async (status, reason, kind) => {
  expect(await errorOfResponse('POST', Response.json({ reason }, { status }))).toMatchObject({ kind });
});

test.each(['404', '409', '429'])('a denial with %s becomes a Warning event', async (code) => {
  const cluster = await clusterWithWebhook({ workloadControllers: true }, (review) =>
    review.resource.resource === 'replicasets' ? DENIALS[code]!(review) : undefined,
  );
  const spec = { selector: { matchLabels: { app: 'web' } }, template: template() };
  await cluster.api.create(`${APPS}/deployments`, { ...named('web'), spec });
  await cluster.settle();
  expect(await cluster.events()).toEqual([expect.stringMatching(/^ReplicaSetCreateError: .*not now$/)]);
});

test("a policy's 422 does not pass for an invalid object", async () => {
  const cluster = await Cluster.make();
  const resourceRules = [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['services'] }];
  const spec = { matchConstraints: { resourceRules }, validations: [{ expression: 'false' }] };
  await cluster.api.create(`${POLICIES}ies`, { ...named('p'), spec });
  await cluster.api.create(`${POLICIES}ybindings`, {
    ...named('p'),
    spec: { policyName: 'p', validationActions: ['Deny'] },
  });
  await cluster.api.delete(`${NS}/services/kubernetes`, {});
  await cluster.settle();
  expect(await cluster.names(`${NS}/services`)).toEqual([]);
  await cluster.api.delete(`${POLICIES}ybindings/p`, {});
  await cluster.idle(MINUTE);
  expect(await cluster.names(`${NS}/services`)).toEqual(['kubernetes']);
});
