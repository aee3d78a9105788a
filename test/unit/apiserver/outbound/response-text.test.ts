import { expect, test } from 'vitest';
import { boundedText, textStart } from '../../../../src/apiserver/outbound/response-text.ts';
import { isolateMemory, MemoryExhaustedError } from '../../../../src/util/memory-budget.ts';
import { MemoryShare } from '../../../../src/util/memory-share.ts';
import { endlessResponse } from '../../../support/endless.ts';

test('a body is read up to the limit and then cancelled', async () => {
  const [first, second] = [endlessResponse(), endlessResponse()];
  expect(await textStart(first.response, 3)).toBe('xxx');
  expect(await boundedText(second.response, 100_000)).toBeUndefined();
  expect([first.cancelled(), second.cancelled()]).toEqual([true, true]);
});

test('the limit counts bytes and is inclusive', async () => {
  expect(await boundedText(new Response('µµ'), 4)).toBe('µµ');
  expect(await boundedText(new Response('µµ'), 3)).toBeUndefined();
  expect(await boundedText(new Response(null), 0)).toBe('');
});

test("responses in progress count against the budget, and one tenant's do not fill it", async () => {
  const ends: (() => void)[] = [];
  const receive = (share: MemoryShare) => {
    const { signal } = new AbortController();
    share.include(signal);
    const start = (controller: ReadableStreamDefaultController) => {
      controller.enqueue(new Uint8Array(5 << 20));
      ends.push(() => controller.close());
    };
    return boundedText(new Response(new ReadableStream({ start })), 8 << 20, signal);
  };
  const [hostile, other] = [new MemoryShare(), new MemoryShare()];
  const pending = [receive(hostile), receive(hostile)];
  const third = receive(hostile);
  ends.pop()!();
  await expect(third).rejects.toThrow(MemoryExhaustedError);
  expect(isolateMemory.usage.reserved).toBe(10 << 20);
  pending.push(receive(other));
  for (const end of ends) end();
  expect((await Promise.all(pending)).map((text) => text?.length)).toEqual(Array(3).fill(5 << 20));
  expect(isolateMemory.usage.reserved).toBe(0);
});
