/** Where prepare.ts puts the test program of the release under test. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { BINARIES } from '../../reference/release.ts';

/** The same for every checkout, because Go's build cache is keyed by path. */
export const WORK: string = join(BINARIES, 'integration');
export const MODULE: string = join(WORK, 'module');
export const PROGRAM: string = join(WORK, 'integration.test');
export const INDEX: string = join(WORK, 'tests.json');

/** The names of the test functions, by package. */
export type TestIndex = Record<string, string[]>;

export function builtTests(): TestIndex {
  if (![INDEX, PROGRAM].every(existsSync))
    throw new Error('The test program is missing. Run test/upstream/integration/prepare.ts.');
  return JSON.parse(readFileSync(INDEX, 'utf8')) as TestIndex;
}

/** Tests open files relative to the folder of their source. */
export const folderOf = (packageName: string): string =>
  join(MODULE, 'upstream', packageName.replace(/\/external$/, ''));
