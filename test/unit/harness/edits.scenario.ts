import { rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { applyEdits, type Edit, editsOfPatch } from '../../faults/edits/edit.ts';
import { copiedCheckout } from '../../faults/edits/index.ts';
import { tryAlone, tryTogether } from '../../faults/mutations/trials.ts';
import { CHECKOUT, execute } from '../../runner/execute.ts';
import { parseClosingLines } from '../../runner/result.ts';
import { node } from '../../runner/suite.ts';
import { temporaryFolder } from '../../support/temporary.ts';

const SOURCE = 'one\ntwo\none\nthree\n';
const patchOf = (...hunks: string[]): string =>
  `--- a/src/a.ts\n+++ b/src/a.ts\n${hunks.map((hunk) => `@@ -1,1 +1,1 @@\n${hunk}\n`).join('')}`;
const edited = (edits: Edit[]): string | undefined =>
  applyEdits(temporaryFolder({ 'src/a.ts': SOURCE }), edits).get('src/a.ts');

test.each([
  ['two', '$&!', 'one\n$&!\none\nthree\n'],
  [/^t(w)o$/m, '$1', 'one\nw\none\nthree\n'],
])('an edit replaces %s', (find, replace, expected) => {
  expect(edited([{ file: 'src/a.ts', find, replace }])).toBe(expected);
});

test.each([
  ['four', 'has 0 matches'],
  [/four/, 'has 0 matches'],
  ['one', 'has 2 matches'],
  [/one/, 'has 2 matches'],
  ['two', 'is not changed'],
])('an edit of %s throws: %s', (find, message) => {
  expect(() => edited([{ file: 'src/a.ts', find, replace: 'two' }])).toThrow(message);
});

test('a patch applies each of its hunks, and has at least one', () => {
  expect(edited(editsOfPatch(patchOf('-one\n+1\n two', ' three\n+four')))).toBe('1\ntwo\none\nthree\nfour\n');
  expect(() => edited(editsOfPatch('not a patch'))).toThrow('no edit');
});

test('the check fails for each stale edit, patch and name of a test', async () => {
  const good = patchOf('-two\n+2');
  const notices = {
    plain: { by: 'test/a.test.ts > suite > plain' },
    computed: { by: 'test/a.test.ts > case 1' },
    stale: { seed: 1, by: 'a seed' },
    ambiguous: { seed: 1, by: 'a seed' },
    renamed: { by: 'test/a.test.ts > case 2' },
    moved: { by: 'test/b.test.ts > case 1' },
    scenario: { seed: 1, scenario: 'other', by: 'a seed' },
    deleted: { seed: 1, by: 'a seed' },
  };
  const patches = {
    ...Object.fromEntries(['plain', 'computed', 'renamed', 'moved', 'scenario', 'new'].map((name) => [name, good])),
    stale: patchOf('-four\n+4'),
    ambiguous: patchOf('-one\n+1'),
  };
  const root = temporaryFolder({
    'src/a.ts': SOURCE,
    'src/keyspace/shared/bounded-get.ts': 'const renamedSlots = [];\n',
    'vitest.config.js': "export default { test: { projects: [{ test: { name: 'any' } }] } };",
    'test/a.test.ts': `import { describe, test } from 'vitest';
      describe('suite', () => { test('plain', () => {}); });
      test.each([1])('case %i', () => {});`,
    'test/faults/mutations/seeds.json': JSON.stringify(notices),
    'test/faults/mutations/rig/seeds.json': '{}',
    'test/faults/mutations/guards/area.ts': `export const guards = [
      { guard: 'slow', file: 'src/a.ts', find: 'two', replace: '', test: 'test/a.test.ts > suite > plain' },
      { guard: 'stale', file: 'src/a.ts', find: 'four', replace: '', test: 'test/a.test.ts > gone' },
    ];`,
    'test/upstream/workloads/mutations/unknown.patch': good,
    'test/elsewhere/stale.patch': patches.stale,
    ...Object.fromEntries(Object.entries(patches).map(([name, text]) => [`test/faults/mutations/${name}.patch`, text])),
  });
  symlinkSync(join(CHECKOUT, 'node_modules'), join(root, 'node_modules'));
  const { stdout, error } = await execute(node('test/faults/check-edits.ts', root), { print: () => {} });
  expect(error).toBe('exit code 1');
  const { failures } = parseClosingLines(stdout);
  expect(failures.filter((line) => line.startsWith('the guard '))).toEqual([
    'the guard "slow" of area: npm test does not run test/a.test.ts',
    'the guard "stale" of area: src/a.ts has 0 matches, not 1, of: four',
    'the guard "stale" of area: there is no test test/a.test.ts > gone',
    'the guard "stale" of area: npm test does not run test/a.test.ts',
  ]);
  expect(failures.filter((line) => line.startsWith('test/faults/')).map((line) => line.trim())).toEqual(
    [
      'ambiguous.patch: src/a.ts has 2 matches, not 1, of: one',
      'stale.patch: src/a.ts has 0 matches, not 1, of: four',
      'new.patch: nothing says what notices it',
      'deleted.patch: the patch does not exist',
      'renamed.patch: there is no test test/a.test.ts > case 2',
      'moved.patch: there is no test test/b.test.ts > case 1',
      'scenario.patch: there is no scenario other',
    ].map((line) => `test/faults/mutations/${line}`),
  );
  expect(stdout).toContain('failed: resettable-slots: src/keyspace/shared/bounded-get.ts has 0 matches');
  expect(stdout).toContain('failed: test/elsewhere/stale.patch: src/a.ts has 0 matches');
  expect(stdout).toContain('failed: test/upstream/workloads/mutations/unknown.patch: nothing says what notices it');
});

test('a mutation is proven only if its own test fails with it and passes without it', async () => {
  const copy = copiedCheckout(['test', 'vitest.config.ts']);
  onTestFinished(() => rmSync(copy, { recursive: true }));
  writeFileSync(
    join(copy, 'src/a.ts'),
    `const LIMIT = 3;
    export function allows(n: number) { const isSmall = () => n < LIMIT; return n > 0 && isSmall(); }`,
  );
  writeFileSync(
    join(copy, 'test/unit/a.test.ts'),
    `import { expect, test } from 'vitest';
    import { allows } from '../../src/a.ts';
    test('small', () => expect(allows(0)).toBe(false));
    test('large', () => expect(allows(3)).toBe(false));
    test('broken', () => expect(allows(1)).toBe(false));`,
  );
  const guard = (find: string, replace: string, title: string) => ({
    guard: title,
    file: 'src/a.ts',
    find,
    replace,
    test: `test/unit/a.test.ts > ${title}`,
  });
  const caught = [guard('n > 0 && ', '', 'small'), guard('n < LIMIT', 'true', 'large')];
  const [survives, alwaysFails] = [guard('n > 0 && ', '', 'large'), guard('n > 0 && ', '', 'broken')];
  const [constant, unloadable] = [guard('= 3', '= 4', 'large'), guard('n > 0', 'n > >', 'small')];
  expect(await tryTogether(copy, [survives, ...caught, alwaysFails, constant, unloadable])).toEqual(caught);
  expect(await tryAlone(copy, constant)).toEqual([]);
  expect(await tryAlone(copy, survives)).toEqual(['test/unit/a.test.ts > large: passed without the guard']);
  expect((await tryAlone(copy, alwaysFails))[0]).toContain('failed with the guard');
  expect((await tryAlone(copy, unloadable))[0]).toContain('did not run without the guard');
});
