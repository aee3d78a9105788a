import { expect, test, vi } from 'vitest';
import { controllerWork, enqueue } from '../../../../src/protocol/services/controller-work.ts';
import { LiveCluster } from './live-cluster.ts';
import { workloadCluster } from './support.ts';

const BACKLOG = 6_000;

/** As after the loss of 200 nodes. */
async function withBacklog() {
  const live = new LiveCluster(await workloadCluster());
  await live.addNodes(1);
  await live.cluster.settle();
  const work = Array.from({ length: BACKLOG }, (_, i) => controllerWork('pod-readiness', `default/gone-${i}/0`));
  await live.cluster.keyspace.propose({ conditions: [], operations: [enqueue(work)] });
  return live;
}

const backlogOf = async ({ cluster }: LiveCluster) =>
  (await cluster.keyspace.work(1e6)).filter(({ item }) => item.includes('gone-')).length;

test("a new Deployment's pod is placed before another controller's backlog is done", async () => {
  const live = await withBacklog();
  await live.deploy('web', 1);
  await live.cluster.settle();
  while (!(await live.pods('web'))[0]?.spec.nodeName) await live.cluster.ring();
  expect(await backlogOf(live)).toBeGreaterThan(BACKLOG / 3);
  live.cluster.evict();
  await live.cluster.pass(1_000);
  expect(await backlogOf(live)).toBe(0);
});

test.each([
  ['this release', true],
  ['0.2.0, which always reads from the first row', false],
])('a backlog is read a bounded number of times from a replica of %s', async (_, skips) => {
  const live = await withBacklog();
  const { keyspace } = live.cluster;
  const work = keyspace.work.bind(keyspace);
  let count = 0;
  vi.spyOn(keyspace, 'work').mockImplementation(async (limit, from, after) => {
    const rows = await work(limit, from, skips ? after : 0);
    count += rows.length;
    return rows;
  });
  await live.cluster.settle();
  await live.cluster.pass(1_000);
  expect(await backlogOf(live)).toBe(0);
  expect(count / BACKLOG).toBeLessThan(skips ? 4 : 10);
});
