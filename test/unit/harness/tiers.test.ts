import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { CHECKOUT } from '../../runner/execute.ts';
import { filesOf } from '../../runner/projects.ts';
import { vitest } from '../../runner/suite.ts';
import {
  filesRunBy,
  selectionOf,
  type Tier,
  testFiles,
  tierOfFile,
  withoutOldSuffixes,
} from '../../runner/test-files.ts';
import { allSuites, currentName } from '../../runner/tiers.ts';

const suites = allSuites();
const files = globSync('test/**/*.{ts,tsx}', { cwd: CHECKOUT }).map((file) => file.replaceAll('\\', '/'));

test('the first tier that runs a test file is the one that its name says', () => {
  const first = new Map<string, Tier>();
  for (const { command, tier } of suites.toReversed()) for (const file of filesRunBy(command)) first.set(file, tier);
  expect(new Set(first.values())).toEqual(new Set(['test', 'ci', 'full']));
  const misplaced = files.filter((file) => first.get(file) !== tierOfFile(file));
  expect(misplaced.map((file) => `${file} runs in: ${first.get(file) ?? 'no suite'}`)).toEqual([]);
});

test('a file that declares tests has the suffix of a tier', () => {
  const declaresTests = (file: string): boolean =>
    /^(?:test|it|describe)[.(]/m.test(readFileSync(join(CHECKOUT, file), 'utf8'));
  expect(declaresTests('test/unit/harness/tiers.test.ts')).toBe(true);
  expect(files.filter((file) => tierOfFile(file) === undefined && declaresTests(file))).toEqual([]);
});

test('each file that a suite names exists', () => {
  const stale = suites.flatMap(({ name, command }) => {
    const { projects = [], filters = [] } = selectionOf(command) ?? {};
    const candidates = projects.flatMap(filesOf);
    return filters.filter((one) => !candidates.some((file) => file.includes(one))).map((one) => `${name}: ${one}`);
  });
  expect(stale).toEqual([]);
});

test('a selection that leaves no file is an error, because vitest would run them all', () => {
  const taken = { command: vitest('e2e', 'kubectl') };
  expect(testFiles('e2e', '/kubectl.')).toEqual(['test/e2e/kubectl.test.ts']);
  expect(() => testFiles('e2e', '/kubectl.', [taken])).toThrow('no file left whose path contains /kubectl.');
});

test('each suite has a description of its own, in one line', () => {
  const descriptions = suites.map(({ description }) => description);
  expect(descriptions.filter((text, index) => descriptions.indexOf(text) !== index)).toEqual([]);
  expect(descriptions.filter((text) => !/^.{10,120}$/.test(text))).toEqual([]);
});

test.each([
  ['e2e', 'test/e2e/watches.e2e.ts', 'test/e2e/watches.slow.ts'],
  ['e2e', 'kubectl.e2e', 'test/e2e/kubectl.test.ts'],
  ['edge', 'quota.edge.ts', 'test/edge/quota.feature.slow.ts'],
  ['edge', 'deploy-guards', 'test/edge/deploy-guards.scenario.ts'],
  ['console', 'overview.browser.ts', 'test/console/overview.scenario.ts'],
] as const)('the %s argument %s of 0.4.0 selects %s', (project, argument, file) => {
  expect(filesRunBy(vitest(project, ...withoutOldSuffixes([argument])))).toEqual([file]);
});

test.each(['kill', 'kill-long', 'operations-upgrade-all'])('the name %s of 0.4.0 selects a suite', (old) => {
  expect(suites.map(({ name }) => name)).toContain(currentName(old));
});
