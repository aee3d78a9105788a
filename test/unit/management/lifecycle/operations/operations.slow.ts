/**
 * Each management operation is all or nothing, or resumes: after a crash, beside another, and at the storage quota.
 * OPERATION_POINTS=all tries every storage call, and a number that many for each case. OPERATION_SEED chooses others.
 */
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { OPERATIONS } from './table.ts';
import { ORIGINAL, SAVED, World } from './world.ts';

const { OPERATION_POINTS: POINTS, OPERATION_SEED: SEED = '1' } = process.env;
const TIMEOUT_MS = POINTS === undefined ? 60_000 : 3_600_000;
/** Longer than an upload's timeout and the controller's backoff. */
const QUIET_MS = 700_000;
const NAMES = Object.keys(OPERATIONS);

const world = await World.start();

beforeEach(() => void vi.spyOn(console, 'error').mockReturnValue());
afterEach(() => world.clear());

class Client {
  readonly name: string;
  error: unknown;
  #next = 0;

  constructor(name: string) {
    this.name = name;
  }

  get done(): boolean {
    return this.#next === OPERATIONS[this.name]!.requests.length;
  }

  /** Sends its next request, and returns whether that succeeded. */
  async step(): Promise<boolean> {
    if (this.done) return false;
    try {
      await OPERATIONS[this.name]!.requests[this.#next]!(world);
      this.#next++;
      return true;
    } catch (error) {
      this.error = error;
      return false;
    }
  }

  async run(): Promise<void> {
    while (await this.step()) await world.settle();
  }
}

async function expectWholeOrNothing(): Promise<void> {
  for (const name of ['a', 'clone']) expect([undefined, ORIGINAL, SAVED]).toContainEqual(await world.secrets(name));
  expect([undefined, {}]).toContainEqual(await world.secrets('fresh'));
}

/** The clients repeat what failed. Then every operation has had its effect, and deleting the clusters leaves nothing. */
async function expectCompletion(...clients: Client[]): Promise<void> {
  const has = (name: string): boolean => clients.some((client) => client.name === name);
  for (const client of [...clients, ...clients]) await client.run();
  if (has('deletion')) await world.settle();
  else await world.settle(QUIET_MS);
  await expectWholeOrNothing();
  if (has('create')) await world.expectAtRest('fresh');
  if (has('deletion')) {
    expect((await world.management.get('a')).code).toBe(404);
    const clone = await world.management.condition('clone', 'Ready');
    if (clone?.status === 'True') expect(await world.secrets('clone')).toEqual(ORIGINAL);
    else if (clone !== undefined) expect(clone.message).toContain('was deleted before it was copied');
  } else {
    for (const { name, done, error } of clients) {
      expect(done, `${name}: ${error}`).toBe(true);
      await OPERATIONS[name]!.check?.(world);
    }
    await world.expectAtRest('a');
    expect(await world.secrets('a')).toEqual(has('restore') ? SAVED : ORIGINAL);
    if (has('clone')) {
      await world.expectAtRest('clone');
      expect(has('restore') ? [ORIGINAL, SAVED] : [ORIGINAL]).toContainEqual(await world.secrets('clone'));
    }
  }
  await world.clear();
  await world.expectNothingLeft();
}

const callCounts = new Map<string, number>();

/** Runs an operation alone, and counts its storage calls. */
async function runAlone(name: string, full: boolean): Promise<void> {
  await world.populate();
  let calls = 0;
  Object.assign(world, { full, onCall: () => calls++ });
  const client = new Client(name);
  await client.run();
  callCounts.set(name, calls);
  await expectCompletion(client);
}

let seed = Number(SEED);

/** Runs `scenario` for some of an operation's calls, spread over all of them. */
async function atCalls(name: string, usually: number, scenario: (call: number) => Promise<void>): Promise<void> {
  if (!callCounts.has(name)) await runAlone(name, false);
  const calls = callCounts.get(name)!;
  const count = POINTS === 'all' ? calls : Math.min(calls, Number(POINTS ?? usually));
  expect(count).toBeGreaterThan(0);
  for (let i = 0; i < count; i++) {
    seed = (seed * 48_271) % 2_147_483_647;
    const call = 1 + Math.floor(((i + (seed % 1_000) / 1_000) * calls) / count);
    await world.populate();
    await scenario(call).catch((cause: unknown) => {
      throw new Error(`at call ${call} of ${calls}: ${cause}`, { cause });
    });
  }
}

it.each(NAMES)('%s finishes at the storage quota', (name) => runAlone(name, true), TIMEOUT_MS);

it.each(NAMES)(
  '%s resumes after a crash',
  (name) =>
    atCalls(name, 3, async (call) => {
      let calls = 0;
      world.onCall = () => ++calls >= call && Promise.reject(new Error('crash'));
      const client = new Client(name);
      while ((await client.step()) && calls < call) await world.settle().catch(() => undefined);
      while (world.management.scheduler.busy) await world.management.poll().catch(() => undefined);
      world.onCall = undefined;
      world.restart();
      await expectWholeOrNothing();
      // Without its client, the operation finishes or is undone.
      await world.settle(QUIET_MS);
      await expectWholeOrNothing();
      if (name !== 'deletion' && name !== 'suspension') await world.expectAtRest('a');
      await expectCompletion(client);
    }),
  TIMEOUT_MS,
);

/** By default, the pairs with an operation that replaces or copies the objects. */
const PAIRS = NAMES.flatMap((first) => NAMES.map((second) => [first, second] as const)).filter(
  (pair) => pair[0] !== pair[1] && (POINTS !== undefined || pair.includes('restore') || pair[0] === 'clone'),
);

it.each(PAIRS)(
  '%s waits at a call while %s runs',
  (first, second) =>
    atCalls(first, 1, async (call) => {
      const [waiting, other] = [new Client(first), new Client(second)];
      let calls = 0;
      let interruption: Promise<void> | undefined;
      const interrupt = async (): Promise<void> => {
        world.onCall = undefined;
        if (await other.step()) await world.reconcileOthers();
      };
      // Other calls load the policy, which all requests of the isolate wait for.
      world.onCall = (method) => {
        if (++calls >= call && (method === 'get' || method === 'propose')) interruption = interrupt();
        return interruption;
      };
      await waiting.run();
      world.onCall = undefined;
      await interruption;
      await expectWholeOrNothing();
      await expectCompletion(waiting, other);
    }),
  TIMEOUT_MS,
);
