/** Deletion protection, and the protections of a copy of a live cluster. */
import { describe, expect, test } from 'vitest';
import {
  CLUSTERS_PATH,
  OWNER_LABEL,
  SUSPENDED_BY_ANNOTATION,
} from '../../../../../src/apiserver/tenants/cluster-resource.ts';
import type { StoredSettings } from '../../../../../src/apiserver/tenants/settings.ts';
import { restoreRejection } from '../../../../../src/management/lifecycle/guards/restore-protection.ts';
import { callSystem } from '../../../../../src/management/lifecycle/objects.ts';
import { withSpec } from '../../../../../src/management/lifecycle/runs/spec-settings.ts';
import { requireProtections } from '../../../../../src/management/settings/guards.ts';
import { settingsStatus } from '../../../../../src/management/settings/status.ts';
import { steps } from '../../../../../src/management/steps.ts';
import { adminToken } from '../support.ts';
import { SharedDeployment } from './shared-deployment.ts';
import { HOUR, storeUnchecked } from './support.ts';

const d = await SharedDeployment.start();
const { m, operator } = d;
const PROTECTED = { deletionProtection: true };
const REFUSAL = 'the cluster has deletion protection';

const protect = (): Promise<unknown> => d.allowed(d.patch('live', PROTECTED));

describe('deletion protection', () => {
  test("refuses every deletion but the operator's of an owner's cluster", async () => {
    await protect();
    await d.allowed(d.create('own', PROTECTED, 'ops'));
    await d.allowed(d.create('operators', PROTECTED, operator));
    await d.refused(d.remove('live'), 403, REFUSAL);
    await d.refused(d.remove('live', 'editor'), 403, REFUSAL);
    await d.refused(d.remove('own', 'ops'), 403, REFUSAL);
    await d.refused(d.remove('operators', 'ops'), 403, REFUSAL);
    await expect(callSystem(m.deployment, 'DELETE', `${CLUSTERS_PATH}/live`, {})).rejects.toThrow(REFUSAL);
    await d.allowed(d.remove('live', 'ops'));
  });

  test('survives a replacement without the field, but not a patch', async () => {
    await protect();
    expect((await d.allowed(d.replace('live'))).spec.deletionProtection).toBe(true);
    await d.allowed(d.patch('live', { deletionProtection: null }));
    await d.allowed(d.remove('live'));
  });

  test('excludes a TTL, whichever comes first', async () => {
    await d.refused(d.create('a', { ...PROTECTED, ttl: '1h' }), 422, 'cannot have both');
    await protect();
    await d.refused(d.patch('live', { ttl: '1h' }), 422, REFUSAL);
  });

  test('cannot be switched on to stop a deletion', async () => {
    await d.allowed(d.remove('live'));
    await d.refused(d.patch('live', PROTECTED, operator), 422, 'is being deleted');
  });

  test('keeps the nodes, which have the volumes', async () => {
    await d.allowed(d.patch('live', { ...PROTECTED, nodes: 2 }, operator));
    await d.refused(d.patch('live', { nodes: 0 }), 422, 'would erase the volumes');
    await d.allowed(d.patch('live', { nodes: 1 }));
  });

  test("holds against an earlier release's TTL, which ends in a suspension under a maxTTL", async () => {
    await d.provision('a', { ttl: '1h' });
    await storeUnchecked(m, 'a', ({ spec }) => Object.assign(spec, PROTECTED));
    m.steps = { ttl: steps.ttl! };
    const stateAfter = async (elapsedMs: number): Promise<unknown[]> => {
      m.elapsedMs = elapsedMs;
      const { failed } = await d.run('a');
      const { metadata } = await d.read('a');
      return [failed, metadata.deletionTimestamp, metadata.annotations![SUSPENDED_BY_ANNOTATION]];
    };
    expect(await stateAfter(2 * HOUR)).toEqual([false, undefined, undefined]);
    await d.allowed(d.createQuota('default', { maxTTL: '1h' }));
    expect(await stateAfter(0)).toEqual([false, undefined, undefined]);
    expect(await stateAfter(2 * HOUR)).toEqual([false, undefined, 'system:apiserver']);
  });

  test('refuses a restore, except the first snapshot of an unused cluster', async () => {
    const tenant = await d.provision('a');
    // As it was read before the protection was switched on.
    const managed = { deployment: m.deployment, cluster: await d.read('a'), tenant };
    const rejection = (restore: object): Promise<string | undefined> => restoreRejection(managed, restore as never);
    expect(await rejection({})).toBeUndefined();
    await d.allowed(d.patch('a', PROTECTED));
    await d.refused(d.call('POST', 'a/restore'), 403, REFUSAL);
    expect(await rejection({})).toContain(REFUSAL);
    expect(await rejection({ isClone: true })).toBeUndefined();
    expect(await rejection({ isClone: true, previous: 'earlier' })).toContain(REFUSAL);
    await storeUnchecked(m, 'a', ({ spec }) => Object.assign(spec, { from: 'live' }));
    expect(await rejection({ isClone: true })).toContain(REFUSAL);
    await storeUnchecked(m, 'a', ({ spec }) => delete spec.from);
    await d.allowed(
      d.inside('a', 'POST', '/api/v1/namespaces/default/configmaps', { metadata: { name: 'a' }, data: { a: 'b' } }),
    );
    expect(await rejection({ isClone: true })).toContain(REFUSAL);
  });

  test('takes the CRDs of gatewayApi for unused, and no other CRD without a manager', async () => {
    const tenant = await d.provision('a', { ...PROTECTED, settings: { ...adminToken('admin'), gatewayApi: true } });
    const managed = { deployment: m.deployment, cluster: await d.read('a'), tenant };
    expect(await restoreRejection(managed, { isClone: true } as never)).toBeUndefined();
    const path = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
    const versions = [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } }];
    const spec = { group: 'a.test', scope: 'Cluster', names: { plural: 'things', kind: 'Thing' }, versions };
    await d.allowed(d.inside('a', 'POST', path, { metadata: { name: 'things.a.test' }, spec }));
    await d.allowed(d.inside('a', 'PATCH', `${path}/things.a.test`, { metadata: { managedFields: [{}] } }));
    expect(await restoreRejection(managed, { isClone: true } as never)).toContain(REFUSAL);
  });

  test('refuses the first snapshot of a built-in cluster', async () => {
    await d.allowed(d.patch('default', PROTECTED, operator));
    const managed = { deployment: m.deployment, cluster: await d.read('default'), tenant: await d.tenant('live') };
    expect(await restoreRejection(managed, { isClone: true } as never)).toContain(REFUSAL);
  });
});

