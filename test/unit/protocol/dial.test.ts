import { afterEach, expect, it, vi } from 'vitest';
import { DIAL_MS, dialCalls, type ReplicaLink } from '../../../src/protocol/groups/address.ts';

afterEach(() => vi.useRealTimers());

it.each([
  ['aborts a dial that timed out', new Promise(() => undefined), true],
  ['leaves a socket that opened', Promise.resolve({ webSocket: {} }), false],
])('%s', async (_, response, isAborted) => {
  vi.useFakeTimers();
  const upgrade = vi.fn((_operation: string, _signal: AbortSignal) => response);
  const dial = dialCalls({ upgrade } as unknown as ReplicaLink).catch((error: unknown) => error);
  await vi.advanceTimersByTimeAsync(2 * DIAL_MS);
  expect([(await dial) instanceof Error, upgrade.mock.calls[0]![1].aborted]).toEqual([isAborted, isAborted]);
});
