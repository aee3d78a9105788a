import { beforeAll, describe, expect, test, vi } from 'vitest';
import { controllerWork, enqueue } from '../../../../src/protocol/services/controller-work.ts';
import { PODS } from '../objects.ts';
import { LiveCluster } from './live-cluster.ts';
import { items, workloadCluster } from './support.ts';

/** The burst is 600. */
const LIMIT = 50;
const tolerations = [{ operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 30 }];

beforeAll(() => void vi.spyOn(console, 'error').mockImplementation(() => undefined));

async function start(limit: number): Promise<LiveCluster> {
  const live = new LiveCluster(await workloadCluster());
  await live.addNodes(3);
  await live.cluster.api.create('/api/v1/namespaces', { metadata: { name: 'batch' } });
  await live.deploy('web', 3, { pod: { tolerations } });
  await live.deploy('db', 1, { kind: 'statefulsets' });
  await live.deploy('flaps', 1);
  await live.live(10);
  live.setLimit(limit);
  return live;
}

const warnings = async ({ cluster }: LiveCluster, namespace = 'default') =>
  (await cluster.events(namespace)).filter((event) => event.startsWith('Controllers')).sort();

const writesOf = ({ cluster }: LiveCluster) => cluster.calls.filter(({ method }) => method !== 'GET').length;

async function flap(live: LiveCluster, times: number) {
  const [pod] = await live.pods('flaps');
  for (let i = 0; i < times; i++) {
    await live.report(pod, i % 2 === 1);
    await live.cluster.settle();
    await live.cluster.pass(100);
    if (i % 100 === 99) for (const node of live.nodes) await live.kubelets.renew(node);
  }
}

/** The seconds that each kind of failover takes. */
async function failOver(live: LiveCluster): Promise<Record<string, number>> {
  const serves = (name: string, count: number) => async () => (await live.serving(name)).length === count;
  const [first, second] = await live.pods('web');
  await live.report(first, false);
  const unready = await live.until(serves('web', 2));
  await live.report(first, true);
  await live.cluster.api.delete(`${PODS}/db-0`, {});
  await live.live(5);
  const deleted = await live.until(serves('db', 1));
  live.nodes.delete(second.spec.nodeName);
  const silent = await live.until(serves('web', 2));
  return { unready, deleted, silent, replaced: await live.until(serves('web', 3)) };
}

describe('failover takes as long as without a limit', () => {
  let unlimited: Record<string, number>;

  beforeAll(async () => {
    const live = await start(Infinity);
    await live.live(200);
    unlimited = await failOver(live);
    expect(Math.max(...Object.values(unlimited))).toBeLessThan(70);
  }, 120_000);

  test.each<[string, (live: LiveCluster) => Promise<unknown>]>([
    ['CronJobs of the same namespace', (live) => live.cronJobs(10)],
    [
      'many large Deployments',
      async (live) => {
        for (let i = 0; i < 20; i++) await live.deploy(`large${i}`, 1_000, { pod: { nodeSelector: { no: 'where' } } });
      },
    ],
    [
      'pods without owners',
      async ({ cluster }) => {
        const spec = { nodeSelector: { no: 'where' }, containers: [{ name: 'c', image: 'i' }] };
        for (let i = 0; i < 400; i++) await cluster.api.create(PODS, { metadata: { name: `bare${i}` }, spec });
      },
    ],
    [
      '9,000 held items',
      async (live) => {
        live.setLimit(1);
        await live.cronJobs(10);
        const work = Array.from({ length: 9_000 }, (_, i) => controllerWork('replicaset', `default/r${i}`));
        await live.cluster.keyspace.propose({ conditions: [], operations: [enqueue(work)] });
      },
    ],
    ['a pod that flaps', (live) => flap(live, 500)],
  ])(
    'beside %s',
    async (_, spend) => {
      const live = await start(LIMIT);
      await spend(live);
      await live.live(200);
      expect((await warnings(live)).at(-1)).toMatch(/^ControllersThrottled/);
      expect(await failOver(live)).toEqual(unlimited);
    },
    300_000,
  );
});

test('a busy namespace is named before it is throttled, and others keep their share', async () => {
  const live = await start(2 * LIMIT);
  await live.cronJobs(5, 'batch');
  await live.until(async () => (await warnings(live)).length > 0);
  const top = 'The top consumer is the cronjob controller in namespace batch, most of all for cron';
  for (const namespace of ['default', 'batch'])
    expect(await warnings(live, namespace)).toEqual([expect.stringMatching(`^ControllersNearLimit: .*${top}`)]);
  expect(await live.until(async () => (await warnings(live)).length > 1)).toBeLessThan(600);
  await live.live(120);
  const jobs = () => items(live.cluster, '/apis/batch/v1/namespaces/batch/jobs');
  const before = await jobs();
  await live.deploy('other', 3);
  await live.deploy('neighbor', 1, { namespace: 'batch' });
  await live.live(5);
  expect([(await live.serving('other')).length, (await live.serving('neighbor')).length]).toEqual([3, 1]);
  await live.live(60);
  expect((await jobs()).length).toBeLessThanOrEqual(before.length);
}, 300_000);

test('a pod that flaps uses its share, and then causes no writes and one read of the outbox a second', async () => {
  const live = await start(LIMIT);
  const before = writesOf(live);
  await flap(live, 500);
  const spent = writesOf(live);
  expect(spent - before).toBeLessThan(12 * LIMIT);
  using work = vi.spyOn(live.cluster.keyspace, 'work');
  await flap(live, 200);
  expect(writesOf(live) - spent).toBeLessThan(3);
  // The node monitor's two checks add their own.
  expect(work.mock.calls.length).toBeLessThan(20 + 15);
}, 300_000);
