import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { PatientTimer } from '../../../../durable-objects/replica/object/patient-timer.ts';

const START = 1_000_000;
/** Time that has passed but that the clock shows only after the next I/O, as on Cloudflare. */
let hidden: number;
let leads: boolean;
let stalled: number;
let fired: number[];
let timer: PatientTimer;

beforeEach(() => {
  vi.useFakeTimers({ now: START });
  hidden = 0;
  leads = false;
  fired = [];
  timer = new PatientTimer(
    (ms) => {
      stalled = ms;
      fired.push(Date.now() - START);
    },
    () => leads,
    async () => {
      vi.setSystemTime(Date.now() + hidden);
      hidden = 0;
    },
  );
});

afterEach(() => {
  vi.useRealTimers();
});

function standStill(ms: number): void {
  hidden += ms;
}

it('fires at the earliest time that it was set to, once', async () => {
  for (const at of [300, 100, 200]) timer.set(START + at);
  expect(timer.isArmed).toBe(true);
  await vi.advanceTimersByTimeAsync(1000);
  expect(fired).toEqual([100]);
  expect(timer.isArmed).toBe(false);
});

it('does not fire when it was stopped', async () => {
  timer.set(START + 100);
  timer.set(undefined);
  await vi.advanceTimersByTimeAsync(1000);
  expect(fired).toEqual([]);
});

it('lets a follower listen first when the process stood still', async () => {
  timer.set(START + 100);
  standStill(5000);
  await vi.advanceTimersByTimeAsync(100);
  expect(fired).toEqual([]);
  // What it hears does not shorten that.
  timer.set(START + 100);
  await vi.advanceTimersByTimeAsync(200);
  expect(fired).toEqual([]);
  await vi.advanceTimersByTimeAsync(50);
  expect(fired).toEqual([5350]);
});

it('fires all the same where the process stands still again and again', async () => {
  timer.set(START + 100);
  for (let i = 0; i < 10 && fired.length === 0; i++) {
    standStill(1000);
    await vi.advanceTimersByTimeAsync(250);
  }
  expect(fired).toHaveLength(1);
});

it('lets a leader go on at once', async () => {
  leads = true;
  timer.set(START + 100);
  standStill(5000);
  await vi.advanceTimersByTimeAsync(101);
  expect(stalled).toBe(5000);
  expect(fired).toHaveLength(1);
});
