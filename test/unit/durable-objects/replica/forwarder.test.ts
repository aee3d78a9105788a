import { expect, it, vi } from 'vitest';
import { Forwarder } from '../../../../durable-objects/replica/driver/writes/forwarder.ts';

it.each([
  { bytes: 100, timeoutMs: 500 },
  { bytes: 3 << 20, timeoutMs: 2_000 },
])('gives the leader $timeoutMs ms for a forwarded proposal of $bytes bytes', async ({ bytes, timeoutMs }) => {
  const forward = vi.fn(async (..._args: unknown[]) => new Uint8Array(1));
  const memory = { charge: () => ({ release: () => undefined }) };
  await new Forwarder({ forward, memory } as never).send(1, new Uint8Array(bytes), 500, 'propose');
  expect(forward.mock.calls.map((args) => args[2])).toEqual([timeoutMs]);
});
