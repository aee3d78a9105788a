import { expect, it } from 'vitest';
import type { OutboundRequest } from '../../../../src/apiserver/outbound/index.ts';
import { testApp } from '../../../support/app.ts';

const GROUP = '/apis/admissionregistration.k8s.io/v1';

it('a mutating policy for another version has the object converted once for each round, and back', async () => {
  const asked: string[] = [];
  const { call } = await testApp(['default'], async (sent: OutboundRequest) => {
    const { apiVersion, kind, request } = JSON.parse(sent.body as string);
    const { uid, desiredAPIVersion, objects } = request;
    asked.push(desiredAPIVersion);
    const convertedObjects = objects.map((object: object) => ({ ...object, apiVersion: desiredAPIVersion }));
    return Response.json({ apiVersion, kind, response: { uid, result: { status: 'Success' }, convertedObjects } });
  });
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
  const defined = await call('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: 'widgets.acme.io' },
    spec: {
      group: 'acme.io',
      scope: 'Namespaced',
      names: { plural: 'widgets', kind: 'Widget' },
      versions: ['v1', 'v2'].map((name) => ({ name, served: true, storage: name === 'v1', schema })),
      conversion: {
        strategy: 'Webhook',
        webhook: { clientConfig: { url: 'https://convert.example/' }, conversionReviewVersions: ['v1'] },
      },
    },
  });
  const matchConstraints = {
    resourceRules: [{ apiGroups: ['acme.io'], apiVersions: ['v2'], operations: ['CREATE'], resources: ['widgets'] }],
  };
  const expression = 'Object{metadata: Object.metadata{labels: {"seen": object.apiVersion.replace("/", "-")}}}';
  const mutations = [{ patchType: 'ApplyConfiguration', applyConfiguration: { expression } }];
  const spec = { reinvocationPolicy: 'Never', matchConstraints, mutations };
  const metadata = { name: 'p' };
  const policy = await call('POST', `${GROUP}/mutatingadmissionpolicies`, { metadata, spec });
  const binding = { metadata, spec: { policyName: 'p' } };
  const bound = await call('POST', `${GROUP}/mutatingadmissionpolicybindings`, binding);
  expect([defined.status, policy.status, bound.status]).toEqual([201, 201, 201]);
  const body = { apiVersion: 'acme.io/v1', kind: 'Widget', metadata: { name: 'w' } };
  const { body: made } = await call('POST', '/apis/acme.io/v1/namespaces/default/widgets', body);
  expect(made).toMatchObject({ apiVersion: 'acme.io/v1', metadata: { labels: { seen: 'acme.io-v2' } } });
  // The last one is for the second round, which every mutation brings about.
  expect(asked).toEqual(['acme.io/v2', 'acme.io/v1', 'acme.io/v2']);
});
