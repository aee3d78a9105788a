/** A scenario has one file for the default release, and one for each other release in which some results differ. */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { DEFAULT_RELEASE } from '../../../../../src/machinery/api/releases.ts';
import type { Result } from './steps.ts';

const fileOf = (name: string, release: string): string => `${import.meta.dirname}/recorded/${name}-${release}.jsonl`;

const read = (file: string): Result[] =>
  readFileSync(file, 'utf8')
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line));

export function readRecording(name: string, release: string): Result[] {
  const own = existsSync(fileOf(name, release)) ? read(fileOf(name, release)) : [];
  return read(fileOf(name, DEFAULT_RELEASE)).map((result) => own.find(([title]) => title === result[0]) ?? result);
}

export function writeRecording(name: string, release: string, results: Result[]): void {
  const base = release === DEFAULT_RELEASE ? [] : readRecording(name, DEFAULT_RELEASE);
  const lines = results
    .filter((result, i) => !isDeepStrictEqual(result, base[i]))
    .map((result) => `${JSON.stringify(result)}\n`);
  if (lines.length === 0) rmSync(fileOf(name, release), { force: true });
  else writeFileSync(fileOf(name, release), lines.join(''));
}
