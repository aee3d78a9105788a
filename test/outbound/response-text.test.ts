import { expect, test } from 'vitest';
import { boundedText, textStart } from '../../src/outbound/response-text.ts';
import { endlessResponse } from '../support/endless.ts';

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
