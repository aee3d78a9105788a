/** Sorts the test files into vitest's projects, by folder. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const ROOT = join(import.meta.dirname, '../..');
const TESTS = '*.{test,scenario,slow}.ts';

const PATTERNS = {
  unit: [`test/unit/**/${TESTS}`],
  'unit-isolated': [`test/unit/**/${TESTS}`],
  e2e: [`test/e2e/${TESTS}`],
  cli: [`test/e2e/cli/${TESTS}`],
  egress: [`test/e2e/egress/${TESTS}`],
  monitoring: [`test/e2e/monitoring/${TESTS}`],
  console: [`test/console/${TESTS}`],
  edge: [`test/edge/${TESTS}`],
  acceptance: ['test/e2e/kubectl.test.ts', `test/edge/acceptance/${TESTS}`],
  node: [`test/node/${TESTS}`],
  containers: [`test/containers/${TESTS}`],
  'node-clients': [`test/clients/nodes/${TESTS}`],
  upgrade: [`test/upgrade/${TESTS}`],
} satisfies Record<string, string[]>;

export type Project = keyof typeof PATTERNS;

/** A file that replaces modules needs Vite's module loader, and a process of its own. */
const REPLACES_MODULES = /\bvi\.(?:mock|doMock|resetModules)\(/;

const cache = new Map<Project, readonly string[]>();

/** The files of all tiers, relative to the checkout. */
export function filesOf(project: Project): readonly string[] {
  const cached = cache.get(project);
  if (cached !== undefined) return cached;
  const files = globSync(PATTERNS[project], { cwd: ROOT })
    .map((file) => file.replaceAll('\\', '/'))
    .sort();
  if (project.startsWith('unit')) {
    const { shared = [], isolated = [] } = Object.groupBy(files, (file) =>
      REPLACES_MODULES.test(readFileSync(join(ROOT, file), 'utf8')) ? 'isolated' : 'shared',
    );
    cache.set('unit', shared).set('unit-isolated', isolated);
  } else cache.set(project, files);
  return cache.get(project)!;
}
