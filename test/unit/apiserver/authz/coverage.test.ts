import { expect, it } from 'vitest';
import type { PolicyRule } from '../../../../src/apiserver/policy/rbac-index.ts';
import { coverage, MAX_UNCOVERED } from '../../../../src/apiserver/registry/auth/coverage.ts';
import { testApp } from '../../../support/app.ts';

const rule = (fields: Partial<PolicyRule>): PolicyRule => ({
  verbs: [],
  apiGroups: [],
  resources: [],
  resourceNames: [],
  nonResourceURLs: [],
  ...fields,
});
const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `n${i}`);
const cube = (count: number): PolicyRule =>
  rule({ apiGroups: names(count), resources: names(count), verbs: names(count) });
const pods = { apiGroups: [''], resources: ['pods'], verbs: ['get'] };

it.each<[string, Partial<PolicyRule>, Partial<PolicyRule>, number]>([
  ['any name covers one', pods, { ...pods, resourceNames: ['a'] }, 0],
  ['one name covers no other', { ...pods, resourceNames: ['a'] }, { ...pods, resourceNames: ['a', 'b'] }, 1],
  ['the name * is no wildcard', { ...pods, resourceNames: ['*'] }, pods, 1],
  ['a subresource of any parent', { ...pods, resources: ['*/log'] }, { ...pods, resources: ['pods/log', 'pods'] }, 1],
  [
    'a URL prefix',
    { verbs: ['get'], nonResourceURLs: ['/a*'] },
    { verbs: ['get', 'put'], nonResourceURLs: ['/ab', '/b'] },
    3,
  ],
])('%s', (_, held, wanted, count) => {
  expect(coverage([rule(held)], [rule(wanted)]).uncovered).toHaveLength(count);
});

it('checks a role with 125,000 permissions to the end', () => {
  expect(coverage([cube(50)], [cube(50)])).toEqual({ uncovered: [], complete: true });
});

it('refuses a role whose permissions are too many to list or to compare', async () => {
  const app = await testApp();
  const RBAC = '/apis/rbac.authorization.k8s.io/v1';
  const metadata = { name: 'a' };
  const writes = rule({ apiGroups: ['*'], resources: ['roles'], verbs: ['create'] });
  await app.call('POST', `${RBAC}/clusterroles`, { metadata, rules: [writes, cube(500)] });
  const subjects = [{ kind: 'User', name: 'a' }];
  await app.call('POST', `${RBAC}/clusterrolebindings`, {
    metadata,
    subjects,
    roleRef: { kind: 'ClusterRole', name: 'a' },
  });
  const refusal = async (wanted: PolicyRule): Promise<string> =>
    (
      await app.call(
        'POST',
        `${RBAC}/namespaces/default/roles`,
        { metadata, rules: [wanted] },
        { 'impersonate-user': 'a' },
      )
    ).body.message;
  expect(await refusal(cube(500))).toContain('too many permissions to compare');
  const lines = (await refusal({ ...cube(500), verbs: ['other'] })).split('\n');
  expect([lines.length, lines.at(-1)]).toEqual([MAX_UNCOVERED + 2, '...']);
});
