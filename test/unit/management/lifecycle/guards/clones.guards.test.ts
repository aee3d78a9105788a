/** A clone is authorized until its copy is complete. */
import { describe, expect, test } from 'vitest';
import { currentPolicy } from '../../../../../src/apiserver/policy/bundle.ts';
import { SOURCE_ANNOTATION } from '../../../../../src/apiserver/tenants/cluster-resource.ts';
import { findSource } from '../../../../../src/management/lifecycle/clone/limits.ts';
import { requireCopyAllowed } from '../../../../../src/management/lifecycle/clone/permission.ts';
import { REQUEST_ANNOTATION } from '../../../../../src/management/lifecycle/clone/request.ts';
import { signatureOf } from '../../../../../src/management/lifecycle/guards/signature.ts';
import { PermanentError } from '../../../../../src/management/operations.ts';
import { OPERATOR_LIMITS } from '../../../../../src/management/quotas/operator-limits.ts';
import { steps } from '../../../../../src/management/steps.ts';
import { REGISTRY_PREFIX } from '../../../../../src/protocol/storage/keyspace.ts';
import { SupersededError } from '../../../../../src/protocol/storage/operation-record.ts';
import { adminToken, CLUSTERS, manifest } from '../support.ts';
import { ownedBy, SharedDeployment } from './shared-deployment.ts';
import { HOUR, RBAC, storeUnchecked } from './support.ts';

const d = await SharedDeployment.start();
const { m, operator } = d;
const SNAPSHOT = 'requires "get" on its clusters/snapshot';
const NEW_REQUEST = "a group's permission counts only after a new request";
const SECRET_KEY = '/registry/secrets/default/key';

const clone = (user: string, spec: object = {}, metadata?: object): Promise<unknown> =>
  d.allowed(d.create('copy', { from: 'live', ...spec }, user, metadata));
const revoke = (binding: string): Promise<unknown> =>
  d.allowed(m.call('DELETE', `${RBAC}/clusterrolebindings/${binding}`));
const check = async (): Promise<void> => requireCopyAllowed(m.deployment, await d.read('copy'));
const requestOf = async (): Promise<string | undefined> =>
  (await d.read('copy')).metadata.annotations![REQUEST_ANNOTATION];
const forgetRequest = (): Promise<void> =>
  storeUnchecked(m, 'copy', ({ metadata }) => delete metadata.annotations![REQUEST_ANNOTATION]);

async function expectStopped(why: string): Promise<void> {
  await expect(check()).rejects.toSatisfy((error) => error instanceof PermanentError && error.message.includes(why));
}

describe('the controller', () => {
  test('copies nothing after the permission has ended, and goes on once it is back', async () => {
    await d.provision('source');
    await d.allowed(d.inside('source', 'POST', '/api/v1/namespaces/default/secrets', { metadata: { name: 'key' } }));
    const hasSecret = async (): Promise<boolean> =>
      (await (await d.tenant('copy')).keyspace().get([SECRET_KEY], { type: 'linearizable' })).records[0] !== undefined;
    await clone('ann', { from: 'source', settings: adminToken('admin') });
    await d.allowed(d.patchMetadata('source', ownedBy('bob'), operator));
    expect(await d.run('copy')).toEqual({ dueAt: Infinity, failed: false });
    expect([await hasSecret(), (await m.condition('copy', 'Ready'))?.message]).toEqual([
      false,
      expect.stringContaining(SNAPSHOT),
    ]);
    expect((await d.inside('copy', 'GET', '/api/v1/namespaces')).status).toBe(503);
    await d.allowed(d.patchMetadata('source', ownedBy('ann'), operator));
    await d.run('copy');
    expect(await hasSecret()).toBe(true);
  });

  test('copies nothing into a suspended clone', async () => {
    await clone('ann', { suspended: true });
    await d.run('copy');
    const request = { prefix: REGISTRY_PREFIX, limit: 1, consistency: { type: 'linearizable' as const } };
    expect((await (await d.tenant('copy')).keyspace().list(request)).records).toEqual([]);
    expect(await m.condition('copy', 'Ready')).toMatchObject({ status: 'False', reason: 'Suspended' });
  });

  test("removes the requester's groups from a finished clone", async () => {
    await clone('ann');
    expect(await requestOf()).toContain('"groups"');
    m.steps = { cloneRequest: steps.cloneRequest! };
    await d.run('copy');
    expect(await requestOf()).toBeUndefined();
  });
});

