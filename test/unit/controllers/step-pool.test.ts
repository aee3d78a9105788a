import { expect, test } from 'vitest';
import { STALL_MS, StepPool } from '../../../src/controllers/runtime/step-pool.ts';

function stepsAfterPasses(readMs: number): number {
  let now = 0;
  const pool = new StepPool({ now: () => now, mayStart: () => true, ended: () => undefined });
  const job = { queue: 'q', alone: false, run: () => new Promise<void>(() => undefined), blocked: () => undefined };
  for (let pass = 0; pass < 4; pass++, now += STALL_MS) {
    pool.noteRead(readMs);
    pool.start(Array(100).fill(job));
    pool.close();
  }
  return pool.size;
}

test('waiting steps make room for more, unless storage is slow too', () => {
  expect([stepsAfterPasses(100), stepsAfterPasses(500)]).toEqual([48, 32]);
});
