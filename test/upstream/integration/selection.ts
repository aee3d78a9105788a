/** Chooses the tests of a run, and checks the lists against the tests that exist. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { RELEASE } from '../../reference/release.ts';
import { CHECKOUT } from '../../runner/execute.ts';
import { EXCLUSIONS, type ExclusionGroup } from './exclusions.ts';
import { PACKAGES, type Settings } from './packages.ts';
import type { TestIndex } from './program.ts';
import { TEST_SETTINGS } from './test-settings.ts';

interface TestName {
  packageName: string;
  name: string;
  /** A pattern for each level of subtests. */
  cases: string[];
}

interface Exclusion extends TestName, Pick<ExclusionGroup, 'skip' | 'manual'> {
  entry: string;
}

export interface Selected extends TestName {
  settings: Settings;
  /** Those of its cases. */
  exclusions: Exclusion[];
}

/** Reads `PACKAGE TEST[/CASE…] [RELEASE]`. An entry for another release gives nothing. */
function parseEntry(entry: string, index: TestIndex): TestName[] {
  const [packageName = '', path = '', release = RELEASE] = entry.split(' ');
  if (release !== RELEASE) return [];
  const [name = '', ...cases] = path.split('/');
  if (!index[packageName]?.includes(name)) throw new Error(`"${entry}" names no test of Kubernetes ${RELEASE}.`);
  return [{ packageName, name, cases }];
}

function exclusionsOf(index: TestIndex): Exclusion[] {
  return EXCLUSIONS.flatMap(({ tests, skip, manual }) => {
    if (manual && !readFileSync(join(CHECKOUT, manual.page), 'utf8').includes(manual.says))
      throw new Error(`${manual.page} no longer says "${manual.says}", which an exclusion cites.`);
    return tests.flatMap((entry) => parseEntry(entry, index).map((test) => ({ ...test, entry, skip, manual })));
  });
}

const isSame = (a: TestName, b: TestName): boolean => a.packageName === b.packageName && a.name === b.name;
const isWhole = ({ cases, skip }: Exclusion): boolean => cases.length === 0 && skip === undefined;

/** The tests that the arguments `PACKAGE[,PACKAGE…][:TEST[/CASE…]]` name, excluded or not. None means all. */
function named(index: TestIndex, args: readonly string[]): Selected[] {
  const special = TEST_SETTINGS.flatMap(({ tests, ...settings }) =>
    tests.flatMap((entry) => parseEntry(entry, index).map((test) => ({ ...test, settings }))),
  );
  const tests = (args.length > 0 ? args : [Object.keys(index).join()]).flatMap((arg) => {
    const [packageNames = '', ...path] = arg.split(':');
    const [pattern, ...cases] = path.join(':').split('/');
    const matcher = new RegExp(`^(?:${pattern || '.*'})$`);
    const found = packageNames.split(',').flatMap((packageName) => {
      const names = index[packageName];
      if (!names) throw new Error(`Unknown package ${packageName}. Choose from: ${Object.keys(index).join(', ')}.`);
      return names.filter((name) => matcher.test(name)).map((name) => ({ packageName, name, cases }));
    });
    if (found.length === 0) throw new Error(`${arg} names no test.`);
    return found.map((test) => {
      const own = special.filter((other) => isSame(other, test)).map(({ settings }) => settings);
      return { ...test, settings: Object.assign({}, PACKAGES.get(test.packageName), ...own), exclusions: [] };
    });
  });
  return [...new Map(tests.map((test) => [[test.packageName, test.name, ...test.cases].join(' '), test])).values()];
}

export function selectTests(index: TestIndex, args: readonly string[]): Selected[] {
  const all = exclusionsOf(index);
  return named(index, args)
    .map((test) => ({ ...test, exclusions: all.filter((exclusion) => isSame(exclusion, test)) }))
    .filter(({ exclusions }) => !exclusions.some(isWhole));
}

/** The excluded tests and cases. The control is expected to pass those that cite the manual, so it gets the others. */
export function selectExcluded(index: TestIndex, args: readonly string[], reference: boolean): Selected[] {
  const all = exclusionsOf(index).filter(({ manual }) => !(reference && manual));
  return named(index, args).flatMap((test) =>
    all.filter((exclusion) => isSame(exclusion, test)).map(({ cases }) => ({ ...test, cases })),
  );
}