describe('the copy stops', () => {
  test('without the permission to download the source', async () => {
    await clone('cleo');
    await check();
    await revoke('cleo');
    await expectStopped(SNAPSHOT);
  });

  test('without the permission to create clusters', async () => {
    await clone('ann');
    await revoke('owners');
    await expectStopped('requires "create" on clusters');
  });

  test('if the operator has suspended the source', async () => {
    await clone('ann');
    await d.allowed(d.patch('live', { suspended: true }, operator));
    await expectStopped('that the operator has suspended');
  });

  test('if the source has got a privileged setting', async () => {
    await d.provision('source');
    await clone('ann', { from: 'source' });
    await d.allowed(d.patch('source', { settings: { hstsDirectives: Array(17).fill('preload') } }, operator));
    await d.run('source');
    await expectStopped('more than 16 in spec.settings.hstsDirectives');
  });

  test("six hours after a request that relied on a group's permission", async () => {
    await clone('tim');
    m.elapsedMs = 5 * HOUR;
    await check();
    m.elapsedMs = 7 * HOUR;
    await expectStopped(NEW_REQUEST);
  });

  test("if another user resumes a clone that relied on a group's permission", async () => {
    await clone('tim', { suspended: true });
    await d.allowed(d.patch('copy', { suspended: false }, operator));
    await expectStopped(NEW_REQUEST);
    await d.allowed(d.patch('copy', { ttl: '9h' }, 'tim'));
    await check();
  });

  test("until the clone has the operator's later limits on the source", async () => {
    await clone('ann');
    await d.allowed(d.patch('live', { limits: { watches: 3 } }, operator));
    await expect(check()).rejects.toThrow(SupersededError);
    const { spec, metadata } = await d.read('copy');
    expect([spec.limits, metadata.annotations![OPERATOR_LIMITS]]).toEqual([{ watches: 3 }, 'watches']);
    await check();
  });

  test.each<[string, () => unknown]>([
    ['ten minutes', () => Object.assign(m, { elapsedMs: 660_000 })],
    ['a change', () => storeUnchecked(m, 'copy', ({ spec }) => Object.assign(spec, { ttl: '9h' }))],
    [
      'a failure',
      () => {
        const failed = { type: 'Reconciled', status: 'False', reason: 'Failed', message: 'a', observedGeneration: 1 };
        return d.allowed(d.call('PATCH', 'copy/status', { status: { conditions: [failed] } }, operator));
      },
    ],
  ])("for an earlier release's clone after %s", async (_, interrupt) => {
    await clone('tim');
    await forgetRequest();
    await check();
    await interrupt();
    await expectStopped(NEW_REQUEST);
  });
});

describe('a write of a clone that is not copied yet', () => {
  test('is refused if the writer could not clone the source now', async () => {
    await clone('cleo', { suspended: true });
    await d.allowed(d.patch('copy?dryRun=All', { suspended: false }, 'cleo'));
    await revoke('cleo');
    await d.refused(d.patch('copy', { suspended: false }, 'cleo'), 403, SNAPSHOT);
  });

  test('is refused if the operator has suspended the source', async () => {
    await clone('ann', { suspended: true });
    await d.allowed(d.patch('live', { suspended: true }, operator));
    await d.refused(d.patch('copy', { suspended: false }), 403, 'that the operator has suspended');
    await d.allowed(d.patch('copy', { suspended: false }, 'ops'));
  });

  test('cannot remove or replace the stored request', async () => {
    await clone('ann');
    const stored = await requestOf();
    for (const value of [null, 'forged']) {
      await d.allowed(d.annotate('copy', REQUEST_ANNOTATION, value));
      expect(await requestOf()).toBe(stored);
    }
    const { metadata } = await d.allowed(d.annotate('live', REQUEST_ANNOTATION, stored!));
    expect(metadata.annotations[REQUEST_ANNOTATION]).toBeUndefined();
  });
});

test('a signature depends on a secret of the deployment, and on every value', async () => {
  const sign = (adminToken: string, ...values: string[]): Promise<string> =>
    signatureOf({ system: { settings: async () => ({ adminToken }) } } as never, values);
  const signatures = await Promise.all([
    sign('k', 'a', 'b'),
    sign('l', 'a', 'b'),
    sign('k', 'a,b'),
    sign('k', 'a', 'b'),
  ]);
  expect(signatures.map((each) => signatures.indexOf(each))).toEqual([0, 1, 2, 0]);
});

describe('a new clone', () => {
  test("of another's cluster needs the permission to download it", async () => {
    await d.refused(d.create('copy', { from: 'live' }, 'bob'), 403, SNAPSHOT);
    await clone('cleo');
  });

  test('of a cluster that the operator has suspended needs escalate', async () => {
    await d.allowed(d.patch('live', { suspended: true }, operator));
    await d.refused(d.create('copy', { from: 'live' }), 403, 'that the operator has suspended');
    await clone('ops');
  });

  test("cannot leave its source's jurisdiction", async () => {
    await d.provision('eu', { jurisdiction: 'eu' });
    await d.refused(d.create('copy', { from: 'eu', jurisdiction: 'us' }), 422, 'jurisdiction "eu"');
    await clone('ann', { from: 'eu' });
  });

  test('brings no more policy than its limit', async () => {
    await d.allowed(d.create('roomy', { limits: { policySize: '48Mi' } }, operator, ownedBy('ann')));
    await d.run('roomy');
    await d.allowed(m.call('POST', `${CLUSTERS}?dryRun=All`, manifest('copy', { from: 'roomy' }), 'ann'));
    const source = await d.tenant('roomy');
    const { compiled } = await currentPolicy(source.ref.uid, source.view());
    const [key, role] = [...compiled].find(([name]) => name.startsWith('/registry/clusterroles/'))!;
    (compiled as Map<string, unknown>).set(key, { ...role, bytes: 47 << 20 });
    await d.refused(d.create('copy', { from: 'roomy' }), 403, 'spec.limits.policySize');
  });

  test('inherits no privileged setting, even behind an override', async () => {
    const settings = { hstsDirectives: Array(17).fill('preload') };
    await d.allowed(d.create('source', { settings }, operator, ownedBy('ann')));
    await d.run('source');
    await d.refused(d.create('copy', { from: 'source' }), 403, 'more than 16');
    await clone('ann', { from: 'source', settings: { hstsDirectives: ['preload'] } });
    await d.run('copy');
    await d.allowed(d.patch('source', { settings: null }));
    await d.run('source');
    await d.refused(d.patch('copy', { settings: { hstsDirectives: null } }), 403, 'more than 16');
  });

  test('learns nothing of a later cluster with the name of its source', async () => {
    await clone('ann');
    const copy = await d.read('copy');
    expect((await findSource(m.deployment, copy))?.ref.name).toBe('live');
    copy.metadata.annotations![SOURCE_ANNOTATION] = 'earlier';
    expect(await findSource(m.deployment, copy)).toBeUndefined();
  });
});
