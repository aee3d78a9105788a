import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { LINKS_PATH, SESSION_PATH } from '../../../src/apiserver/tenants/sign-in.ts';
import { memoryDeployment } from '../../support/memory-deployment.ts';
import { Caller } from './credential-support.ts';

const AUTHN = '/apis/authentication.k8s.io/v1';
const MAPS = '/api/v1/namespaces/default/configmaps';

let api: Caller;

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  api = new Caller(await memoryDeployment());
  await api.deployment.create('default', { staticTokens: `static,sam,1,dev\nlarge,${'x'.repeat(33_000)},2,dev` });
});
afterEach(() => vi.useRealTimers());

const link = async (request: object = {}) => (await api.operate('console', request)).body;
const ownLink = (token: string, request: object = {}) => api.send(token, LINKS_PATH, request);
const open = (code: string, prefix = '') => api.send(code, prefix + SESSION_PATH, undefined, 'POST');
const sessionOf = async (token: string) => (await open((await ownLink(token)).body.code)).body;
const revoke = (query: string) => api.operate(`credentials?${query}`, undefined, 'DELETE');
const later = (seconds: number) => vi.setSystemTime(Date.now() + seconds * 1000);

test('a link opens one session, however many ask at once', async () => {
  const { code } = await link();
  const responses = await Promise.all(Array.from({ length: 5 }, () => open(code)));
  expect(responses.map(({ status }) => status).sort()).toEqual([201, 401, 401, 401, 401]);
  expect(await api.status(responses.find(({ status }) => status === 201)!.body.token, MAPS)).toBe(200);
  expect((await api.operate('credentials')).body.items).toMatchObject([{ user: 'kubernetes-admin', session: true }]);
});

test('the code of a link is good for nothing else, and in no other cluster', async () => {
  const { code } = await link();
  for (const path of ['/api', '/version', MAPS]) expect(await api.status(code, path)).toBe(401);
  expect((await ownLink(code)).status).toBe(401);
  const review = await api.send((await api.issue()).token, `${AUTHN}/tokenreviews`, { spec: { token: code } });
  expect(review.body.status.authenticated).toBeUndefined();
  expect((await open(code, '/clusters/system')).status).toBe(401);
  expect((await open(code)).status).toBe(201);
});

test('a link lasts five minutes, and its session eight hours from then', async () => {
  const [used, unused] = [await link(), await link()];
  later(299);
  const { token } = (await open(used.code)).body;
  later(1);
  expect((await open(unused.code)).status).toBe(401);
  later(8 * 3600 - 2);
  expect(await api.status(token)).toBe(200);
  later(1);
  expect(await api.status(token)).toBe(401);
});

test.each([{ linkSeconds: 86_401 }, { expirationSeconds: 0 }, { user: ' a' }, { other: 1 }])(
  '%j is rejected by name',
  async (request) => {
    const { status, body } = await api.operate('console', request);
    expect([status, body.message.split(':')[0]]).toEqual([400, Object.keys(request)[0]]);
  },
);

test("a user's own link has that user's identity and rights, and ends with their credential", async () => {
  const parent = await api.issue({ user: 'ann', groups: ['dev'], expirationSeconds: 60 });
  const session = await sessionOf(parent.token);
  expect(session).toMatchObject({ user: 'ann', groups: ['dev'], expiresAt: parent.expiresAt });
  expect(await api.status(session.token, MAPS)).toBe(403);
  expect((await ownLink(parent.token, { user: 'root' })).status).toBe(400);
  const pending = (await ownLink(parent.token)).body;
  expect((await revoke(`id=${parent.id}`)).body.items).toHaveLength(3);
  expect([await api.status(session.token), (await open(pending.code)).status]).toEqual([401, 401]);
});

test('a session that opens while its link is being revoked ends too', async () => {
  const { id, code } = await link();
  let token = '';
  api.deployment.storage.intercept = async (_, method) => {
    if (method !== 'propose') return;
    api.deployment.storage.intercept = undefined;
    ({ token } = (await open(code)).body);
  };
  await revoke(`id=${id}`);
  expect([token, await api.status(token)]).toEqual([expect.stringMatching(/^gunwale-user-/), 401]);
});

