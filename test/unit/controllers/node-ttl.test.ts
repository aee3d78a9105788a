import { expect, test } from 'vitest';
import { NODE_TTL } from '../../../src/apiserver/resources/controlled.ts';
import { NODES } from './objects.ts';
import { Cluster } from './support.ts';
import { items } from './workloads/support.ts';

test('nodes that leave together cause one update of each other node', async () => {
  const cluster = await Cluster.make();
  const ttls = async () => new Set((await items(cluster, NODES)).map(({ metadata }) => metadata.annotations[NODE_TTL]));
  for (let i = 0; i < 101; i++) await cluster.api.create(NODES, { metadata: { name: `n${i}` } });
  await cluster.settle();
  expect(await ttls()).toEqual(new Set(['15']));
  for (let i = 80; i < 101; i++) await cluster.api.delete(`${NODES}/n${i}`, {});
  const before = cluster.calls.length;
  await cluster.settle();
  expect(await ttls()).toEqual(new Set(['0']));
  expect(cluster.calls.slice(before).filter(({ method }) => method === 'PATCH').length).toBe(80);
});
