import * as fc from 'fast-check';
import { RE2JS } from 're2js';
import { describe, expect, test } from 'vitest';
import {
  Evaluator,
  ExpressionCompiler,
  POLICY_BUDGET,
  type Result,
} from '../../../../src/machinery/cel/expressions.ts';
import { dynValue, schemaValue } from '../../../../src/machinery/cel/json-values.ts';
import { equal } from '../../../../src/machinery/cel/values.ts';
import { compiledByObject } from '../../../../src/util/compiled-cache.ts';
import { isolateMemory } from '../../../../src/util/memory-budget.ts';
import { regexSize } from '../../../../src/util/regex-size.ts';
import { hasMatch, userRegex } from '../../../../src/util/user-regex.ts';
import { allocate, metered, newMeter, WorkExceeded } from '../../../../src/util/work-meter.ts';

const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));
const object = dynValue({
  text: 'a'.repeat(100_000),
  digits: '1'.repeat(10_000),
  map: Object.fromEntries(times(2000, (i) => [`k${i}`, i])),
  list: times(5000, (a) => ({ a })),
});

function evaluate(source: string): Result {
  const expression = new ExpressionCompiler({ params: false, composed: false }).compile(source, [], false);
  return new Evaluator({ object }, new Map(), POLICY_BUDGET).evaluate(expression);
}

function stepsOf(work: () => unknown): number {
  const meter = newMeter();
  metered(meter, work);
  return newMeter().steps - meter.steps;
}

const loop = (body: string): string => `lists.range(20000).all(i, ${body})`;
const doubled = (first: string, step: string): string => `[${first}]${`.map(x, ${step})`.repeat(40)}`;
const shared = doubled('dyn(1)', 'dyn([x, x])');

describe("work that upstream's cost does not see", () => {
  // A small meter keeps the test quick.
  const run = (source: string) => (): Result => metered({ steps: 2_000_000 }, () => evaluate(source));

  test('an ordinary loop fits the meter of these tests', () => {
    expect(run(loop('i >= 0'))()).toEqual({ value: true });
  });

  test.each([
    loop(times(500, () => 'true').join(' && ')),
    loop(`[i${', 1'.repeat(1000)}].size() > 0`),
    loop('1 / 0 == 1 || true'),
    'lists.range(200).all(i, size(lists.range(1000) + [i]) > 0)',
    loop('size(object.text) > 0'),
    loop('size(object.map) > 0'),
    loop('object.map.exists(k, true)'),
    loop('[object.list] == [object.list]'),
    loop('object.text.charAt(1) == "a"'),
    loop('int(object.digits) > 0 || true'),
    loop('!"a".matches("x{500}" + string(i))'),
    loop('quantity("1e4000").add(1).isInteger() || true'),
    loop('timestamp(i).getHours("America/New_York") >= 0'),
    'object.text.replace("a", object.text)',
    'object.text.indexOf(object.text.substring(50000) + "b")',
    'object.text.matches("(a?){500}b")',
    'object.digits.findAll("1*2|1")',
    doubled('[1]', 'x + x'),
    doubled('1', '{x: x}'),
    `${shared}.all(x, x == x)`,
    `${shared}.flatten(50)`,
    `${shared}.indexOf(1)`,
    `"%s".format([${shared}])`,
    `optional.of(1)${'.optMap(x, x)'.repeat(13)}`,
    `[${'-,'.repeat(20_000)}]`,
  ])('is stopped: %#', (source) => {
    expect(run(source)).toThrow(WorkExceeded);
  });

  test('memory has a limit of its own, also where the caller has no meter', () => {
    expect(evaluate('object.text.replace("a", object.text)')).toEqual({
      error: expect.stringContaining('work limit exceeded: more than 24 MiB of memory'),
    });
  });

  test("an iteration's garbage does not count as memory", () => {
    const source = 'lists.range(20).all(i, object.text.split("").size() > 0)';
    expect(evaluate(source)).toEqual({ value: true });
  });

  test.each<[string, (n: number) => unknown]>([
    ['nested membership', (n) => evaluate(`${'(1 in ['.repeat(n / 20)}1${'] ? 1 : 2)'.repeat(n / 20)}`)],
    ['type parameters', (n) => evaluate(times(n, () => '[] == []').join(' && '))],
    [
      'equality of sets',
      (n) => {
        const set = { type: 'array', items: { type: 'integer' }, 'x-kubernetes-list-type': 'set' };
        const items = times(n, (i) => i);
        expect(equal(schemaValue(items, set), schemaValue(items.toReversed(), set))).toBe(true);
      },
    ],
  ])('%s takes linear work', (_name, work) => {
    expect(stepsOf(() => work(1000))).toBeLessThan(12 * stepsOf(() => work(100)));
  });
});