test('one credential holds at most ten links and sessions: the oldest goes', async () => {
  const { token } = await api.issue({ user: 'ann' });
  const first = await sessionOf(token);
  for (let i = 0; i < 9; i++) await ownLink(token);
  expect(await api.status(first.token)).toBe(200);
  await ownLink(token);
  expect(await api.status(first.token)).toBe(401);
  expect((await api.operate('credentials')).body.items).toHaveLength(11);
});

test('a user cannot keep changing the policy by signing in and out', async () => {
  const { token } = await api.issue({ user: 'ann' });
  for (let i = 0; i < 20; i++) await api.send((await sessionOf(token)).token, SESSION_PATH, undefined, 'DELETE');
  expect((await ownLink(token)).status).toBe(429);
  later(5);
  expect((await ownLink(token)).status).toBe(201);
});

test('other kinds of credential need an RBAC rule, because a session would outlive them', async () => {
  expect((await ownLink('static')).status).toBe(403);
  const { token } = await api.issue();
  const rbac = '/apis/rbac.authorization.k8s.io/v1';
  const metadata = { name: 'links' };
  await api.send(token, `${rbac}/clusterroles`, {
    metadata,
    rules: [{ nonResourceURLs: [LINKS_PATH], verbs: ['post'] }],
  });
  await api.send(token, `${rbac}/clusterrolebindings`, {
    metadata,
    roleRef: { kind: 'ClusterRole', name: 'links' },
    subjects: ['dev', 'system:unauthenticated'].map((name) => ({ kind: 'Group', name })),
  });
  expect(await sessionOf('static')).toMatchObject({ user: 'sam', groups: ['dev'] });
  expect((await ownLink('large')).status).toBe(403);
  const anonymous = await api.deployment.fetch(new Request(`https://test${LINKS_PATH}`, { method: 'POST' }));
  expect([anonymous.status, await anonymous.text()]).toEqual([403, expect.stringContaining('needs a user')]);
});

test('sessions, join tokens and impersonators get no link', async () => {
  const { token } = await api.issue();
  for (const other of [(await sessionOf(token)).token, (await api.operate('nodes', {})).body.token])
    expect((await ownLink(other)).body.message).toContain('cannot create sign-in links');
  const headers = { authorization: `Bearer ${token}`, 'impersonate-user': 'other' };
  expect(
    (await api.deployment.fetch(new Request(`https://test${LINKS_PATH}`, { method: 'POST', headers }))).status,
  ).toBe(403);
});

test('signing out ends the session and nothing else', async () => {
  const { token } = await api.issue({ user: 'ann' });
  const session = await sessionOf(token);
  const close = async (of: string) => (await api.send(of, SESSION_PATH, undefined, 'DELETE')).status;
  expect([await close(token), (await open(token)).status, await close(session.token)]).toEqual([403, 403, 200]);
  expect([await api.status(session.token), await api.status(token)]).toEqual([401, 200]);
});

test('a permission that only the cached policy still has gives no link', async () => {
  const [admin, metadata] = [(await api.issue()).token, { name: 'links' }];
  const rbac = '/apis/rbac.authorization.k8s.io/v1';
  await api.send(admin, `${rbac}/clusterroles`, {
    metadata,
    rules: [{ nonResourceURLs: [LINKS_PATH], verbs: ['post'] }],
  });
  const binding = {
    metadata,
    roleRef: { kind: 'ClusterRole', ...metadata },
    subjects: [{ kind: 'User', name: 'sam' }],
  };
  await api.send(admin, `${rbac}/clusterrolebindings`, binding);
  expect([(await ownLink('static')).status, await api.status('static')]).toEqual([201, 200]);
  const operations = [{ type: 'delete', key: '/registry/clusterrolebindings/links' } as const];
  await (await api.deployment.find('default'))!.keyspace().propose({ conditions: [], operations });
  expect((await ownLink('static')).status).toBe(403);
  expect((await api.operate('credentials')).body.items).toHaveLength(2);
});
