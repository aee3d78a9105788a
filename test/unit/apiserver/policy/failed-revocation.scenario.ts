/** A change of policy commits in `main`, and its request fails before the shard of leases has heard of it. */
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { forgetPolicy } from '../../../../src/apiserver/policy/bundle.ts';
import type { CredentialFields } from '../../../../src/apiserver/policy/issued-credentials.ts';
import type { Tenant } from '../../../../src/apiserver/tenants/tenant.ts';
import { addCredential, listCredentials, validity } from '../../../../src/management/credentials/store.ts';
import { storeSuspension } from '../../../../src/management/lifecycle/runs/suspension.ts';
import { OutcomeUnknownError, POLICY_FLOOR_KEY, UnavailableError } from '../../../../src/protocol/storage/keyspace.ts';
import { MemoryDeployment } from '../../../support/memory-deployment.ts';
import { CLUSTERS, Management } from '../../management/lifecycle/support.ts';

const BOUND_MS = 5_000;
const LEASES = '/apis/coordination.k8s.io/v1/namespaces/default/leases';
const BINDINGS = '/apis/rbac.authorization.k8s.io/v1/clusterrolebindings';
const ADMIN = 'admin,admin,,system:masters';
const BINDING = {
  metadata: { name: 'jane' },
  roleRef: { kind: 'ClusterRole', name: 'cluster-admin' },
  subjects: [{ kind: 'User', name: 'jane' }],
};

let management: Management;
let tenant: Tenant;
let renewals = 0;

const call = async (method: string, path: string, body?: object, token = 'admin'): Promise<number> =>
  (await management.call(method, `/clusters/a${path}`, body, token)).status;
const renew = (token: string): Promise<number> =>
  call('PATCH', `${LEASES}/x`, { spec: { holderIdentity: `${renewals++}` } }, token);
const read = (path: string) => (token: string) => call('GET', LEASES + path, undefined, token);
const pass = (ms: number): unknown => vi.setSystemTime(Date.now() + ms);

async function issue(fields: Partial<CredentialFields> = {}): Promise<{ id: string; token: string }> {
  const store = { config: await tenant.config(), keyspace: tenant.view(), now: new Date() };
  const info = { user: 'jane', groups: [], issuedBy: 'admin', ...validity(new Date(), 3_600_000) };
  return addCredential(store, { ...info, ...fields });
}

function cutOff(shard: string): void {
  management.deployment.storage.intercept = (name) => {
    if (name === shard) throw new UnavailableError('cut off');
  };
}

async function withoutLeasesShard<T>(act: () => Promise<T>): Promise<T> {
  cutOff(`${tenant.ref.uid}/leases`);
  return act().finally(() => {
    management.deployment.storage.intercept = undefined;
  });
}

/** Changes the policy without this isolate's knowledge. */
async function failElsewhere(change: (other: Tenant) => Promise<unknown>): Promise<void> {
  const { env, storage } = management.deployment;
  const other = (await new MemoryDeployment(env, storage).find('a'))!;
  await expect(withoutLeasesShard(() => change(other))).rejects.toThrow(OutcomeUnknownError);
}

const remove = (key: string) => (other: Tenant) =>
  other.keyspace().propose({ conditions: [], operations: [{ type: 'delete', key }] });

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  management = await Management.start();
  await management.create('a', { shards: ['leases'], settings: { staticTokens: `${ADMIN}\njane,jane,,` } });
  tenant = (await management.deployment.find('a'))!;
  expect(await call('POST', BINDINGS, BINDING)).toBe(201);
  expect(await call('POST', LEASES, { metadata: { name: 'x' } }, 'jane')).toBe(201);
});

afterEach(() => vi.useRealTimers());

