import { beforeAll, expect, test, vi } from 'vitest';
import { CLUSTERS, Management } from './lifecycle/support.ts';

const USERS = [
  'ann,ann,',
  'bob,bob,,"dev,system:nodes"',
  'ops,ops,',
  'eve,eve,',
  'robot,system:serviceaccount:kube-system:robot,,dev',
  `crowd,crowd,,"dev,${Array.from({ length: 300 }, (_, i) => `${i}`.padEnd(36, 'x')).join(',')}"`,
];

let m: Management;
beforeAll(async () => {
  vi.stubGlobal('IdentityTransformStream', TransformStream);
  m = await Management.start();
  await m.update('system', { settings: { staticTokens: USERS.join('\n') } });
  await m.grant('ann', 'create');
  await m.grant('ops', '*', 'clusters/kubeconfig');
  for (const user of ['bob', 'ops', 'crowd', 'system:serviceaccount:kube-system:robot'])
    await m.grant(user, 'create', 'clusters/login');
  await m.create('anns', {}, 'ann');
  await m.create('shared');
});

const login = (token: string, cluster = 'anns', body: object = {}) =>
  m.call('POST', `${CLUSTERS}/${cluster}/login`, body, token);
const status = async (token: string, cluster = 'anns') =>
  (await m.call('GET', `/clusters/${cluster}/api`, undefined, token)).status;

test.each([
  ['ann', ['system:masters']],
  ['ops', ['system:masters']],
  ['bob', ['dev']],
])('%s logs in with the groups %j, to one cluster', async (user, groups) => {
  const { body } = await login(user);
  expect(body).toMatchObject({ user, groups, issuedBy: user });
  expect(Date.parse(body.expiresAt) - Date.parse(body.issuedAt)).toBe(3600_000);
  expect([await status(body.token), await status(body.token, 'shared')]).toEqual([200, 401]);
});

test.each([
  ['eve', 'anns', {}, 'cannot create resource "clusters/login"'],
  ['ann', 'shared', {}, 'does not own this cluster'],
  ['bob', 'system', {}, 'requires the verb "escalate"'],
  ['robot', 'anns', {}, 'names that start with "system:"'],
  ['crowd', 'anns', {}, 'more than 8192 bytes'],
  ['bob', 'anns', { groups: ['system:masters'] }, 'groups: unknown field'],
  ['bob', 'anns', { expirationSeconds: 3601 }, 'from 1 second to 1 hour'],
])('%s is refused by %s with %j', async (user, cluster, body, reason) => {
  expect((await login(user, cluster, body)).body.message).toContain(reason);
});

test("a user's logins replace only their own, and are revoked by name", async () => {
  const other = (await login('ops', 'shared')).body.token;
  const tokens = [];
  for (let round = 0; round < 6; round++)
    for (const { body } of await Promise.all(Array.from({ length: 10 }, () => login('bob', 'shared'))))
      tokens.push(body.token);
  expect(await Promise.all([tokens[0], tokens[59], other].map((one) => status(one, 'shared')))).toEqual([
    401, 200, 200,
  ]);
  expect((await m.call('DELETE', `${CLUSTERS}/shared/credentials?user=bob`)).body.items).toHaveLength(50);
  expect(await status(tokens[59], 'shared')).toBe(401);
});

test('the last credentials are kept for administrators', async () => {
  await m.create('full');
  for (let round = 0; round < 9; round++)
    await Promise.all(Array.from({ length: 100 }, () => m.call('POST', `${CLUSTERS}/full/kubeconfig`, {})));
  expect((await login('bob', 'full')).body.message).toContain('it has 900 credentials or more');
  expect((await login('ops', 'full')).status).toBe(201);
});
