import { UnsecuredJWT } from 'jose';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { generateToken } from '../../../src/apiserver/authn/issued-token-format.ts';
import { revocationOf } from '../../../src/apiserver/authn/revocation.ts';
import type { Authorizer, Verdict } from '../../../src/apiserver/policy/authorizer.ts';
import { currentPolicy } from '../../../src/apiserver/policy/bundle.ts';
import {
  CREDENTIALS_PREFIX,
  credentialKey,
  parseCredential,
} from '../../../src/apiserver/policy/issued-credentials.ts';
import { agentKey } from '../../../src/apiserver/policy/node-agents.ts';
import { CLUSTERS_PATH, OWNER_ANNOTATION } from '../../../src/apiserver/tenants/cluster-resource.ts';
import { LINKS_PATH } from '../../../src/apiserver/tenants/sign-in.ts';
import type { Tenant } from '../../../src/apiserver/tenants/tenant.ts';
import { MAX_CREDENTIALS } from '../../../src/management/credentials/allowance.ts';
import { mayIssueCredentials } from '../../../src/management/credentials/permission.ts';
import { updatePolicy } from '../../../src/management/credentials/store.ts';
import { putJson, touch } from '../../../src/protocol/storage/json-record.ts';
import {
  type Keyspace,
  type Operation,
  SETTINGS_KEY,
  UnavailableError,
  type WatchEvent,
} from '../../../src/protocol/storage/keyspace.ts';
import { memoryDeployment } from '../../support/memory-deployment.ts';
import { Caller } from './credential-support.ts';

const MAPS = '/api/v1/namespaces/default/configmaps';
const AUTHN = '/apis/authentication.k8s.io/v1';
const consistency = { type: 'linearizable' } as const;

let api: Caller;
let tenant: Tenant;

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  api = new Caller(await memoryDeployment());
  tenant = await api.deployment.create('default');
});
afterEach(() => vi.useRealTimers());

const stored = async () =>
  (await tenant.keyspace().list({ prefix: CREDENTIALS_PREFIX, limit: 0, consistency })).records;
/** Bypasses the policy cache, as another isolate does. */
const write = (operations: Operation[], to = tenant) => to.keyspace().propose({ conditions: [], operations });
const revokeElsewhere = (id: string, of = tenant) => write([{ type: 'delete', key: credentialKey(id) }], of);
const revoke = (query: string) => api.operate(`credentials?${query}`, undefined, 'DELETE');

async function callsDuring(act: () => Promise<unknown>): Promise<string[]> {
  const calls: string[] = [];
  api.deployment.storage.intercept = (_, method) => calls.push(method);
  await act();
  api.deployment.storage.intercept = undefined;
  return calls;
}

test.each([
  [{}, 'kubernetes-admin', ['system:masters'], 200],
  [{ user: 'kubernetes-admin' }, 'kubernetes-admin', [], 403],
  [{ groups: ['dev'] }, 'kubernetes-user', ['dev'], 403],
  [{ user: 'a,"b": #ü', groups: ['x,system:masters'] }, 'a,"b": #ü', ['x,system:masters'], 403],
])('the identity of %j', async (request, username, groups, status) => {
  const { token } = await api.issue(request);
  const { body } = await api.send(token, `${AUTHN}/selfsubjectreviews`, {});
  expect(body.status.userInfo).toMatchObject({ username, groups: [...groups, 'system:authenticated'] });
  expect(await api.status(token, MAPS)).toBe(status);
});

test('invalid requests name the cause and change nothing', async () => {
  await api.issue();
  const bodies: [unknown, string][] = [
    [{ user: '' }, 'user: must not be empty'],
    [{ username: 'ann' }, 'username: unknown field'],
    [{ groups: ['a\nb'] }, 'groups.0: must not contain control'],
    [{ groups: ['system:masters '] }, 'end with a space'],
    [{ user: 'ü'.repeat(513) }, '1024 bytes'],
    [{ groups: Array.from({ length: 33 }, (_, i) => `${i}`) }, 'at most 32'],
    [{ expirationSeconds: 0 }, 'expirationSeconds'],
    [{ expirationSeconds: 1e15 }, '3650 days'],
    [[], 'must be an object'],
    ['{', 'not JSON'],
  ];
  for (const [body, cause] of bodies)
    expect((await api.operate('kubeconfig', body)).body).toMatchObject({
      code: 400,
      message: expect.stringContaining(cause),
    });
  for (const query of ['', 'user=', 'all=false', 'all=true&user=ann', 'id=a&id=b'])
    expect((await revoke(query)).status, query).toBe(400);
  expect(await stored()).toHaveLength(1);
});

