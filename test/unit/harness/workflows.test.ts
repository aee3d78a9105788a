import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { projectFile } from '../../../src/local/project.ts';
import { ciTier, fullTier, quickTier } from '../../runner/tiers.ts';

interface Job {
  strategy?: { matrix: { group: string[] } };
  with: { group: string };
}

function groupsOf(workflow: string): string[] {
  const jobs: Record<string, Job> = parse(readFileSync(projectFile(`.github/workflows/${workflow}.yml`), 'utf8')).jobs;
  return Object.values(jobs).flatMap((job) => job.strategy?.matrix.group ?? job.with.group);
}

test('the workflows run every group', () => {
  expect(groupsOf('ci')).toEqual(['unit', ...Object.keys(ciTier())]);
  expect(groupsOf('nightly')).toEqual(Object.keys(fullTier()));
});

test('suites have distinct names, and run only alongside a suite of their group', () => {
  const groups = Object.values({ unit: quickTier(), ...ciTier(), ...fullTier() });
  const names = groups.flat().map(({ name }) => name);
  expect(names).toEqual([...new Set(names)]);
  const strays = groups.flatMap((group) =>
    group.filter(({ alongside }) => alongside && !group.some(({ name }) => name === alongside)),
  );
  expect(strays.map(({ name }) => name)).toEqual([]);
});
