import { join } from 'node:path';

/** The recordings that CI replays. */
export const SAMPLE: string = join(import.meta.dirname, 'testdata');

/** The seeds of the full tier. */
export const FULL_SEEDS = '0-8';

/** Parses `7` or `1-10`. */
export function parseSeeds(text: string): number[] {
  const [, first, last = first] = /^(\d{1,9})(?:-(\d{1,9}))?$/.exec(text) ?? [];
  const length = Number(last) - Number(first) + 1;
  if (!(length > 0)) throw new Error(`--seeds takes a number or a range such as 1-10, not "${text}".`);
  return Array.from({ length }, (_, index) => Number(first) + index);
}