test('issuing stores no secret and leaves the settings alone', async () => {
  const settings = async () => (await tenant.keyspace().get([SETTINGS_KEY], consistency)).records[0]!.modRevision;
  const before = await settings();
  const { token, certificateAuthority: _, ...info } = await api.issue();
  expect(await settings()).toBe(before);
  expect(new TextDecoder().decode((await stored())[0]!.value)).not.toContain(token.split('-')[3]);
  expect((await api.operate('credentials')).body).toEqual({ items: [{ ...info, issuedBy: 'gunwale:operator' }] });
});

test('a token is accepted only whole, and not by a tenant with a copy of its record', async () => {
  const { token } = await api.issue();
  const altered = token.slice(0, -1) + (token.endsWith('0') ? '1' : '0');
  expect([await api.status(altered), await api.status(token), await api.status(altered)]).toEqual([401, 200, 401]);
  await write([{ type: 'put', ...(await stored())[0]! }], await api.deployment.create('copy'));
  expect(await api.status(token, '/clusters/copy/api')).toBe(401);
});

test('revokes by id, by user and all', async () => {
  const issued = await Promise.all(['ann', 'ann', 'ann', 'bob'].map((user) => api.issue({ user })));
  const statuses = () => Promise.all(issued.map(({ token }) => api.status(token)));
  await revoke(`id=${issued[0]!.id}`);
  expect(await statuses()).toEqual([401, 200, 200, 200]);
  expect((await revoke('user=ann')).body.items).toHaveLength(2);
  expect(await statuses()).toEqual([401, 401, 401, 200]);
  await revoke('all=true');
  expect(await statuses()).toEqual([401, 401, 401, 401]);
  expect(await api.status((await tenant.settings())!.adminToken)).toBe(200);
});

test('every kind of request notices a revocation that the cached policy lacks', async () => {
  const object = { metadata: { name: 'a' } };
  const reads = [
    '/api',
    '/openapi/v3',
    '/metrics',
    '/apis/no.such/v1/things',
    MAPS,
    `${MAPS}/a`,
    `${MAPS}?resourceVersion=0`,
    `${MAPS}?watch=1`,
  ];
  const writes = [
    MAPS,
    `${MAPS}?dryRun=All`,
    '/apis/rbac.authorization.k8s.io/v1/clusterroles',
    `${AUTHN}/selfsubjectreviews`,
  ];
  const requests = [
    ...reads.map((path) => ({ path, body: undefined })),
    ...writes.map((path) => ({ path, body: object })),
  ];
  for (const identity of [{}, { user: 'ann' }])
    for (const { path, body } of requests) {
      const { id, token } = await api.issue(identity);
      await revokeElsewhere(id);
      expect((await api.send(token, path, body)).status, path).toBe(401);
    }
  expect(await api.status(api.deployment.operatorToken, `${MAPS}/a`)).toBe(404);
});

test('so do a TokenReview and an operation in system', async () => {
  const { id, token } = await api.issue();
  const review = async () =>
    (await api.send(api.deployment.operatorToken, `${AUTHN}/tokenreviews`, { spec: { token } })).body.status;
  expect((await review()).authenticated).toBe(true);
  await revokeElsewhere(id);
  expect((await review()).error).toContain('revoked');

  const operator = await api.issue({}, 'system');
  const issue = () => api.send(operator.token, `/clusters/system${CLUSTERS_PATH}/default/kubeconfig`, {});
  expect((await issue()).status).toBe(201);
  await revokeElsewhere(operator.id, api.deployment.system);
  expect((await issue()).status).toBe(401);
  expect(await stored()).toHaveLength(1);
});

test('unknown and revoked tokens cause bounded reads and do not delay a new one', async () => {
  const [fresh, old] = [await api.issue(), await api.issue()];
  const record = (await stored()).find(({ key }) => key.endsWith(fresh.id))!;
  await revoke('all=true');
  await currentPolicy(tenant.ref.uid, tenant.view());
  const retry = async () => {
    for (let i = 10; i < 20; i++)
      for (const token of [old.token, old.token.replace(old.id, `${i}`.repeat(8))])
        expect(await api.status(token)).toBe(401);
  };
  await retry();
  expect(await callsDuring(retry)).toEqual([]);
  await write([{ type: 'put', ...record }]);
  expect(await api.status(fresh.token)).toBe(200);
});

