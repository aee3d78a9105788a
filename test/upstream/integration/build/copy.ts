/** Copies upstream's tests into the program's module, as ordinary Go packages that import the shims. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { PACKAGES } from '../packages.ts';
import { MODULE, type TestIndex } from '../program.ts';
import { EDITS, type Edit } from './edits.ts';

const IMPORTS = {
  'k8s.io/kubernetes/test/integration': 'suites/upstream',
  'k8s.io/apiextensions-apiserver/test/integration': 'suites/upstream/apiextensions',
  'k8s.io/kubernetes/cmd/kube-apiserver/app/testing': 'suites/shims/apiserver',
  'k8s.io/apiextensions-apiserver/pkg/cmd/server/testing': 'suites/shims/crdserver',
};

/** Keeps line numbers, so that failures point into upstream's files. */
function rewrite(folder: string, source: string, unmatched: Set<Edit>): string {
  let text = source;
  for (const [from, to] of Object.entries(IMPORTS)) text = text.replaceAll(`"${from}`, `"${to}`);
  let usesShim = false;
  for (const edit of EDITS.filter((one) => one.folder === folder)) {
    const edited = text.replace(edit.pattern, edit.replacement);
    if (edited === text) continue;
    unmatched.delete(edit);
    usesShim ||= edit.replacement.includes('shim.');
    text = edited;
  }
  return usesShim ? text.replace(/^package \w+/m, '$&; import shim "suites/shims/remote"') : text;
}

function write(folder: string, name: string, content: string | Buffer): void {
  mkdirSync(join(MODULE, 'upstream', folder), { recursive: true });
  // The module cache drops the mode of the client tests' exec plugin.
  writeFileSync(join(MODULE, 'upstream', folder, name), content, { mode: name.endsWith('plugin.sh') ? 0o755 : 0o644 });
}

/** Takes the source folders by the prefix of their packages. Throws if an edit or a package is not found. */
export function copyTests(sources: Record<string, string>): TestIndex {
  const tests: TestIndex = {};
  const unmatched = new Set(EDITS);
  for (const [prefix, source] of Object.entries(sources)) {
    for (const file of readdirSync(source, { recursive: true, withFileTypes: true }).filter((one) => one.isFile())) {
      const folder = join(prefix, relative(source, file.parentPath));
      const content = readFileSync(join(file.parentPath, file.name));
      if (!file.name.endsWith('_test.go')) {
        write(folder, file.name, file.name.endsWith('.go') ? rewrite(folder, String(content), unmatched) : content);
        continue;
      }
      // Outside test files, Go allows one package per folder.
      const name = /^package \w+_test\b/m.test(String(content)) ? `${folder}/external` : folder;
      if (!PACKAGES.has(name)) continue;
      const text = rewrite(folder, String(content), unmatched);
      const functions = [...text.matchAll(/^func (Test\w*)\(\w+ \*testing\.T\)/gm)].map((match) => match[1]!);
      tests[name] = [...(tests[name] ?? []), ...functions];
      write(name, file.name.replace(/_test\.go$/, '_tests.go'), text);
    }
  }
  const problems = [
    ...[...unmatched].map(({ folder, pattern }) => `The edit ${pattern} matches nothing in ${folder}.`),
    ...[...PACKAGES.keys()].filter((name) => !tests[name]?.length).map((name) => `The package ${name} has no tests.`),
  ];
  if (problems.length > 0) throw new Error(problems.join('\n'));
  return tests;
}
