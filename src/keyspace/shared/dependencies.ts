import { sleep } from '../../util/delay.ts';

/** What the client takes from its surroundings, so that tests may replace it. */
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