test('the limit holds for concurrent requests, and expired credentials make room', async () => {
  const { token } = await api.issue({ expirationSeconds: 60 });
  const record = (await stored())[0]!;
  const copy = (_: unknown, i: number): Operation => {
    const value = new TextEncoder().encode(JSON.stringify({ ...parseCredential(record), id: `${i}` }));
    return { ...record, type: 'put', key: credentialKey(`${i}`), value };
  };
  await write(Array.from({ length: MAX_CREDENTIALS - 3 }, copy));
  const responses = await Promise.all([1, 2, 3, 4].map(() => api.operate('kubeconfig', {})));
  expect(responses.map(({ status }) => status).sort()).toEqual([201, 201, 403, 403]);
  vi.advanceTimersByTime(59_999);
  expect(await api.status(token)).toBe(200);
  vi.advanceTimersByTime(1);
  expect(await api.status(token)).toBe(401);
  expect((await api.operate('credentials')).body.items).toHaveLength(2);
  await api.issue();
  expect(await stored()).toHaveLength(3);
});

test('the watch of a credential resumes after a compaction and sees a revocation that it missed', async () => {
  const { id } = await api.issue();
  const credential = parseCredential((await stored())[0]!);
  await revokeElsewhere(id);
  const next = async (): Promise<WatchEvent[]> => [{ type: 'compacted', revision: 1 }];
  const watch = vi.fn<Keyspace['watch']>((...args) => tenant.keyspace().watch(...args));
  watch.mockResolvedValueOnce({ next, progress() {}, close() {} });
  await revocationOf(credential, { ...tenant.keyspace(), watch }, new AbortController().signal);
  expect(watch).toHaveBeenCalledTimes(2);
});

test("another cluster's token gets a 401 that names the dropped prefix, without more reads", async () => {
  const other = await api.deployment.create('other');
  const { token: issued } = await generateToken(await other.config());
  const iss = `https://kubernetes.default.svc/${crypto.randomUUID()}`;
  const own = await api.issue();
  await revoke(`id=${own.id}`);
  for (const token of [issued, new UnsecuredJWT({ iss }).encode()]) {
    const { body } = await api.send(token, '/api');
    expect(body).toMatchObject({ code: 401, reason: 'Unauthorized', message: expect.stringContaining('path prefix') });
    const explicit = () => api.send(token, '/clusters/default/api');
    expect((await explicit()).body.message).toBe('Unauthorized');
    expect(await callsDuring(() => api.send(token, '/api'))).toEqual(await callsDuring(explicit));
  }
  for (const token of [own.token, 'guess']) expect((await api.send(token, '/api')).body.message).toBe('Unauthorized');
});

test('a revocation that fails after its write has left no session of the credential', async () => {
  const { id, token } = await api.issue({ user: 'ann' });
  await api.send(token, LINKS_PATH, {});
  let hasWritten = false;
  api.deployment.storage.intercept = (uid, method) => {
    if (uid === tenant.ref.uid && hasWritten) throw new UnavailableError('cut off');
    hasWritten ||= uid === tenant.ref.uid && method === 'propose';
  };
  expect((await revoke(`id=${id}`)).status).toBe(500);
  api.deployment.storage.intercept = undefined;
  expect(await stored()).toEqual([]);
});

test('a link that is stored after the revocation of its credential is refused', async () => {
  const { id, token } = await api.issue({ user: 'ann' });
  api.deployment.storage.intercept = async (_, method) => {
    if (method !== 'propose') return;
    api.deployment.storage.intercept = undefined;
    await revoke(`id=${id}`);
  };
  expect([(await api.send(token, LINKS_PATH, {})).status, await stored()]).toEqual([401, []]);
});

test('a write of credentials gives up if the policy keeps changing', async () => {
  let attempts = 0;
  const store = { config: await tenant.config(), keyspace: tenant.view(), now: new Date() };
  const update = updatePolicy(store, async () => {
    if (++attempts <= 100) await write([putJson(agentKey('other'), { name: 'other' })]);
    return [touch('/gunwale/test')];
  });
  await expect(update).rejects.toThrow('the policy keeps changing');
  expect(attempts).toBe(60);
});

test('an owner issues no credential if that is denied or cannot be decided', async () => {
  const mayIssue = (verdict: Verdict): Promise<boolean> => {
    const authorizer: Authorizer = ({ subresource }) =>
      subresource === '' ? { decision: 'allow', reason: '' } : verdict;
    const policy = {
      decide: (check: () => unknown) => check(),
      data: () => ({ chain: { authorizers: [authorizer] } }),
    };
    const cluster = { metadata: { name: 'a', annotations: { [OWNER_ANNOTATION]: 'ann' } } };
    return mayIssueCredentials({ policy, user: { name: 'ann', groups: [] } } as never, cluster as never);
  };
  expect([
    await mayIssue({ decision: 'noOpinion', reason: '' }),
    await mayIssue({ decision: 'deny', reason: '' }),
    await mayIssue({ decision: 'noOpinion', reason: '', error: 'unreachable' }),
  ]).toEqual([true, false, false]);
});
