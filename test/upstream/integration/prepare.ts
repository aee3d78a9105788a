/** Links Kubernetes' integration tests and the shims into one program. Needs Go and its module proxy. */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, globSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PATCH_VERSIONS } from '../../../src/machinery/api/releases.ts';
import { REFERENCE_MODULE, RELEASE } from '../../reference/release.ts';
import { downloadSource } from '../programs.ts';
import { copyTests } from './build/copy.ts';
import { INDEX, MODULE, PROGRAM, type TestIndex } from './program.ts';

const run = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { cwd: MODULE, encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] });

const testsOf = (module: string): string =>
  join((JSON.parse(run('go', 'mod', 'download', '-json', module)) as { Dir: string }).Dir, 'test/integration');

function testTable(tests: TestIndex): string {
  const packages = Object.entries(tests);
  return [
    'package main',
    'import "testing"',
    ...packages.map(([name], i) => `import p${i} "suites/upstream/${name}"`),
    'var tests = map[string][]testing.InternalTest{',
    ...packages.map(([name, list], i) => `"${name}": {${list.map((test) => `{"${test}", p${i}.${test}}`)}},`),
    '}',
  ].join('\n');
}

mkdirSync(MODULE, { recursive: true });
run(...downloadSource);
// The folders stay, since running tests may have them open.
for (const file of globSync('**/*.go', { cwd: MODULE })) rmSync(join(MODULE, file));
for (const file of ['go.mod', 'go.sum'])
  if (existsSync(join(REFERENCE_MODULE, file))) cpSync(join(REFERENCE_MODULE, file), join(MODULE, file));
cpSync(join(import.meta.dirname, 'shims'), join(MODULE, 'shims'), { recursive: true });

const tests = copyTests({
  '.': testsOf('k8s.io/kubernetes'),
  apiextensions: testsOf('k8s.io/apiextensions-apiserver'),
});
for (const file of globSync('*.go', { cwd: join(MODULE, 'shims/framework') }))
  renameSync(join(MODULE, 'shims/framework', file), join(MODULE, 'upstream/framework', file));
writeFileSync(join(MODULE, 'shims/program/tests.go'), testTable(tests));

console.log('building the integration tests');
run(
  'go',
  'build',
  '-mod=mod',
  // Dependencies keep Go's defaults, so that they share its cache with the reference programs.
  '-gcflags=suites/...=-N -l -dwarf=false',
  `-ldflags=-s -w -X testing.testBinary=1 -X k8s.io/component-base/version.gitVersion=v${PATCH_VERSIONS[RELEASE]}`,
  `-o=${PROGRAM}`,
  './shims/program',
);
writeFileSync(INDEX, JSON.stringify(tests));
