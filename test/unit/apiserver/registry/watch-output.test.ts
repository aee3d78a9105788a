import { expect, it, onTestFinished, vi } from 'vitest';
import { Encoded } from '../../../../src/apiserver/registry/encoded-events.ts';
import { WatchOutput } from '../../../../src/apiserver/registry/watch-output.ts';
import { HttpTransport } from '../../../../src/apiserver/registry/watch-transports.ts';
import { isolateMemory, MemoryExhaustedError } from '../../../../src/util/memory-budget.ts';

it.each([
  { waitsFor: 'its client', isShared: false, seconds: 2 },
  { waitsFor: 'the shared stream', isShared: true, seconds: 10 },
])('drops a write that waits for $waitsFor after $seconds s when memory is short', async ({ isShared, seconds }) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const write = () => new Promise<void>(() => undefined);
  const transport = new HttpTransport(new WritableStream({ write }), { isShared, write } as never);
  const dropped = vi.fn();
  new WatchOutput(transport, [new Encoded(new Uint8Array(1 << 20))]).written.catch(dropped);
  const other = isolateMemory.reserve(isolateMemory.limit, { kind: 'page', waitMs: 60_000 });

  await vi.advanceTimersByTimeAsync(seconds * 1_000 - 500);
  expect(dropped).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(1_000);
  expect(dropped).toHaveBeenCalledWith(expect.any(MemoryExhaustedError));
  (await other).release();
});
