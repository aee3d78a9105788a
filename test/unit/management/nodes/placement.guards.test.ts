/** Which host runs which cluster's nodes. */
import { expect, test } from 'vitest';
import type { PolicyBundle } from '../../../../src/apiserver/policy/bundle.ts';
import { type ClusterObject, OWNER_ANNOTATION } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import type { HostGrant, HostSync } from '../../../../src/apiserver/tenants/node-hosts.ts';
import { grantsOf, LOCAL_GRANT, placeNodes } from '../../../../src/management/nodes/placement.ts';

const GRANT: HostGrant = { name: 'one', owners: ['ann', 'ci:*'], clusters: [{ name: 'named', owner: 'bob' }] };
const CLAIMED = { nodeHost: { name: 'one', id: 'id' } };

const cluster = (owner: string, status: object = {}, spec: object = {}, name = 'a'): ClusterObject =>
  ({
    metadata: { name, uid: name, generation: 1, creationTimestamp: '', annotations: { [OWNER_ANNOTATION]: owner } },
    spec: { nodes: 2, ...spec },
    status: { observedGeneration: 1, nodes: 2, conditions: [{ type: 'Ready', status: 'True' }], ...status },
  }) as ClusterObject;

const nodesOf = (one: ClusterObject, sync: Partial<HostSync> = {}, grant = GRANT, preferred: HostGrant[] = []) =>
  placeNodes({ ...grant, preferred }, { id: 'id', capacity: 2, reports: [], ...sync }, [one])[0]?.nodes;

test('a host serves its owners and its named clusters, and no other', () => {
  expect(['ann', 'ci:x', 'anna', 'bob'].map((owner) => nodesOf(cluster(owner)))).toEqual([2, 2, undefined, undefined]);
  expect(['bob', 'eve'].map((owner) => nodesOf(cluster(owner, {}, {}, 'named')))).toEqual([2, undefined]);
  expect(nodesOf(cluster('eve', {}, {}, 'default'))).toBeUndefined();
});

test("the server's machine serves only the operator, and leaves a cluster to a host that covers it", () => {
  const local = (owner: string, preferred: HostGrant[] = []) => nodesOf(cluster(owner), {}, LOCAL_GRANT, preferred);
  expect([local('gunwale:operator'), local('ann')]).toEqual([2, undefined]);
  expect(local('gunwale:operator', [{ ...GRANT, owners: ['*'] }])).toBeUndefined();
});

test('a host takes a new cluster only if that is free, running, applied, online and fits', () => {
  expect([
    nodesOf(cluster('ann', { nodeHost: { name: 'two', id: 'id' } })),
    nodesOf(cluster('ann', { nodeHost: { name: 'one', id: 'twin' } })),
    nodesOf(cluster('ann', {}, { suspended: true })),
    nodesOf(cluster('ann', { nodes: 0 })),
    nodesOf(cluster('ann', { settings: { offline: true } })),
    nodesOf(cluster('ann'), { capacity: 1 }),
    nodesOf(cluster('ann'), { isStopping: true }),
  ]).toEqual(Array(7).fill(undefined));
});

test('a claimed cluster keeps its volumes, and gets nodes only as far as it may', () => {
  expect([
    nodesOf(cluster('ann', CLAIMED)),
    nodesOf(cluster('ann', CLAIMED), { capacity: 1 }),
    nodesOf(cluster('ann', { ...CLAIMED, nodes: 1 })),
    nodesOf(cluster('ann', CLAIMED, { suspended: true })),
    nodesOf(cluster('ann', { ...CLAIMED, settings: { offline: true } })),
    nodesOf(cluster('eve', CLAIMED)),
  ]).toEqual([2, 1, 0, 0, 0, 0]);
});

test('a host with an expired credential counts for nothing', () => {
  const bundle = { credentials: new Map([['a', { host: GRANT, expiresAt: '2000-01-01' }]]) } as unknown as PolicyBundle;
  expect([grantsOf(bundle, new Date(0)), grantsOf(bundle, new Date('2000-01-01'))]).toEqual([[GRANT], []]);
});
