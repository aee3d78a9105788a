import { afterAll, beforeAll, expect, it } from 'vitest';
import type { ClusterLimits } from '../../src/apiserver/tenants/cluster-resource.ts';
import { defineWidgets, Subject } from './isolation/subject.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, named, RBAC, statusOf } from './rig/support/api.ts';
import { createCluster, updateCluster } from './rig/support/tenants.ts';

let rig: Rig;
let tenant: Subject;
const setLimits = (limits: ClusterLimits) => updateCluster(rig, 't', { limits });

beforeAll(async () => {
  rig = await startRig();
  const { token } = await createCluster(rig, 't');
  tenant = new Subject(rig, 't', 'tenantmark0', token);
});
afterAll(() => rig?.stop());

it('over the policy size, a cluster can write other objects and delete a CRD', async () => {
  await defineWidgets(tenant);
  const rules = [{ verbs: ['get'], apiGroups: [''], resources: ['pods'], resourceNames: ['x'.repeat(1 << 20)] }];
  await tenant.apply(`${RBAC}/clusterroles`, 'ClusterRole', 'large', { rules });
  await setLimits({ policySize: '1Mi' });
  const addRole = () => tenant.apply(`${RBAC}/clusterroles`, 'ClusterRole', 'small');
  await expect(addRole()).rejects.toThrow(/403 .*spec.limits.policySize/);
  await tenant.apply(`${CORE}/configmaps`, 'ConfigMap', 'other');
  const definition = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions/widgets.example.com';
  await tenant.text(definition, { method: 'DELETE' });
  await expect.poll(() => tenant.status(definition)).toBe(404);
  await tenant.text(`${RBAC}/clusterroles/large`, { method: 'DELETE', isolate: 1 });
  await addRole();
});

it('over the storage limit, a cluster can delete a namespace, and writes again once it is raised', async () => {
  const namespace = '/api/v1/namespaces/full';
  await tenant.apply('/api/v1/namespaces', 'Namespace', 'full');
  for (const name of 'abcd')
    await tenant.apply(`${namespace}/configmaps`, 'ConfigMap', name, { data: { a: 'x'.repeat(1e6) } });
  await setLimits({ storage: '4Mi' });
  const write = () => tenant.text(`${CORE}/configmaps`, { body: named('more') });
  await expect(write()).rejects.toThrow(/403 .*storage limit of 4Mi \(spec.limits.storage\)/);
  expect(await statusOf(rig, `${CORE}/configmaps`, { body: named('more') })).toBe(201);
  await tenant.text(namespace, { method: 'DELETE' });
  await expect.poll(() => tenant.status(namespace)).toBe(404);
  await setLimits({ storage: '1Gi' });
  await write();
});

it('watches are counted per isolate, and a raised limit holds at once', async () => {
  await setLimits({ watches: 1 });
  const open = (isolate: number) => tenant.fetch(`${CORE}/pods?watch=1`, { isolate });
  const watches = [await open(0), await open(0), await open(1)];
  await setLimits({ watches: 2 });
  watches.push(await open(0));
  expect(watches.map(({ status }) => status)).toEqual([200, 429, 200, 200]);
  for (const { body } of watches) await body?.cancel();
});

it("an administrator's flood gets 429, while deletions and other clusters are served", async () => {
  await setLimits({ requestsPerSecond: 1 });
  await tenant.status(`${CORE}/pods`);
  const flood = Promise.all(Array.from({ length: 40 }, async () => (await tenant.fetch(`${CORE}/pods`)).text()));
  expect(await tenant.status(`${CORE}/configmaps/other`, { method: 'DELETE' })).toBe(200);
  expect(await statusOf(rig, `${CORE}/pods`, { isolate: 0 })).toBe(200);
  expect((await flood).join()).toContain('spec.limits.requestsPerSecond');
});
