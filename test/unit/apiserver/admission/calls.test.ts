import { beforeEach, describe, expect, it } from 'vitest';
import type { Outbound } from '../../../../src/apiserver/outbound/index.ts';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { type TestApp, testApp } from '../../../support/app.ts';

// What is posted or opened without being stored is admitted, too. Expected: what kube-apiserver 1.36.3 sends.
const GROUP = '/apis/admissionregistration.k8s.io/v1';
const HERE = '/api/v1/namespaces/default';
let asked: JsonObject[];
let call: TestApp['call'];

/** A webhook that refuses everything and remembers it. */
const hook: Outbound = async ({ body }) => {
  const review = JSON.parse(String(body)) as { request: JsonObject };
  const { uid, userInfo: _, ...request } = review.request;
  asked.push(request);
  return Response.json({ ...review, response: { uid, allowed: false } });
};

beforeEach(async () => {
  asked = [];
  ({ call } = await testApp(['default', 'other'], hook));
  await call('POST', `${HERE}/serviceaccounts`, { metadata: { name: 'default' } });
  const spec = { containers: [{ name: 'c', image: 'x' }], automountServiceAccountToken: false };
  await call('POST', `${HERE}/pods`, { metadata: { name: 'p' }, spec });
  await call('POST', `${GROUP}/validatingwebhookconfigurations`, {
    metadata: { name: 'all' },
    webhooks: [
      {
        name: 'all.test.io',
        sideEffects: 'None',
        admissionReviewVersions: ['v1'],
        clientConfig: { url: 'https://hook.test/' },
        rules: [{ apiGroups: ['*'], apiVersions: ['*'], operations: ['*'], resources: ['*/*'] }],
      },
    ],
  });
});

describe('webhooks are asked about', () => {
  it('connections, with the options that the query gives', async () => {
    expect((await call('POST', `${HERE}/pods/p/exec?command=ls&command=-l&tty=true`)).status).toBe(400);
    const kind = { group: '', version: 'v1', kind: 'PodExecOptions' };
    expect(asked).toMatchObject([
      { operation: 'CONNECT', kind, name: 'p', subResource: 'exec', options: null, oldObject: null },
    ]);
    const object = { kind: 'PodExecOptions', apiVersion: 'v1', command: ['ls', '-l'], tty: true };
    expect(asked[0]!.object).toEqual(object);
    await call('GET', `${HERE}/services/s:80/proxy/a/b`);
    expect(asked[1]!.object).toEqual({ kind: 'ServiceProxyOptions', apiVersion: 'v1', path: '/a/b' });
  });

  it('reviews and bindings', async () => {
    const spec = { user: 'x', nonResourceAttributes: { path: '/', verb: 'get' } };
    await call('POST', '/apis/authorization.k8s.io/v1/subjectaccessreviews', { spec });
    await call('POST', `${HERE}/bindings`, { metadata: { name: 'p' }, target: { name: 'n' } });
    expect(asked.map(({ resource, subResource }) => [(resource as JsonObject).resource, subResource])).toEqual([
      ['subjectaccessreviews', undefined],
      ['bindings', undefined],
    ]);
  });

  it('evictions, and not about the deletions that they are', async () => {
    await call('POST', `${HERE}/pods/p/eviction`, { metadata: { name: 'p' } });
    expect(asked.map(({ subResource }) => subResource)).toEqual(['eviction']);
    const rules = [{ apiGroups: [''], apiVersions: ['v1'], operations: ['DELETE'], resources: ['pods'] }];
    const merge = { 'content-type': 'application/merge-patch+json' };
    const configuration = `${GROUP}/validatingwebhookconfigurations/all`;
    const { webhooks } = (await call('GET', configuration)).body;
    await call('PATCH', configuration, { webhooks: [{ ...webhooks[0], rules }] }, merge);
    expect((await call('POST', `${HERE}/pods/p/eviction`, { metadata: { name: 'p' } })).status).toBe(201);
    expect(asked).toHaveLength(1);
  });

  it('requests for tokens, with what was filled in', async () => {
    await call('POST', `${HERE}/serviceaccounts/default/token`, { spec: { expirationSeconds: 700 } });
    expect(asked[0]!.object).toMatchObject({
      metadata: { name: 'default', namespace: 'default', uid: expect.any(String) },
      spec: { audiences: [expect.any(String)], expirationSeconds: 700 },
    });
  });

  it('deletions, with the options that the object makes of them', async () => {
    await call('DELETE', `${HERE}/pods/p`);
    await call('DELETE', '/api/v1/namespaces/other');
    expect(asked.map(({ options }) => options)).toMatchObject([
      { gracePeriodSeconds: 0 },
      { preconditions: { uid: expect.any(String) } },
    ]);
  });
});

it('policies may forbid connections, and patch their options', async () => {
  await call('DELETE', `${GROUP}/validatingwebhookconfigurations/all`);
  const matchConstraints = {
    resourceRules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CONNECT'], resources: ['pods/*'] }],
  };
  const jsonPatch = { expression: '[JSONPatch{op: "add", path: "/container", value: "other"}]' };
  const bind = (kind: string, spec: object) =>
    call('POST', `${GROUP}/${kind}admissionpolicybindings`, {
      metadata: { name: 'a' },
      spec: { policyName: 'a', ...spec },
    });
  const mutations = [{ patchType: 'JSONPatch', jsonPatch }];
  await call('POST', `${GROUP}/mutatingadmissionpolicies`, {
    metadata: { name: 'a' },
    spec: { matchConstraints, reinvocationPolicy: 'Never', mutations },
  });
  await bind('mutating', {});
  const exec = () => call('POST', `${HERE}/pods/p/exec?command=ls`);
  expect((await exec()).body.message).toBe('container other is not valid for pod p');
  const validations = [{ expression: '!("ls" in object.command)', message: 'no ls' }];
  await call('POST', `${GROUP}/validatingadmissionpolicies`, {
    metadata: { name: 'a' },
    spec: { matchConstraints, validations },
  });
  await bind('validating', { validationActions: ['Deny'] });
  expect((await exec()).body.message).toContain("ValidatingAdmissionPolicy 'a' with binding 'a' denied request: no ls");
});

it.each([
  ['/api/v1/nodes', { metadata: { name: 'n' } }],
  [`${HERE}/pods/p/exec?command=ls`, undefined],
])('AlwaysDeny rejects a POST to %s', async (path, sent) => {
  const denying = await testApp([], undefined, { admissionPlugins: { enable: ['AlwaysDeny'] } });
  const { body } = await denying.call('POST', path, sent);
  expect(body).toMatchObject({ code: 403, message: expect.stringContaining('denying all modifications') });
});
