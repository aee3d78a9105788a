/** With the real clock, work that arrives does not wait for steps that only wait for a commit. */
import { afterEach, expect, test, vi } from 'vitest';
import { STALL_MS } from '../../../src/controllers/runtime/step-pool.ts';
import { timedLoops } from './timed-loops.ts';
import { APPS, template, workloadCluster } from './workloads/support.ts';

afterEach(() => {
  vi.useRealTimers();
});

/** Lets fake time pass, and what takes no time finish. */
async function pass(milliseconds: number): Promise<void> {
  for (let left = milliseconds; left > 0; left--) {
    await vi.advanceTimersByTimeAsync(1);
    await new Promise((resolve) => setImmediate(resolve));
  }
}

test('new work starts beside a step that waits, and the loops then come to rest', async () => {
  const cluster = await workloadCluster();
  vi.useFakeTimers({ now: cluster.connection.now(), toFake: ['Date', 'setTimeout', 'clearTimeout'] });
  const commit = Promise.withResolvers<void>();
  const created: string[] = [];
  const api = async (request: Request): Promise<Response> => {
    const name = request.url.endsWith('/pods') ? JSON.parse(await request.text()).metadata.generateName : undefined;
    if (name !== undefined) created.push(name);
    if (name === 'slow-') await commit.promise;
    return cluster.connection.api(request);
  };
  const loops = timedLoops(cluster, { api });
  const add = async (name: string): Promise<void> => {
    const spec = { replicas: 1, selector: { matchLabels: { app: name } }, template: template({ app: name }) };
    await cluster.api.create(`${APPS}/replicasets`, { metadata: { name }, spec });
    await loops.fetch(new Request('http://loops/t/poke', { method: 'POST' }));
    await pass(STALL_MS / 4);
  };

  await add('slow');
  expect(created).toEqual(['slow-']);
  await add('fast');
  expect(created).toEqual(['slow-', 'fast-']);

  commit.resolve();
  await pass(STALL_MS);
  expect((await cluster.find(`${APPS}/replicasets/slow`)).status.replicas).toBe(1);
  expect([created.length, await cluster.mainWork()]).toEqual([2, []]);
  using work = vi.spyOn(cluster.keyspace, 'work');
  await pass(STALL_MS);
  expect(work).not.toHaveBeenCalled();
});
