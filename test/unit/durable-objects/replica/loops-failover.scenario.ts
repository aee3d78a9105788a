/** When a leader starts another generation of the controllers. */

import { expect, test } from 'vitest';
import { remindLeader } from '../../../../src/keyspace/client/remind.ts';
import { keyspaceClient } from '../../../../src/keyspace/connect.ts';
import { routeTo } from '../../../../src/keyspace/routing/route.ts';
import { enqueue, WAKE_LOOPS } from '../../../../src/protocol/services/controller-work.ts';
import { GENERATION_HEADER, readGeneration } from '../../../../src/protocol/services/loops-generation.ts';
import { Objects, run, sleep } from './support/objects.ts';
import { useFakeWorld } from './support/repaired-shard.ts';
import { at } from './support/tenant-shard.ts';

useFakeWorld();

type Behavior = (path: string) => Promise<Response>;

const healthy: Behavior = async (path) =>
  new Response(null, { status: path === '/ready' ? 204 : 202, headers: { [GENERATION_HEADER]: '0' } });
const FAULTS: Record<string, Behavior> = {
  silent: () => new Promise(() => undefined),
  refusing: () => Promise.reject(Object.assign(new Error('lost'), { retryable: true })),
  unhealthy: async (path) => (path === '/ready' ? healthy(path) : new Response(null, { status: 503 })),
};

function start(behaviorOf: (name: string) => Behavior, telemetry = async (_name: string) => Response.json({})) {
  const locations = new Map<string, string>();
  const getByName = (name: string, { locationHint }: { locationHint: string }) => {
    if (!locations.has(name)) locations.set(name, locationHint);
    return { fetch: (url: string) => behaviorOf(name)(new URL(url).pathname) };
  };
  const objects = new Objects({
    GUNWALE_PLACEMENT: JSON.stringify(at('wnam enam weur')),
    TELEMETRY: { getByName: (name: string) => ({ fetch: () => telemetry(name) }) } as never,
    LOOPS: { getByName } as never,
  });
  const tenant = { uid: 'default', replicas: [1, 2, 3], together: false, shards: [] };
  const keyspace = keyspaceClient(objects.env(), tenant, () => undefined)().records;
  const generationAfter = async (seconds: number) => {
    await run(keyspace.propose({ conditions: [], operations: [enqueue(WAKE_LOOPS)] }));
    await run(sleep(seconds * 1_000));
    return run(readGeneration(keyspace));
  };
  return { objects, locations, generationAfter };
}

test.each(Object.keys(FAULTS))('an object that is %s is replaced, but not for a brief fault', async (fault) => {
  let faultyUntil = Date.now() + 4_000;
  const { generationAfter } = start((name) =>
    name === 'default' && Date.now() < faultyUntil ? FAULTS[fault]! : healthy,
  );
  expect(await generationAfter(20)).toBe(0);
  faultyUntil = Infinity;
  expect(await generationAfter(15)).toBe(1);
});

test('work that fails every object causes one replacement in ten minutes', async () => {
  const { generationAfter } = start(() => FAULTS.unhealthy!);
  expect(await generationAfter(590)).toBe(1);
  expect(await generationAfter(90)).toBe(2);
});

test.each<[string, Behavior]>([
  ['is unreachable too', FAULTS.refusing!],
  ['runs an earlier release', async () => new Response(null, { status: 202 })],
])('no successor starts that %s', async (_, successor) => {
  const { generationAfter } = start((name) => (name === 'default' ? FAULTS.refusing! : successor));
  expect(await generationAfter(60)).toBe(0);
});

test('the controllers leave a lost region, and follow the leader back after ten minutes', async () => {
  let isLost = false;
  const { objects, locations, generationAfter } = start((name) =>
    isLost && name === 'default' ? FAULTS.silent! : healthy,
  );
  await generationAfter(5);
  isLost = objects.get(1)!.unreachable = true;
  expect(await generationAfter(6)).toBe(1);
  isLost = objects.get(1)!.unreachable = false;
  expect(await generationAfter(300)).toBe(1);
  await generationAfter(300);
  expect(await generationAfter(5)).toBe(2);
  expect([...locations.values()]).toEqual(['wnam', expect.stringMatching(/enam|weur/), 'wnam']);
});

test.each([
  ['telemetry', 'default/telemetry', 1],
  ['telemetry', 'none', 0],
  ['controllers', 'default/telemetry', 0],
] as const)('a reminder of the %s, with %s lost, leads to generation %i', async (suspect, lost, generation) => {
  const { objects, generationAfter } = start(
    () => healthy,
    async (name) => Response.json({}, { status: name === lost ? 500 : 200 }),
  );
  await run(remindLeader(routeTo(objects.env(), 'default', 'main', [1, 2, 3]), suspect));
  expect(await generationAfter(20)).toBe(generation);
});
