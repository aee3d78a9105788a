import { describe, expect, it } from 'vitest';
import { testApp } from '../../../support/app.ts';
import { viewOf } from '../../../support/view.ts';

const PODS = '/api/v1/namespaces/default/pods';
const TEMPLATES = '/api/v1/namespaces/default/podtemplates';
const POLICIES = '/apis/admissionregistration.k8s.io/v1';
const merge = { 'content-type': 'application/merge-patch+json' };
const containers = [{ name: 'c', image: 'i', resources: { requests: { cpu: '1' } } }];

async function cluster(kubernetesVersion: string, featureGates: object = {}) {
  const app = await testApp(['default'], undefined, { kubernetesVersion, featureGates });
  await app.call('POST', '/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });
  return app;
}

describe('PodLevelResourcesFixDefaulting', () => {
  const sidecar = '{"name": dyn("s"), "image": dyn("i"), "resources": dyn({"requests": {"cpu": "2"}})}';

  async function createMutated(enabled: boolean, path: string, value: string, spec: object) {
    const { call } = await cluster('1.37', { PodLevelResourcesFixDefaulting: enabled });
    const expression = `[JSONPatch{op: "add", path: "${path}", value: ${value}}]`;
    const resourceRules = [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods'] }];
    const mutations = [{ patchType: 'JSONPatch', jsonPatch: { expression } }];
    await call('POST', `${POLICIES}/mutatingadmissionpolicies`, {
      metadata: { name: 'm' },
      spec: { reinvocationPolicy: 'Never', matchConstraints: { resourceRules }, mutations },
    });
    await call('POST', `${POLICIES}/mutatingadmissionpolicybindings`, {
      metadata: { name: 'm' },
      spec: { policyName: 'm' },
    });
    return (await call('POST', PODS, { metadata: { name: 'p' }, spec: { containers, ...spec } })).body;
  }

  it('counts a container that admission adds only if it is on', async () => {
    const spec = { resources: { limits: { cpu: '4' } } };
    const on = await createMutated(true, '/spec/containers/-', sidecar, spec);
    expect(on.spec.resources.requests).toEqual({ cpu: '3' });
    const off = await createMutated(false, '/spec/containers/-', sidecar, spec);
    expect(off.message).toContain('"1": must be greater than or equal to aggregate container requests of 3');
  });

  it.each([true, false])('defaults the resources that admission adds (%s)', async (enabled) => {
    const pod = await createMutated(enabled, '/spec/resources', '{"limits": {"cpu": "4"}}', {});
    expect(pod.spec.resources).toEqual({ limits: { cpu: '4' }, requests: { cpu: '1' } });
  });

  it('does not restore resources that an update omits if it is off', async () => {
    const { call } = await cluster('1.37', { PodLevelResourcesFixDefaulting: false });
    await call('POST', PODS, { metadata: { name: 'p' }, spec: { containers, resources: { limits: { cpu: '4' } } } });
    const { body } = await call('PATCH', `${PODS}/p/resize`, { spec: { resources: null } }, merge);
    expect(body.message).toContain('pod-level resources cannot be removed');
  });
});

it('KubeletInUserNamespace=false drops runningInUserNamespace from a status update, unless the node has it', async () => {
  const { call } = await cluster('1.37', { KubeletInUserNamespace: false });
  const reported = async (name: string, nodeInfo: object) => {
    await call('POST', '/api/v1/nodes', { metadata: { name }, status: { nodeInfo } });
    const patch = { status: { nodeInfo: { runningInUserNamespace: true } } };
    return (await call('PATCH', `/api/v1/nodes/${name}/status`, patch, merge)).body.status.nodeInfo;
  };
  expect(await reported('a', {})).not.toHaveProperty('runningInUserNamespace');
  expect(await reported('b', { runningInUserNamespace: false })).toHaveProperty('runningInUserNamespace', true);
});

it('PodCertificateRequest=false drops podCertificate', async () => {
  const { call } = await cluster('1.37', { PodCertificateRequest: false });
  const volumes = [{ name: 'v', projected: { sources: [{ podCertificate: { signerName: 'example.com/s' } }] } }];
  const { body } = await call('POST', PODS, { metadata: { name: 'p' }, spec: { containers, volumes } });
  expect(body.spec.volumes[0].projected.sources).toEqual([{}]);
});

it('a template stored without an image reference stays updatable in 1.37', async () => {
  const before = await cluster('1.36');
  const template = { spec: { containers, volumes: [{ name: 'v', image: {} }] } };
  await before.call('POST', TEMPLATES, { metadata: { name: 'old' }, template });
  const { call } = await testApp(
    [],
    undefined,
    { kubernetesVersion: '1.37' },
    { keyspace: () => viewOf(before.keyspace) },
  );
  expect((await call('PATCH', `${TEMPLATES}/old`, { metadata: { labels: { a: 'b' } } }, merge)).status).toBe(200);
  expect((await call('POST', TEMPLATES, { metadata: { name: 'new' }, template })).status).toBe(422);
});