test.each([
  ['"a😀b😀".indexOf("b")', 2n],
  ['"a😀b😀".lastIndexOf("😀", 2)', 1n],
  ['"a😀b".charAt(1) + "a😀b".substring(2)', '😀b'],
  ['"a😀".replace("", "-") + "ab".replace("", "-", 2) + "".replace("", "-")', '-a-😀--a-b-'],
  ['"a,b,".split(",").join("|") + "a😀b".split("", 2).join("|")', 'a|b|a|😀b'],
  ['"\\uffff" < "😀"', true],
  ['"%.1f".format([-123456.0])', '-123,456.0'],
])('%s', (source, value) => {
  expect(evaluate(source)).toEqual({ value });
});

test('a precision that JavaScript cannot format is an error of the expression', () => {
  expect(evaluate('"%.200f".format([1.5])')).toEqual({ error: expect.stringContaining('precision 200 exceeds') });
});

describe('patterns', () => {
  const parts = String.raw`a . | ( ) (?: (?i) * + ? {3} {0,9} {7,} [ ] [^ [:alpha:] \ \Q \E \pL \x{41} ^ $ { }`.split(
    ' ',
  );

  test('the estimate is never below the compiled size', async () => {
    let valid = 0;
    const bounds = (pieces: string[]): void => {
      const pattern = pieces.join('');
      if (typeof userRegex(pattern) === 'string') return;
      valid++;
      expect(regexSize(pattern), pattern).toBeGreaterThanOrEqual(RE2JS.compile(pattern).programSize());
    };
    const pieces = fc.array(fc.constantFrom(...parts), { maxLength: 10 });
    await fc.assert(fc.property(pieces, bounds), { seed: 1, numRuns: 3000 });
    expect(valid).toBeGreaterThan(500);
  });

  test.each(['a{1000}'.repeat(400), `(${'a'.repeat(100)}){1000}`, 'a'.repeat(20_000)])('%# is too large', (pattern) => {
    expect(() => userRegex(pattern)).toThrow(/^the pattern .{0,50} is too large/);
  });

  test('a large pattern keeps its meaning and its errors', () => {
    const regex = userRegex('(?i)^\\pL{2,200}$') as RE2JS;
    expect(['aB', '', 'a b'].map((text) => hasMatch(regex, text))).toEqual([true, false, false]);
    expect(regex.re2().onepass).toBeNull();
    expect(userRegex('(a{200}')).toBe('error parsing regexp: missing closing ): `(a{200}`');
    expect(userRegex('*a{200}')).toContain('missing argument to repetition operator');
  });

  test.each([
    ['one-pass', '^a*$', 5000],
    ['backtracking', 'a*b', 5000],
    ['NFA', 'a*b', 100_000],
  ])('the %s matcher counts its steps and builds no DFA', (_engine, pattern, length) => {
    const regex = userRegex(pattern) as RE2JS;
    expect(stepsOf(() => hasMatch(regex, 'a'.repeat(length)))).toBeGreaterThan(3 * length);
    expect(regex.re2()).toHaveProperty('lazyDFA', null);
  });
});

test('compiled forms count in the memory budget, and the oldest are evicted', () => {
  let compiles = 0;
  const compiled = compiledByObject(() => {
    allocate(1 << 20);
    return ++compiles;
  });
  const keys = times(50, () => ({}));
  for (const key of keys) compiled(key);
  expect(isolateMemory.usage.cached >> 20).toBe(11);
  expect([compiled(keys[49]!), compiled(keys[0]!)]).toEqual([50, 51]);
});
