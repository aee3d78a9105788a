import { expect, test } from 'vitest';
import { faultOf } from '../../runner/regex/analyse.ts';
import { findPatterns } from '../../runner/regex/patterns.ts';

test.each<[string, RegExp]>([
  ['Accept', /^ +| +$/g],
  ['trailing spaces', / +$/],
  ['quantity', /^([+-]?)0*([0-9]*)(?:\.([0-9]*))?([eEinumkKMGTP]*[-+]?[0-9]*)$/],
  ['duration', /^(?:(?:\d+\.?\d*|\.\d+)(?:ns|us|ms|s|m|h))+$/],
  ['duration format', /\d+\s*([A-Za-z\u00b5]+)/g],
  ['float', /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i],
  ['repeated prefix', /ALERT_(.*)$/],
  ['long repeated prefix', /iqn\.\d{4}-\d{2}\.([A-Za-z0-9\-.]+)(:[^,;*&$|\s]+)$/],
  ['lookahead', /\B(?=(\d{3})+$)/g],
  ['all matches of a pattern whose single matches are linear', /a*b|a/g],
])('rejects %s', async (_, pattern) => {
  expect(await faultOf(pattern)).toMatch(/(polynomial|exponential).* time on /);
});

test.each([/^\d+(?:\.\d*)?$/, /\s+/g, / +$/y, /^0(?=[0-7]+$)/])('accepts %s', async (pattern) => {
  expect(await faultOf(pattern)).toBeUndefined();
});

test('rejects what the analyser cannot decide', async () => {
  expect(await faultOf(/^a(?=b+)/, { checker: 'automaton' })).toMatch(/^cannot be analysed/);
});

test('finds literals, and patterns built from constants', () => {
  const code = [
    '// µµµµµµµµµµµµµµµµµµµµµµµµµµµµµµµµµµµµµµµµ',
    "const PART = '\\\\u0085';",
    "export const NAMES = ['a', 'b'] as const;",
    'const LITERAL = /x+/i;',
    // biome-ignore lint/suspicious/noTemplateCurlyInString: source text
    "new RegExp(`^${PART}\\\\.(${NAMES.join('|')})`, 'g');",
    "RegExp(LITERAL, 'y');",
    '(PART: string) => new RegExp(PART);',
    '// regex-dynamic: escaped',
    'new RegExp(escaped());',
  ].join('\n');
  expect(findPatterns(code, 'a.ts')).toEqual([
    { line: 4, pattern: { source: 'x+', flags: 'i' } },
    { line: 5, pattern: { source: '^\\u0085\\.(a|b)', flags: 'g' } },
    { line: 6, pattern: { source: 'x+', flags: 'y' } },
    { line: 7 },
    { line: 9, reason: 'escaped' },
  ]);
});
