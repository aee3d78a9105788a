import { expect, test } from 'vitest';
import { check } from '../../../../src/machinery/cel/check.ts';
import { CostExceeded } from '../../../../src/machinery/cel/evaluation.ts';
import type { Overload } from '../../../../src/machinery/cel/functions.ts';
import { type Outcome, planProgram } from '../../../../src/machinery/cel/interpreter.ts';
import { kubernetesEnvironment } from '../../../../src/machinery/cel/kubernetes.ts';
import { parseDuration } from '../../../../src/machinery/cel/library/time.ts';

/** Evaluates with a function replaced by one that only counts its calls. */
function withCounted(name: string, source: string): { outcome: Outcome; calls: number } {
  let calls = 0;
  const counted = (overload: Overload): Overload => ({ ...overload, call: () => BigInt(++calls) });
  const functions = new Map(kubernetesEnvironment.functions);
  functions.set(name, functions.get(name)!.map(counted));
  const env = { ...kubernetesEnvironment, functions };
  const outcome = planProgram(env, check(env, source).expr).evaluate({}, 1_000_000);
  return { outcome, calls };
}

test.each([
  ['sets.contains', 'sets.contains(lists.range(400000), lists.range(400000))'],
  ['lists.range', 'lists.range(9000000)'],
  ['distinct', 'lists.range(100000).distinct()'],
  ['reverse', 'lists.range(600000).reverse()'],
  ['slice', 'lists.range(600000).slice(0, 600000)'],
  ['join', `lists.range(10000).map(i, '').join('${'x'.repeat(1000)}')`],
])('%s is not called when its cost exceeds the limit', (name, source) => {
  const { outcome, calls } = withCounted(name, source);
  expect(outcome).toMatchObject({ ok: false, fault: expect.any(CostExceeded) });
  expect(calls).toBe(0);
});

test('a negative depth refunds no cost', () => {
  expect(withCounted('flatten', '[1].flatten(-1000000)').outcome.cost).toBe(0);
});

test.each([
  ['1h30m', 5_400_000_000_000n],
  ['-1.5s', -1_500_000_000n],
  ['+.5ms1.us', 501_000n],
  ['-0', 0n],
  [`${'0'.repeat(100_000)}1.${'9'.repeat(100_000)}s`, 1_999_999_999n],
  ['11s'.repeat(60), 660_000_000_000n],
  [`${'11s'.repeat(60)}x`, undefined],
  [`${'1'.repeat(1_000_000)}s`, undefined],
  ['1'.repeat(1_000_000), undefined],
  ['9223372036854775808ns', undefined],
  ['', undefined],
  ['-', undefined],
  ['.s', undefined],
  ['1s1', undefined],
])('parses duration %#', (text, nanos) => {
  expect(parseDuration(text)).toBe(nanos);
});
