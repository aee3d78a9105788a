import { beforeAll, expect, test, vi } from 'vitest';
import type { PolicyBundle } from '../../../src/apiserver/policy/bundle.ts';
import type { IssuedCredential } from '../../../src/apiserver/policy/issued-credentials.ts';
import { displacedBy } from '../../../src/management/credentials/allowance.ts';
import { CLUSTERS, Management } from './lifecycle/support.ts';

const USERS = [
  'ann,ann,',
  'bob,bob,,"dev,system:nodes"',
  'ops,ops,',
  'eve,eve,',
  'robot,system:serviceaccount:kube-system:robot,,dev',
  `crowd,crowd,,"dev,${Array.from({ length: 900 }, (_, i) => `${i}`.padEnd(36, 'x')).join(',')}"`,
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
  ['crowd', 'anns', {}, 'more than 32768 bytes'],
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

test("console links count among a user's credentials", async () => {
  await m.create('linked', { limits: { requestsPerSecond: 10_000 } });
  for (let i = 0; i < 6; i++) {
    const { token } = (await login('bob', 'linked')).body;
    for (let link = 0; link < 10; link++)
      expect((await m.call('POST', '/clusters/linked/gunwale/console/links', {}, token)).status).toBe(201);
  }
  expect((await m.call('GET', `${CLUSTERS}/linked/credentials`)).body.items).toHaveLength(50);
});

const loginOf = (user: string, ...groups: string[]) => ({ user, groups, issuedBy: user, login: true });
const kubeconfigBy = (issuedBy: string) => ({ user: 'x', groups: [], issuedBy });

test.each<[string, number, (i: number) => object, object, number | 'rejected']>([
  ['a user displaces one of many users', 900, (i) => loginOf(`u${i % 18}`), loginOf('new'), 1],
  ['a user displaces a service account', 900, (i) => loginOf(`system:serviceaccount:n${i}:a`), loginOf('new'), 1],
  [
    'a user displaces no administrator',
    900,
    (i) => loginOf(`u${i % 18}`, 'system:masters'),
    loginOf('new'),
    'rejected',
  ],
  ['a user does not get the last hundred', 900, () => kubeconfigBy('ann'), loginOf('new'), 'rejected'],
  ['an issuer gets the last hundred', 900, () => kubeconfigBy('ann'), kubeconfigBy('ann'), 0],
  [
    'a link does not use the reserve',
    1_000,
    () => kubeconfigBy('ann'),
    { ...kubeconfigBy('ops'), link: {} },
    'rejected',
  ],
  ['an issuer displaces a user', 1_000, () => loginOf('eve'), kubeconfigBy('ops'), 1],
  ["an issuer passes another's kubeconfigs", 1_000, () => kubeconfigBy('ann'), kubeconfigBy('ops'), 0],
  ['an issuer does not pass their own', 1_000, () => kubeconfigBy('ann'), kubeconfigBy('ann'), 'rejected'],
  ['the reserve ends', 1_016, (i) => kubeconfigBy(i < 1_000 ? 'ann' : 'ops'), kubeconfigBy('ops'), 'rejected'],
])('in a full cluster, %s', (_, length, held, wanted, expected) => {
  const all = Array.from({ length }, (_, i) => ({ id: `${i}`, revision: i, expiresAt: '2000-01-01', ...held(i) }));
  const bundle = { credentials: new Map(all.map((one) => [one.id, one])) } as unknown as PolicyBundle;
  const displace = () => displacedBy(wanted as IssuedCredential, bundle, 'c', new Date(0));
  if (expected === 'rejected') expect(displace).toThrow('revoke some');
  else expect(displace()).toHaveLength(expected);
});

test('large identities displace those of the user who has the most, to keep the policy small', () => {
  const groups = ['x'.repeat(30_000)];
  const credentials = new Map<string, IssuedCredential>();
  for (let revision = 0; revision < 400; revision++) {
    const user = revision === 0 ? 'first' : `user-${revision % 10}`;
    const one = {
      id: String(revision),
      revision,
      user,
      groups,
      issuedBy: user,
      login: true,
      hash: '',
      issuedAt: '',
      expiresAt: '2000-01-01',
    };
    for (const { id } of displacedBy(one, { credentials } as unknown as PolicyBundle, 'c', new Date(0)))
      credentials.delete(id);
    credentials.set(one.id, one);
  }
  expect([credentials.size, credentials.has('0'), credentials.has('1')]).toEqual([244, true, false]);
});
