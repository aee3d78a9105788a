/** Clients retry a 429 by themselves, but not a 504. */
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { isolateMemory, type Reservation } from '../../../../src/util/memory-budget.ts';
import { struct, version, type Widgets, widgets, widgetsPath } from '../registry/widgets.ts';

const text = 'x'.repeat(200_000);
let app: Widgets;

beforeEach(async () => {
  app = await widgets((object) => object);
  const schema = struct({ text: { type: 'string' } });
  await app.define(version('v1', schema), version('v2', schema));
  expect((await app.create('v1', { text })).status).toBe(201);
  vi.useFakeTimers();
  return () => void vi.useRealTimers();
});

function occupyMemory(): Reservation {
  const other = isolateMemory.charge(0.7 * isolateMemory.limit, 'request');
  onTestFinished(other.release);
  return other;
}

test('a converted list with a short timeout gets 429 before that ends', async () => {
  occupyMemory();
  const listing = app.call('GET', `${widgetsPath('v2')}?timeout=20s`);
  await vi.advanceTimersByTimeAsync(21_000);
  expect((await listing).status).toBe(429);
});

test('a write with a short timeout gets 429 before that ends', async () => {
  occupyMemory();
  const patching = app.patch('v1', { text }, '?timeout=10s');
  await vi.advanceTimersByTimeAsync(11_000);
  const { status, headers } = await patching;
  expect([status, headers.get('retry-after')]).toEqual([429, '1']);
});

test('a write that gets memory in time succeeds', async () => {
  const other = occupyMemory();
  const patching = app.patch('v1', { text }, '?timeout=10s');
  await vi.advanceTimersByTimeAsync(7_000);
  expect(isolateMemory.usage.queued).toBe(1);
  other.release();
  await vi.advanceTimersByTimeAsync(4_000);
  expect((await patching).status).toBe(200);
});

test('a response that has begun is no longer bound by that time', async () => {
  const request = new Request(`https://test${widgetsPath('v1')}?timeout=10s`);
  await (await app.fetch(request)).text();
  const other = occupyMemory();
  const waiting = isolateMemory.reserve(1 << 20, { signal: request.signal });
  await vi.advanceTimersByTimeAsync(9_000);
  other.release();
  const memory = await waiting;
  expect(memory.bytes).toBe(1 << 20);
  memory.release();
});
