import { expect, it, onTestFinished, vi } from 'vitest';
import { Encoded } from '../../../../src/apiserver/registry/watch/encoded-events.ts';
import { WatchOutput } from '../../../../src/apiserver/registry/watch/output.ts';
import { HttpTransport } from '../../../../src/apiserver/registry/watch/transports.ts';
import { isolateMemory, MemoryExhaustedError } from '../../../../src/util/memory-budget.ts';

it('drops a write that waits for its client after 2 s when memory is short', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const write = () => new Promise<void>(() => undefined);
  const transport = new HttpTransport(new WritableStream({ write }));
  const dropped = vi.fn();
  new WatchOutput(transport, [new Encoded(new Uint8Array(1 << 20))]).written.catch(dropped);
  const other = isolateMemory.reserve(isolateMemory.limit, { kind: 'page', waitMs: 60_000 });

  await vi.advanceTimersByTimeAsync(1_500);
  expect(dropped).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(1_000);
  expect(dropped).toHaveBeenCalledWith(expect.any(MemoryExhaustedError));
  (await other).release();
});
