import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { projectFile } from '../../../src/local/project.ts';
import { programsOf } from '../../runner/run-suites.ts';
import { ciTier, fullTier, quickTier } from '../../runner/tiers.ts';

interface Job {
  strategy?: { matrix: { group: string[] } };
  with?: { group: string };
}

function groupsOf(workflow: string): string[] {
  const jobs: Record<string, Job> = parse(readFileSync(projectFile(`.github/workflows/${workflow}.yml`), 'utf8')).jobs;
  return Object.values(jobs).flatMap((job) => job.strategy?.matrix.group ?? job.with?.group ?? []);
}

test('the workflows run every group', () => {
  expect(groupsOf('ci')).toEqual(['unit', ...Object.keys(ciTier())]);
  expect(groupsOf('nightly')).toEqual(Object.keys(fullTier()));
});

const groups = Object.entries({ unit: quickTier(), ...ciTier(), ...fullTier() });

test('suites have distinct names', () => {
  const names = groups.flatMap(([, suites]) => suites.map(({ name }) => name));
  expect(names).toEqual([...new Set(names)]);
});

test("the workflow's machine has every program that a suite declares", () => {
  const read = (path: string) => readFileSync(projectFile(path), 'utf8');
  const workflow = read('.github/workflows/group.yml');
  expect(workflow).toContain('image: node:20-bookworm');
  const inImage = 'apt-get dpkg file ldd nsenter openssl python3 setpriv taskset unshare'.split(' ');
  const fromActions = [...workflow.matchAll(/uses: \S+\/setup-(\w+)@/g)].map((match) => match[1]);
  const installed = [...read('.ci/run').matchAll(/command -v ([\w.-]+)/g)].map((match) => match[1]);
  const alternatives = ['helm', 'chromium-browser', 'google-chrome'];
  const present = [...inImage, ...fromActions, ...installed, ...alternatives];
  const declared = new Set(groups.flatMap(([, suites]) => suites.flatMap(programsOf)));
  expect(declared).toContain('go');
  expect([...declared].filter((name) => !present.includes(name))).toEqual([]);
});
