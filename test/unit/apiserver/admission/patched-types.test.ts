import { beforeAll, describe, expect, it } from 'vitest';
import type { OutboundRequest } from '../../../../src/apiserver/outbound/index.ts';
import { type TestApp, testApp } from '../../../support/app.ts';

// Values of the wrong type that a webhook's patch leaves; the answers are kube-apiserver's.
const MAPS = '/api/v1/namespaces/default/configmaps';
const WIDGETS = '/apis/acme.io/v1/namespaces/default/widgets';
const rules = [{ apiGroups: ['*'], apiVersions: ['*'], operations: ['CREATE'], resources: ['widgets', 'configmaps'] }];

let app: TestApp;
let operations: object[];

beforeAll(async () => {
  app = await testApp(['default'], async (request: OutboundRequest) => {
    const { apiVersion, kind, request: asked } = JSON.parse(request.body as string);
    const patch = btoa(JSON.stringify(operations));
    return Response.json({
      apiVersion,
      kind,
      response: { uid: asked.uid, allowed: true, patchType: 'JSONPatch', patch },
    });
  });
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
  const defined = await app.call('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: 'widgets.acme.io' },
    spec: {
      group: 'acme.io',
      scope: 'Namespaced',
      names: { plural: 'widgets', kind: 'Widget' },
      versions: [{ name: 'v1', served: true, storage: true, schema }],
    },
  });
  const clientConfig = { url: 'https://hook.example/' };
  const hook = { name: 'a.acme.io', sideEffects: 'None', admissionReviewVersions: ['v1'], rules, clientConfig };
  const path = '/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations';
  const configured = await app.call('POST', path, { metadata: { name: 'a' }, webhooks: [hook] });
  expect([defined.status, configured.status]).toEqual([201, 201]);
});

/** Creates an object whose webhook answers with one operation: its metadata, or the code and message of the refusal. */
async function patched(path: string, op: object): Promise<unknown> {
  operations = [op];
  const type = path === WIDGETS ? { apiVersion: 'acme.io/v1', kind: 'Widget' } : {};
  const body = { ...type, metadata: { name: 'a', labels: { t: 'x' } } };
  const answer = await app.call('POST', `${path}?dryRun=All`, body);
  if (answer.status !== 201) return `${answer.status} ${answer.body.message}`;
  const { labels, finalizers, ownerReferences } = answer.body.metadata;
  return JSON.parse(JSON.stringify({ labels, finalizers, ownerReferences }));
}
const add = (field: string, value: unknown) => ({ op: 'add', path: `/metadata/${field}`, value });

describe('a patch that leaves', () => {
  it.each([
    ['a number in the labels', add('labels', { a: 1, b: 'x' }), {}],
    ['a list as labels', add('labels', ['a']), {}],
    ['a number in the finalizers', add('finalizers', [1]), { labels: { t: 'x' } }],
    ['an object as owners', add('ownerReferences', {}), { labels: { t: 'x' } }],
    ['text as managed fields', add('managedFields', 'x'), { labels: { t: 'x' } }],
  ])('%s in a custom object: the field is dropped', async (_, op, metadata) => {
    expect(await patched(WIDGETS, op)).toEqual(metadata);
  });

  it.each([
    ['an owner without text', add('ownerReferences', [{ apiVersion: 1 }]), /^422 .*version must not be empty/],
    [
      'a number as name',
      { op: 'replace', path: '/metadata/name', value: 7 },
      /^422 .*name or generateName is required/,
    ],
    [
      'a number as metadata',
      { op: 'replace', path: '/metadata', value: 7 },
      /^500 .*system metadata was not initialized/,
    ],
    ['no kind', { op: 'remove', path: '/kind' }, /^500 Internal error occurred: Object 'Kind' is missing in '\{"apiV/],
    [
      'another version',
      { op: 'replace', path: '/apiVersion', value: 'v9' },
      /^500 \/v9, Kind=Widget is unstructured and is not suitable for converting to "acme.io\/v1"$/,
    ],
  ])('%s in a custom object: it is refused', async (_, op, message) => {
    expect(await patched(WIDGETS, op)).toMatch(message);
  });

  it.each([
    [
      add('labels', { a: 1 }),
      'json: cannot unmarshal number into Go struct field ObjectMeta.metadata.labels of type string',
    ],
    [
      { op: 'replace', path: '/kind', value: 'Other' },
      'no kind "Other" is registered for version "v1" in scheme "pkg/runtime/scheme.go:111"',
    ],
  ])('%j in a built-in object: it is refused', async (op, message) => {
    expect(await patched(MAPS, op)).toBe(`500 Internal error occurred: ${message}`);
  });
});
