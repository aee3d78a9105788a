import { expect, onTestFinished, test, vi } from 'vitest';
import { receiveBody } from '../../../../src/apiserver/request/upload.ts';
import { isolateMemory, MemoryExhaustedError } from '../../../../src/util/memory-budget.ts';

/** Sends a body while other work holds `share` of the budget. */
function sendWhileBusy(bytes: number, share: number) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const others = (['request', 'upload'] as const).map((kind) =>
    isolateMemory.charge(share * isolateMemory.limit, kind),
  );
  onTestFinished(() => {
    for (const other of others) other.release();
  });
  const init = { method: 'POST', body: new Uint8Array(bytes), headers: { 'content-length': String(bytes) } };
  const rejected = vi.fn();
  receiveBody(new Request('https://example.test/', init)).catch(rejected);
  return { rejected, others };
}

test.each([10_000, 1_000_000])('a body of %d bytes waits 15 s for memory', async (bytes) => {
  const { rejected } = sendWhileBusy(bytes, 1);
  await vi.advanceTimersByTimeAsync(14_000);
  expect(rejected).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(2_000);
  expect(rejected).toHaveBeenCalledWith(expect.any(MemoryExhaustedError));
});

test('the waits to receive a body and to process it share that time', async () => {
  const { rejected, others } = sendWhileBusy(3_000_000, 0.3);
  const [, upload] = others;
  upload!.resize(isolateMemory.limit);
  await vi.advanceTimersByTimeAsync(10_000);
  upload!.release();
  await vi.advanceTimersByTimeAsync(4_000);
  expect(rejected).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(2_000);
  expect(rejected).toHaveBeenCalledWith(expect.any(MemoryExhaustedError));
});
