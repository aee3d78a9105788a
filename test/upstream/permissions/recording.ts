/** The reference's outcomes for one seed: each distinct outcome once, and its index for every request. */
import { hash } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { RELEASE } from '../../reference/release.ts';
import { type Outcome, requestsOf } from './play.ts';
import { SAMPLE } from './seeds.ts';

interface Recording {
  requests: string;
  outcomes: Partial<Outcome>[];
  indexes: number[];
}

const fileOf = (folder: string, seed: number): string => join(folder, `${RELEASE}-seed-${seed}.json`);
const digestOf = (seed: number): string => hash('sha256', JSON.stringify(requestsOf(seed)));

/** Equal outcomes have equal texts. */
export const serialize = ({ status, revealed, changed, reached }: Outcome): string =>
  JSON.stringify({ status, revealed, changed, reached }, (_, value) => (value.length === 0 ? undefined : value));

/** The sample in git leaves out the error messages, which are not compared. */
export function writeRecording(folder: string, seed: number, outcomes: readonly Outcome[]): void {
  const texts = outcomes.map((outcome) => (folder === SAMPLE ? serialize(outcome) : JSON.stringify(outcome)));
  const distinct = [...new Set(texts)];
  const indexes = texts.map((text, at) => `${at % 50 === 0 ? '\n' : ''}${distinct.indexOf(text)}`);
  mkdirSync(folder, { recursive: true });
  writeFileSync(
    fileOf(folder, seed),
    `{"requests":"${digestOf(seed)}",\n"outcomes":[\n${distinct.join(',\n')}],\n"indexes":[${indexes}]}\n`,
  );
}

function readRecording(folder: string, seed: number): Outcome[] {
  const { requests, outcomes, indexes }: Recording = JSON.parse(readFileSync(fileOf(folder, seed), 'utf8'));
  if (requests !== digestOf(seed))
    throw new Error(`The generator has changed since ${fileOf(folder, seed)} was recorded. Run record.ts again.`);
  return indexes.map((index) => ({ status: 0, revealed: [], changed: [], reached: [], ...outcomes[index] }));
}

export const readRecordings = (folder: string, seeds: readonly number[]): [number, Outcome[]][] =>
  seeds.map((seed) => [seed, readRecording(folder, seed)]);
