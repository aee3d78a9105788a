import { execFileSync } from 'node:child_process';
import { globSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { CHECKED_ALWAYS, SHARED } from '../../runner/areas.ts';
import { Claims, changedFiles, isWithin, touchedSuites } from '../../runner/changes.ts';
import { CHECKOUT } from '../../runner/execute.ts';
import { tierOfFile } from '../../runner/test-files.ts';
import { allSuites } from '../../runner/tiers.ts';
import { temporaryFolder } from '../../support/temporary.ts';

const suites = allSuites();
const claims = new Claims(suites);
const always = suites.filter(({ covers }) => covers === 'always').map(({ name }) => name);
const areas = new Set([
  ...SHARED,
  ...CHECKED_ALWAYS,
  ...suites.flatMap(({ covers }) => (covers === 'always' ? [] : covers)),
]);

/** Without the suites that run for every change. */
function selectedBy(...files: string[]): string[] {
  const names = touchedSuites(suites, claims, files).suites.map(({ name }) => name);
  expect(names).toEqual(expect.arrayContaining(always));
  return names.filter((name) => !always.includes(name));
}

test('each source folder is claimed', () => {
  // One level below these is as deep as a claim goes. It needs no git, so it also holds for an archive of the source.
  const paths = globSync('{src,durable-objects,migrations,docs}/*', { cwd: CHECKOUT });
  expect(paths.length).toBeGreaterThan(50);
  expect(paths.filter((path) => claims.of(path.replaceAll('\\', '/')) === undefined)).toEqual([]);
});

test('each file that supports tests is claimed', () => {
  const files = globSync('test/**/*.*', { cwd: CHECKOUT }).map((file) => file.replaceAll('\\', '/'));
  const supporting = files.filter((file) => tierOfFile(file) === undefined);
  expect(supporting.length).toBeGreaterThan(1000);
  expect(supporting.filter((file) => claims.of(file) === undefined)).toEqual([]);
});

test('each claim exists, is at most two levels deep, and leaves a new source folder unclaimed', () => {
  expect([...areas].filter((area) => globSync(area, { cwd: CHECKOUT }).length === 0)).toEqual([]);
  expect([...areas].filter((area) => area.split('/').length > 2 || isWithin('src/new/a.ts', area))).toEqual([]);
});

test('a source file selects the suites that cover its folder, at any depth', () => {
  expect(selectedBy('src/console/new/folder/a.tsx')).toEqual(['console', 'console-slow', 'guard-mutations']);
  const storage = selectedBy('durable-objects/raft/a.ts');
  expect(storage).toEqual(expect.arrayContaining(['simulation', 'kill', 'upgrade']));
  expect(storage).not.toContain('console');
});

test.each([
  ['docs/gitops.md', ['e2e']],
  ['docs/previews.md', ['previews', 'action', 'action-install']],
  ['docs/examples/ci-clusters.yaml', ['scenarios', 'action', 'edge-features']],
  ['docs/examples/node/kube-proxy.yaml', ['node', 'systemd', 'node-local']],
])('%s selects the suites that run what it says', (file, names) => {
  expect(selectedBy(file)).toEqual(expect.arrayContaining(names));
});

test('a test file selects only the suites that run it', () => {
  expect(selectedBy('test/edge/isolation.scenario.ts')).toEqual(['edge', 'edge-isolated']);
  expect(selectedBy('test/edge/deleted.slow.ts')).toEqual([]);
});

test('any other file of the tests selects the suites that load files near it', () => {
  expect(selectedBy('test/edge/rig/rig.ts')).toEqual(expect.arrayContaining(['edge', 'egress', 'watches-edge']));
  expect(selectedBy('test/faults/mutations/guards/a.ts')).toContain('guard-mutations');
  expect(selectedBy('test/support/setup/each-file.ts')).toContain('scenarios');
  expect(selectedBy('test/clients/go/a_test.go')).toEqual(expect.arrayContaining(['client-go']));
  expect(selectedBy('test/console/testdata/a.json')).toEqual(expect.arrayContaining(['console', 'console-slow']));
  expect(selectedBy('test/console/testdata/a.json')).not.toContain('simulation');
});

test('a shared file selects every suite, and a README beside the code none', () => {
  expect(touchedSuites(suites, claims, ['src/util/a.ts'])).toEqual({ suites, unclaimed: [] });
  expect(selectedBy('src/keyspace/README.md')).toEqual([]);
});

test.each(['src/new/a.ts', 'src/console-2/a.ts', 'test/new/a.ts', 'new.json'])(
  '%s is reported as unclaimed, and selects every suite',
  (file) => {
    expect(touchedSuites(suites, claims, ['LICENSE', file])).toEqual({ suites, unclaimed: [file] });
  },
);

test('the changes are those of this branch and the uncommitted ones, with both names of a moved file', () => {
  const cwd = temporaryFolder({ '.gitignore': 'ignored', moved: '1', edited: '2', theirs: '3' });
  const identity = ['-c', 'user.name=test', '-c', 'user.email=test@example.test'];
  const git = (...args: string[]): string => execFileSync('git', [...identity, ...args], { cwd, encoding: 'utf8' });
  const commit = (): void => {
    git('add', '--all');
    git('commit', '--quiet', '--no-gpg-sign', '--message=change');
  };
  git('init', '--quiet', '--initial-branch=main');
  commit();
  writeFileSync(join(cwd, 'theirs'), '4');
  commit();
  git('checkout', '--quiet', '-b', 'topic', 'HEAD~');
  renameSync(join(cwd, 'moved'), join(cwd, 'renamed'));
  commit();
  for (const file of ['edited', 'new', 'ignored']) writeFileSync(join(cwd, file), '5');
  expect(changedFiles(cwd, 'HEAD')).toEqual(['edited', 'new']);
  expect(changedFiles(cwd, 'main')).toEqual(['edited', 'moved', 'new', 'renamed']);
  expect(() => changedFiles(cwd, 'typo')).toThrow('--changed cannot compare with typo: ');
});
