import { sleep } from '../../util/delay.ts';

/** The clock and randomness, which tests replace. */
export interface Dependencies {
  now(): number;
  random(): number;
  sleep(ms: number): Promise<void>;
}

export const RUNTIME: Dependencies = {
  now: () => Date.now(),
  random: () => Math.random(),
  sleep,
};