describe('the protections of a copy', () => {
  const CLOSED = { anonymous: { enabled: false } };
  const OPEN = { anonymous: { enabled: true } };

  test('stay in a spec that leaves them out, until a value turns one off', async () => {
    await d.allowed(d.create('a', { settings: { offline: true, authentication: CLOSED } }));
    expect((await d.allowed(d.replace('a'))).spec.settings).toMatchObject({ offline: true, authentication: CLOSED });
    expect((await d.allowed(d.patch('a', { settings: { offline: false } }))).spec.settings.offline).toBe(false);
  });

  test("are not lifted by the default that an earlier release's command sends", async () => {
    await d.allowed(d.create('a', { settings: { offline: true, authentication: CLOSED } }));
    const { spec } = await d.allowed(
      d.patch('a', { settings: { authentication: OPEN, flags: { 'oidc-client-id': 'a' } } }),
    );
    expect(spec.settings.authentication).toMatchObject(CLOSED);
  });

  test('that are on record are in force, although the spec has none', async () => {
    const stored = { settings: {}, protections: ['offline'] } as unknown as StoredSettings;
    expect(withSpec(stored, await d.read('live'))).toMatchObject({
      protections: ['offline'],
      settings: { offline: true },
    });
  });

  test('of default end only with an explicit value', async () => {
    const stored = { settings: {}, protections: ['offline', 'noAnonymous'] } as unknown as StoredSettings;
    const cluster = { ...(await d.read('default')), spec: { settings: { offline: false } } };
    expect(withSpec(stored, cluster).protections).toEqual(['noAnonymous']);
  });

  test("must be on in a snapshot's target", () => {
    expect(() => requireProtections('a', ['offline'])).toThrow('run "gunwale cluster update a --offline" first');
    expect(() => requireProtections('a', ['skipSimulatedWebhooks'])).not.toThrow();
  });
});

describe("a cluster's stored settings", () => {
  test('have its owner, limits and egress', async () => {
    const cluster = await d.read('live');
    const restrictions = { limits: { watches: 3 }, egress: { allow: ['a.test'] } };
    const stored = withSpec({ settings: {} } as StoredSettings, { ...cluster, spec: restrictions });
    expect(stored).toMatchObject({ ...restrictions, owner: cluster.metadata.labels![OWNER_LABEL] });
  });

  test('appear in the status with a bounded size', async () => {
    const stored = {
      settings: { corsAllowedOrigins: Array(500).fill('^a.test$'), unknown: 1 },
    } as unknown as StoredSettings;
    expect(settingsStatus(await d.tenant('live'), stored).settings).toEqual({
      corsAllowedOrigins: '(too large to show)',
    });
  });

  test("get the operator's limits although another setting is refused", async () => {
    const tenant = await d.provision('a');
    await storeUnchecked(m, 'a', ({ spec }) =>
      Object.assign(spec, { limits: { watches: 3 }, settings: { colour: 1 } }),
    );
    expect((await d.run('a')).failed).toBe(true);
    expect((await tenant.settings())?.limits).toEqual({ watches: 3 });
  });

  test('change although the version is refused', async () => {
    const tenant = await d.provision('a');
    await storeUnchecked(m, 'a', ({ spec }) =>
      Object.assign(spec, { version: '1.1', settings: { eventTTLSeconds: 60 } }),
    );
    expect((await d.run('a')).failed).toBe(true);
    expect((await tenant.settings())?.settings).toEqual({ eventTTLSeconds: 60 });
  });
});
