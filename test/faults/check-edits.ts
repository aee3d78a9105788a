// Checks that every edit of edits/catalog.ts and every patch below test/ still applies, and that each mutation names a
// test that exists, which for a guard must be in `npm test`. It starts no server and changes no file.
// usage: check-edits.ts [CHECKOUT]
import { globSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { CHECKOUT } from '../runner/execute.ts';
import { finish, result } from '../runner/result.ts';
import { SUFFIX, testFiles, UNIT } from '../runner/test-files.ts';
import { SYMPTOMS, WORKLOAD_MUTATIONS } from '../upstream/workloads/mutations/symptoms.ts';
import { CATALOG } from './edits/catalog.ts';
import { applyEdits } from './edits/edit.ts';
import { type EditName, editedFiles, patchesIn } from './edits/index.ts';
import { missingTests } from './edits/test-names.ts';
import { readGuards, testFileOf } from './mutations/guards.ts';
import { MUTATIONS, RIG_MUTATIONS, readNotices } from './mutations/notices.ts';
import { SCENARIOS } from './simulation/scenario.ts';

const root = realpathSync(process.argv[2] ?? CHECKOUT);
const failures: string[] = [];
let passed = 0;

function verify(ok: boolean, failure: string): void {
  if (ok) passed++;
  else failures.push(failure);
}

function checkApplies(name: string, apply: () => unknown): void {
  try {
    apply();
    passed++;
  } catch (error) {
    failures.push(`${name}: ${(error as Error).message}`);
  }
}

function checkPaired(folder: string, expectations: readonly string[]): void {
  const patches = patchesIn(folder, root);
  for (const name of new Set([...patches, ...expectations])) {
    const lacks = patches.includes(name) ? 'nothing says what notices it' : 'the patch does not exist';
    verify(patches.includes(name) && expectations.includes(name), `${folder}/${name}.patch: ${lacks}`);
  }
}

for (const name of [...Object.keys(CATALOG), ...globSync('test/**/*.patch', { cwd: root }).sort()])
  checkApplies(name, () => editedFiles(name as EditName, root));

checkPaired(WORKLOAD_MUTATIONS, [...SYMPTOMS.keys()]);
const notices = [MUTATIONS, RIG_MUTATIONS].flatMap((folder) => {
  const byName = readNotices(join(root, folder));
  checkPaired(folder, Object.keys(byName));
  return Object.entries(byName).map(([name, notice]) => ({ patch: `${folder}/${name}.patch`, ...notice }));
});

const guards = await readGuards(root);
const missing = missingTests(root, [
  ...notices.flatMap(({ seed, by }) => (seed === undefined ? by : [])),
  ...guards.map(({ test }) => test),
]);
for (const { patch, seed, scenario = 'storage', by } of notices) {
  if (seed === undefined) verify(!missing.includes(by), `${patch}: there is no test ${by}`);
  else verify((SCENARIOS as readonly string[]).includes(scenario), `${patch}: there is no scenario ${scenario}`);
}

const quickFiles = new Set(testFiles(UNIT, SUFFIX.test));
for (const guard of guards) {
  const name = `the guard "${guard.guard}" of ${guard.area}`;
  checkApplies(name, () => applyEdits(root, [guard]));
  verify(!missing.includes(guard.test), `${name}: there is no test ${guard.test}`);
  verify(quickFiles.has(testFileOf(guard)), `${name}: npm test does not run ${testFileOf(guard)}`);
}

finish(result({ passed, failures }));