describe.each([
  ['a renewal', renew],
  ['a deletion', (token: string) => call('DELETE', `${LEASES}/x`, undefined, token)],
  ['a get', read('/x')],
  ['a list', read('')],
  ['a stale list', read('?resourceVersion=0')],
  ['a watch', read('?watch=1')],
])('%s of leases is denied within the bound', (_, request) => {
  async function statusAfter(token: string, change: (other: Tenant) => Promise<unknown>): Promise<number> {
    expect(await renew(token)).toBe(200);
    await failElsewhere(change);
    pass(BOUND_MS);
    return request(token);
  }

  it('after the removal of a binding', async () => {
    expect(await statusAfter('jane', remove('/registry/clusterrolebindings/jane'))).toBe(403);
  });

  it('after the revocation of a credential', async () => {
    const { id, token } = await issue();
    expect(await statusAfter(token, remove(`/gunwale/settings/credentials/${id}`))).toBe(401);
  });

  it('after the removal of a static token', async () => {
    const change = (other: Tenant) =>
      other.updateSettings((stored) => ({ ...stored, settings: { staticTokens: ADMIN } }));
    expect(await statusAfter('jane', change)).toBe(401);
  });

  it('after a suspension', async () => {
    expect(await statusAfter('admin', (other) => storeSuspension({ tenant: other }, true))).toBe(503);
  });
});

describe('a repeated request puts the change in force in the shard', () => {
  /** Whether the shard accepts writes that were authorized under this policy revision. */
  async function accepts(revision: number): Promise<boolean> {
    const shard = management.deployment.storage.shards.get(`${tenant.ref.uid}/leases`)!;
    const [floor] = (await shard.get([POLICY_FLOOR_KEY], { type: 'linearizable' })).records;
    return Number(floor!.meta.fields.policy) <= revision;
  }

  it.each([
    ['DELETE', '/jane', undefined, 404],
    ['DELETE', '?fieldSelector=metadata.name=jane', undefined, 200],
    ['PATCH', '/jane', { subjects: [] }, 200],
    ['POST', '', { ...BINDING, metadata: { name: 'other' } }, 409],
  ])('%s %s', async (method, path, body, status) => {
    const before = await tenant.view().policy.policyRevision();
    expect(await withoutLeasesShard(() => call(method, BINDINGS + path, body))).toBe(504);
    expect(await withoutLeasesShard(() => call(method, BINDINGS + path, body))).toBeGreaterThanOrEqual(500);
    expect(await accepts(before)).toBe(true);
    forgetPolicy(tenant.ref.uid);
    expect(await call(method, BINDINGS + path, body)).toBe(status);
    expect(await accepts(before)).toBe(false);
  });

  it('a revocation, with the credentials that end with it', async () => {
    const { id } = await issue({ node: 'n' });
    const sibling = await issue({ node: 'n' });
    await issue({ derivedFrom: [sibling.id] });
    const kept = await issue();
    const before = await tenant.view().policy.policyRevision();
    const revoke = async () => (await management.call('DELETE', `${CLUSTERS}/a/credentials?id=${id}`)).status;
    expect(await withoutLeasesShard(revoke)).toBe(504);
    expect(await listCredentials(tenant, new Date())).toMatchObject([{ id: kept.id }]);
    expect(await accepts(before)).toBe(true);
    expect(await revoke()).toBe(200);
    expect(await accepts(before)).toBe(false);
  });
});

it('an open watch of leases ends with its credential', async () => {
  vi.stubGlobal('IdentityTransformStream', TransformStream);
  const { id, token } = await issue();
  const response = await management.fetch('GET', `/clusters/a${LEASES}?watch=1`, undefined, token);
  const events = response.text();
  await failElsewhere(remove(`/gunwale/settings/credentials/${id}`));
  expect(await events).toContain('ADDED');
});

it('renewals call main once in each period', async () => {
  let calls = 0;
  management.deployment.storage.intercept = (name) => {
    if (name === tenant.ref.uid) calls++;
  };
  for (let i = 0; i < 40; i++) {
    pass(BOUND_MS / 10);
    expect(await renew('jane')).toBe(200);
  }
  expect(calls).toBe(4);
});

it('renewals outlast main only until the bound, and return with it', async () => {
  cutOff(tenant.ref.uid);
  pass(BOUND_MS - 1);
  expect(await renew('jane')).toBe(200);
  pass(1);
  expect(await renew('jane')).toBeGreaterThanOrEqual(500);
  management.deployment.storage.intercept = undefined;
  expect(await renew('jane')).toBe(200);
});
