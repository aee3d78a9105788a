import { expect, test } from 'vitest';
import { verdictOf } from '../../upstream/gateway/verdict.ts';

const EXPECTED = { passes: ['One', 'Two'], leftOut: { Three: 'it needs a Host' } };

function judge(lines: string[], error?: string) {
  const stdout = lines.map((line) => `    --- ${line.replace(' ', ': TestConformance/')} (0.01s)\n`).join('');
  return verdictOf({ stdout, error }, EXPECTED);
}

test('counts the expected tests without their subtests, and names those that are left out', () => {
  expect(judge(['PASS One', 'PASS One/a', 'PASS Two', 'SKIP Three', 'SKIP Mesh'])).toMatchObject({
    passed: 2,
    failed: 0,
    notes: ['Three is left out: it needs a Host'],
  });
});

test.each([
  ['fails', ['FAIL Two', 'FAIL Two/a'], 'Two'],
  ['is skipped', ['SKIP Two'], 'Two did not run'],
  ['is missing', [], 'Two did not run'],
  ['skips a subtest', ['PASS Two', 'SKIP Two/a'], 'Two/a was skipped'],
  ['is not listed and fails', ['PASS Two', 'FAIL New'], 'New'],
  ['is not listed and passes', ['PASS Two', 'PASS New'], 'New passes, but is not in expected.ts'],
])('fails for a test that %s', (_, lines, failure) => {
  expect(judge(['PASS One', ...lines]).failures).toEqual([failure]);
});

test('fails if the program ends with an error after all tests have passed', () => {
  expect(judge(['PASS One', 'PASS Two'], 'exit code 2').failures).toEqual([
    'the tests did not run to their end: exit code 2',
  ]);
});
