/** Which tests exist, without running any. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { CHECKOUT } from '../../runner/execute.ts';

interface Listed {
  /** `FILE > SUITE > TEST` */
  name: string;
  file: string;
  projectName: string;
}

const fileOf = (name: string): string => name.split(' > ')[0]!;

function list(root: string, args: readonly string[]): Listed[] {
  const folder = mkdtempSync(join(tmpdir(), 'gunwale-list-'));
  const [vitest, output] = [join(CHECKOUT, 'node_modules/vitest/vitest.mjs'), join(folder, 'tests.json')];
  try {
    const command = [vitest, 'list', `--json=${output}`, '--passWithNoTests', ...args];
    execFileSync(process.execPath, command, { cwd: root, stdio: 'pipe' });
    return (JSON.parse(readFileSync(output, 'utf8')) as Listed[]).map(({ name, file, projectName }) => ({
      name: `${relative(root, file)} > ${name}`,
      file: relative(root, file),
      projectName,
    }));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Those of the names, each `FILE > SUITE > TEST`, that vitest does not know. */
export function missingTests(root: string, names: readonly string[]): string[] {
  if (names.length === 0) return [];
  const missingFrom = (listed: Listed[]): string[] => names.filter((name) => !listed.some((one) => one.name === name));
  const parsed = list(root, ['--project=*', '--staticParse', ...new Set(names.map(fileOf))]);
  // Computed names take loading the file, which is much slower than parsing it.
  const unsettled = new Set(missingFrom(parsed).map(fileOf));
  const toLoad = parsed.filter(({ file }) => unsettled.has(file));
  const loaded = [...Map.groupBy(toLoad, ({ projectName }) => projectName)].flatMap(([project, tests]) =>
    list(root, [`--project=${project}`, '--no-staticParse', '--no-isolate', ...new Set(tests.map(({ file }) => file))]),
  );
  return missingFrom([...parsed, ...loaded]);
}
