import { backoff } from '../../util/delay.ts';

const FIRST_MS = 1_000;
const MAX_MS = 15_000;

/** Exponential, with jitter over the whole interval, so that a deploy does not make all agents return at once. */
export const backoffMs = (failures: number, random: () => number = Math.random): number =>
  Math.ceil(random() * backoff(FIRST_MS, failures, MAX_MS));
