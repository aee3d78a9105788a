import { expect, it } from 'vitest';
import { type TestApp, testApp } from '../../../support/app.ts';

// What kube-apiserver takes although one would not expect it; found by changing single fields of good objects.
const core = '/api/v1/namespaces/default';
let app: TestApp | undefined;
const create = async (path: string, body: object) => {
  app ??= await testApp();
  return app.call('POST', `${path}?dryRun=All`, body);
};

it('bytes may be a list of numbers', async () => {
  const metadata = { name: 'a' };
  const made = await create(`${core}/secrets`, { metadata, data: { a: [null, 255, 1], b: [] } });
  expect([made.status, made.body.data]).toEqual([201, { a: 'AP8B', b: '' }]);
  const refused = await create(`${core}/configmaps`, { metadata, binaryData: { a: [256] } });
  expect([refused.status, refused.body.message]).toEqual([
    400,
    expect.stringMatching(/json: cannot unmarshal number 256 into Go struct field ConfigMap.binaryData of type uint8$/),
  ]);
});

it('a limit range needs no name', async () => {
  const { status, body } = await create(`${core}/limitranges`, { spec: { limits: [{ type: 'Container' }] } });
  expect([status, body.metadata.name]).toEqual([201, expect.stringMatching(/^[0-9a-f-]{36}$/)]);
  expect((await create(`${core}/configmaps`, {})).status).toBe(422);
});

it('an image whose repository is too long has no tag', async () => {
  const policyOf = async (image: string) => {
    const spec = {
      selector: { matchLabels: { a: 'b' } },
      template: { metadata: { labels: { a: 'b' } }, spec: { containers: [{ name: 'c', image }] } },
    };
    const { body } = await create('/apis/apps/v1/namespaces/default/deployments', { metadata: { name: 'd' }, spec });
    return body.spec.template.spec.containers[0].imagePullPolicy;
  };
  expect([await policyOf('x'.repeat(300)), await policyOf('x')]).toEqual(['IfNotPresent', 'Always']);
});

it('a version that a definition has twice is stored once', async () => {
  const version = { name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } };
  const spec = { group: 'a.io', scope: 'Cluster', names: { plural: 'as', kind: 'A' }, versions: [version, version] };
  const path = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
  const { body } = await create(path, { metadata: { name: 'as.a.io' }, spec });
  const message = 'Invalid value: ["v1"]: must have the storage version v1';
  expect(body.details.causes).toContainEqual(expect.objectContaining({ field: 'status.storedVersions', message }));
});

it('an audit annotation needs the name of its policy', async () => {
  const spec = { auditAnnotations: [{ key: 'k', valueExpression: '"a"' }] };
  const { body } = await create('/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies', { spec });
  const causes = body.details.causes.filter(({ field }: { field: string }) => field === 'spec.auditAnnotations[0].key');
  expect(causes).toEqual([
    expect.objectContaining({ message: 'Invalid value: "k": requires metadata.name be non-empty' }),
  ]);
});
