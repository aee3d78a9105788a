import { describe, expect, test, vi } from 'vitest';
import type { Release } from '../../../src/machinery/api/releases.ts';
import type { TestApp } from '../../support/app.ts';
import { viewOf } from '../../support/view.ts';

const CRDS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const TEMPLATES = '/api/v1/namespaces/default/podtemplates';
const APPLY = { 'content-type': 'application/apply-patch+yaml' };

const definition = (plural: string, kind: string, group: string) => ({
  metadata: { name: `${plural}.${group}`, annotations: { 'api-approved.kubernetes.io': 'unapproved' } },
  spec: {
    group,
    scope: 'Cluster',
    names: { plural, kind },
    versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } }],
  },
});

const template = {
  apiVersion: 'v1',
  kind: 'PodTemplate',
  metadata: { name: 't' },
  template: { spec: { containers: [{ name: 'c', image: 'i' }], volumes: [{ name: 'v', emptyDir: { mode: 448 } }] } },
};

type Probe = (app: TestApp) => Promise<unknown>;

const status =
  (...request: Parameters<TestApp['call']>): Probe =>
  async (app) => {
    const { status, headers, body } = await app.call(...request);
    return [status, headers.get('warning'), body.message];
  };

const document =
  (path: string, accept = 'application/json'): Probe =>
  async (app) => {
    const response = await app.fetch(new Request(`https://test${path}`, { headers: { accept } }));
    const digest = await crypto.subtle.digest('SHA-256', await response.arrayBuffer());
    return [response.status, response.headers.get('etag'), Buffer.from(digest).toString('hex')];
  };

/** Each goes through a cache that the isolate shares, and has a different result in each release. */
const PROBES: Record<string, Probe> = {
  version: document('/version'),
  groups: document('/apis'),
  resources: document('/apis/storage.k8s.io/v1'),
  aggregated: document('/apis', 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList'),
  openApiIndex: document('/openapi/v3'),
  openApi2: document('/openapi/v2'),
  openApi3: document('/openapi/v3/apis/batch/v1'),
  openApi3Custom: document('/openapi/v3/apis/example.com/v1'),
  create: status('POST', `${TEMPLATES}?dryRun=All&fieldValidation=Strict`, template),
  apply: status('PATCH', `${TEMPLATES}/t?dryRun=All&fieldManager=m`, template, APPLY),
  newResource: status('GET', '/apis/certificates.k8s.io/v1/clustertrustbundles'),
  removedKind: status('POST', TEMPLATES, { apiVersion: 'v1', kind: 'PodStatusResult' }),
  deprecation: status('GET', '/apis/admissionregistration.k8s.io/v1beta1/mutatingadmissionpolicies'),
};

/** Runs each probe on every cluster in turn, with empty caches at the start. */
async function probe(...releases: Release[]): Promise<Record<string, unknown>[]> {
  vi.resetModules();
  const { testApp } = await import('../../support/app.ts');
  const apps: TestApp[] = [];
  for (const kubernetesVersion of releases) {
    const runtimeConfig = { 'admissionregistration.k8s.io/v1beta1': true };
    const app = await testApp(['default'], undefined, { kubernetesVersion, runtimeConfig });
    expect((await app.call('POST', CRDS, definition('widgets', 'Widget', 'example.com'))).status).toBe(201);
    apps.push(app);
  }
  const results = apps.map((): Record<string, unknown> => ({}));
  for (const [name, run] of Object.entries(PROBES))
    for (const [i, app] of apps.entries()) results[i]![name] = await run(app);
  return results;
}

describe('two releases in one isolate', { timeout: 120_000 }, () => {
  test('each cluster responds as it does alone, whichever fills the caches', async () => {
    const [[older], [newer]] = [await probe('1.36'), await probe('1.37')];
    for (const name of Object.keys(PROBES)) expect(newer?.[name], name).not.toEqual(older?.[name]);
    for (const name of ['aggregated', 'openApi2', 'openApi3', 'openApi3Custom']) {
      const [olderTag, newerTag] = [older, newer].map((result) => (result![name] as string[])[1]);
      expect(newerTag, `ETag of ${name}`).not.toBe(olderTag);
    }
    expect(await probe('1.36', '1.37')).toEqual([older, newer]);
    expect(await probe('1.37', '1.36')).toEqual([newer, older]);
  });

  test("a CRD named like a later release's resource is accepted, and its objects stay apart after an upgrade", async () => {
    const { testApp } = await import('../../support/app.ts');
    const path = '/apis/storagemigration.k8s.io/v1/storageversionmigrations';
    const older = await testApp();
    const crd = definition('storageversionmigrations', 'StorageVersionMigration', 'storagemigration.k8s.io');
    expect((await older.call('POST', CRDS, crd)).status).toBe(201);
    const object = { apiVersion: 'storagemigration.k8s.io/v1', kind: crd.spec.names.kind, metadata: { name: 'a' } };
    expect((await older.call('POST', path, object)).status).toBe(201);

    const newer = await testApp(
      [],
      undefined,
      { kubernetesVersion: '1.37' },
      { keyspace: () => viewOf(older.keyspace) },
    );
    expect((await newer.call('GET', path)).body.items).toEqual([]);
    expect((await older.call('GET', path)).body.items).toHaveLength(1);
  });
});
