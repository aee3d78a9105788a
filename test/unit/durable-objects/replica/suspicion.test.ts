// An isolate that could not reach the leader remembers this, and sends its next calls to a follower.
import { beforeEach, expect, it } from 'vitest';
import { Client } from '../../../../src/keyspace/client/client.ts';
import { routeTo } from '../../../../src/keyspace/routing/route.ts';
import { RUNTIME } from '../../../../src/keyspace/shared/dependencies.ts';
import { call, OPERATIONS } from '../../../../src/protocol/wire/operations.ts';
import { Objects, run, sleep } from './support/objects.ts';
import { useFakeWorld } from './support/repaired-shard.ts';
import { at } from './support/tenant-shard.ts';

const KEY = '/registry/pods/n/a';
const MEMBERS = [1, 2, 3];
const BATCH = { conditions: [], operations: [{ type: 'delete' as const, key: KEY }] };
const FAULTS = {
  none: () => undefined,
  reset: () => Promise.reject(Object.assign(new Error('reset'), { retryable: true })),
  silence: () => new Promise(() => undefined),
};
const REQUESTS = {
  propose: (client: Client) => client.propose(BATCH),
  get: (client: Client) => client.get([KEY], { type: 'linearizable' }),
};

let objects: Objects;
let client: Client;
let fault: keyof typeof FAULTS;
let calls: string[];

useFakeWorld();
beforeEach(async () => {
  objects = new Objects({ GUNWALE_PLACEMENT: JSON.stringify(at('wnam enam weur')) });
  objects.transit = () => sleep(10);
  [fault, calls] = ['none', []];
  const env = objects.env((operation, _body, to) => {
    calls.push(`${to} ${operation}`);
    return to === 1 ? FAULTS[fault]() : undefined;
  });
  client = new Client(routeTo(env, 'default', 'main', MEMBERS), RUNTIME);
  await run(client.propose(BATCH));
});

const healthyRoute = () => routeTo(objects.env(), 'default', 'main', MEMBERS);

async function status() {
  const response = await run(call(healthyRoute().link(2), OPERATIONS.status, undefined, 1_000));
  return response.result() as { term: number; leader: number; quiescent: boolean };
}

/** One call fails while the group is busy. Returns the term once the fault is over and the group is quiescent. */
async function rememberFailure(kind: keyof typeof FAULTS): Promise<number> {
  const other = new Client(healthyRoute(), RUNTIME);
  for (let n = 0; n < 30; n++) await run(other.propose(BATCH));
  await run(sleep(1_000));
  fault = kind;
  await run(client.propose(BATCH));
  expect(calls).toContain('2 propose?suspect=1');
  fault = 'none';
  while (!(await status()).quiescent) await run(sleep(50));
  calls.length = 0;
  return (await status()).term;
}

it.each(['propose', 'get'] as const)('sends a %s back to a leader that has recovered', async (name) => {
  const term = await rememberFailure('reset');
  await run<unknown>(REQUESTS[name](client));
  expect(calls.filter((sent) => sent.includes(` ${name}`))).toEqual([`2 ${name}?remembered&suspect=1`, `1 ${name}`]);
  expect(await status()).toMatchObject({ term, leader: 1 });
});

it('calls that leader although the last survey found it silent', async () => {
  await run(sleep(12_000));
  const term = await rememberFailure('silence');
  await run(client.propose(BATCH));
  expect(calls).toEqual(['2 propose?remembered&suspect=1', '1 propose']);
  expect(await status()).toMatchObject({ term, leader: 1 });
});

it('finds by a survey that the leader is still unreachable, although it responded recently', async () => {
  const term = await rememberFailure('reset');
  fault = 'silence';
  objects.get(1)!.unreachable = true;
  await run(client.propose(BATCH));
  expect(calls.slice(0, 5)).toEqual([
    '2 propose?remembered&suspect=1',
    '1 propose',
    ...MEMBERS.map((id) => `${id} ${OPERATIONS.passiveGet.name}`),
  ]);
  expect((await status()).term).toBeGreaterThan(term);
});
