import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Alarm } from '../../../../durable-objects/replica/object/alarm.ts';
import { CallDepth } from '../../../../durable-objects/replica/object/call-depth.ts';
import { LoopNotifier } from '../../../../durable-objects/replica/object/loop-notifier.ts';
import { Peers } from '../../../../durable-objects/replica/object/peers.ts';

const EMPTY = new Uint8Array();
const failure = (flag: string): Error => Object.assign(new Error(flag), { [flag]: true });

beforeEach(() => {
  vi.useFakeTimers({ now: 1_000 });
  vi.spyOn(console, 'error').mockImplementation(() => undefined);
  vi.stubGlobal('scheduler', { wait: (ms: number) => new Promise((resolve) => setTimeout(resolve, ms)) });
});

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

it('restarts the chain by alarm when two objects keep calling each other', async () => {
  const objects: CallDepth[] = [0, 1].map((at) => new CallDepth(() => queueMicrotask(() => objects[at]!.entered())));
  const depths: number[] = [];
  for (let n = 0; n < 12; n++) {
    depths.push(await objects[n % 2]!.call(1_000, async (depth) => depth));
    objects[(n + 1) % 2]!.entered(depths.at(-1));
  }
  expect(depths).toEqual([5, 6, 7, 8, 5, 6, 7, 8, 5, 6, 7, 8]);
});

it('keeps an immediate alarm until it has fired, then takes the scheduled one again', () => {
  const times: number[] = [];
  const storage = { setAlarm: async (at: number) => times.push(at) };
  const alarm = new Alarm({ storage, waitUntil: () => undefined } as never);
  for (let n = 0; n < 2; n++) {
    alarm.schedule(9_000);
    alarm.immediately();
  }
  expect(alarm.fired()).toBe('immediate');
  alarm.schedule(9_000);
  alarm.schedule(9_000);
  alarm.schedule(19_000);
  expect([alarm.fired(), times]).toEqual(['scheduled', [9_000, 1_001, 9_000]]);
});

it.each([
  ['overloaded', 3],
  ['retryable', 30],
])('of 30 frames in 3 s to a peer that fails as %s, sends %i', async (flag, sent) => {
  const stub = { call: vi.fn().mockRejectedValue(failure(flag)), fetch: vi.fn().mockRejectedValue(failure(flag)) };
  const env = { REPLICA: { getByName: () => stub } };
  const identity = { tenant: 't', shard: 'main', id: 1, token: '', state: 'started' } as const;
  const peers = new Peers(env as never, identity, new CallDepth(() => undefined), vi.fn(), vi.fn());
  for (let n = 0; n < 30; n++) {
    await expect(peers.post(2, EMPTY, 2_000)).rejects.toMatchObject({ [flag]: true });
    await vi.advanceTimersByTimeAsync(100);
  }
  expect([stub.call.mock.calls.length, stub.fetch.mock.calls.length]).toEqual([sent, 0]);
});

let link: Parameters<LoopNotifier['request']>[0];

function notifierOf(fetch: () => Promise<Response>): LoopNotifier {
  const notifier: LoopNotifier = new LoopNotifier(() => setTimeout(() => void notifier.onAlarm(), 1));
  link = { notify: () => fetch().then(() => false), isRegionLost: false, replace: async () => false };
  notifier.request(link);
  return notifier;
}

it('notifies the loops once more of work that arrives during a notification', async () => {
  const fetch = vi.fn(() => scheduler.wait(100).then(() => new Response()));
  const notifier = notifierOf(fetch);
  await vi.advanceTimersByTimeAsync(50);
  for (let n = 0; n < 5; n++) notifier.request(link);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(fetch).toHaveBeenCalledTimes(2);
});

it.each([
  ['overloaded', 1],
  ['retryable', 3],
])('after an error that is %s, notifies %i times in a second and later gives up', async (flag, calls) => {
  const fetch = vi.fn().mockRejectedValue(failure(flag));
  notifierOf(fetch);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(fetch).toHaveBeenCalledTimes(calls);
  await vi.runAllTimersAsync();
  expect(fetch).toHaveBeenCalledTimes(6);
});
