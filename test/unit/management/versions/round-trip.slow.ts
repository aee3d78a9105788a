import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Release } from '../../../../src/machinery/api/releases.ts';
import { FIXTURES } from '../../../faults/growth/seeds.ts';
import { memoryDeployment } from '../../../support/memory-deployment.ts';
import { TestCluster } from '../../../support/snapshots.ts';
import { collectionsOf, perform, readSeeds, writes } from '../snapshots/random-writes.ts';
import { unreadable } from '../snapshots/readable.ts';
import { blockersOf, change } from './support.ts';

const seed = Number(process.env.PROPERTY_SEED ?? 1);
const total = Number(process.env.PROPERTY_RUNS ?? 500);
const timeout = 60_000 + 100 * total;
const [deployment, kinds] = [await memoryDeployment(), await readSeeds()];

async function withRandomObjects(kubernetesVersion: Release): Promise<TestCluster> {
  const cluster = await TestCluster.create(deployment, { kubernetesVersion });
  for (const [path, object] of FIXTURES) await cluster.api(path, object);
  const accepted = new Set<string | undefined>();
  for (const [i, write] of (await fc.sample(writes, { seed, numRuns: total })).entries())
    accepted.add(await perform(cluster.tenant.api, kinds, write, `w${i}`));
  expect(accepted.size).toBeGreaterThan(25);
  return cluster;
}

it('takes whatever 1.36 has accepted to 1.37 and back unchanged', { timeout }, async () => {
  const cluster = await withRandomObjects('1.36');
  const before = await cluster.records();
  expect(await blockersOf(change(cluster, '1.37'))).toEqual([]);
  expect(await blockersOf(change(cluster, '1.36'))).toEqual([]);
  expect(await cluster.records()).toEqual(before);
});

it('rolls back whatever 1.37 has accepted, once the objects that it names are deleted', { timeout }, async () => {
  const cluster = await withRandomObjects('1.37');
  const keyspace = cluster.tenant.keyspace();
  for (let blockers = ['']; blockers.length > 0;) {
    blockers = await blockersOf(change(cluster, '1.36'));
    const records = Object.entries(await cluster.records());
    const isNamed = (key: string, value: string): boolean =>
      blockers.some((blocker) => {
        const [, kind, name] = /^(\w+) "([^"]+)"/.exec(blocker) ?? [];
        return key.endsWith(`/${name}`) && value.startsWith(`{"kind":"${kind}"`);
      });
    const named = records.filter(([key, value]) => isNamed(key, value));
    expect(named.length).toBe(Math.min(blockers.length, 20));
    await keyspace.propose({ conditions: [], operations: named.map(([key]) => ({ type: 'delete', key })) });
  }
  expect(await unreadable(cluster, collectionsOf(kinds))).toEqual([]);
});
