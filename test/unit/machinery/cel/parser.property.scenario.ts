import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { check } from '../../../../src/machinery/cel/check.ts';
import { CompileError } from '../../../../src/machinery/cel/environment.ts';
import { type Outcome, ProgramError, planProgram } from '../../../../src/machinery/cel/interpreter.ts';
import { kubernetesEnvironment } from '../../../../src/machinery/cel/kubernetes.ts';
import { estimateCost } from '../../../../src/machinery/cel/static-cost.ts';
import { damagedText, nested, valueOrCleanError } from '../../../support/property.ts';

function evaluate(source: string): Outcome {
  const { expr } = check(kubernetesEnvironment, source);
  estimateCost(expr, () => undefined);
  return planProgram(kubernetesEnvironment, expr).evaluate({}, 1_000_000);
}

const LITERALS = String.raw`0 -1 9223372036854775807 2u 1e308 0.0 true null "" "a" "%d" "\u00e9" b"\xff" [] {} r'(' "1h"`;
/** Each `@` stands for an operand. */
const FORMS = [
  ...'+ - * / % == < in && ||'.split(' ').map((operator) => `@ ${operator} @`),
  ...'int uint double string bytes duration timestamp quantity url ip size type'.split(' ').map((name) => `${name}(@)`),
  ...'matches split substring format indexOf join'.split(' ').map((name) => `@.${name}(@)`),
  ...'!@ -@ @?@:@ [@,@] {@:@} @[@] @[?@] @.a @.?a has(@.a) @.map(x,@) @.all(k,v,@) @.sort()'.split(' '),
];
const TOKENS = [
  ...'()[]{}.,?:!-"\'`\\\n',
  '"""',
  '\\U',
  '\\UFFFFFFFF',
  '\\ud800',
  '\\400',
  '0x',
  '1e',
  '//',
  'in',
  'as',
];

function expressions(depth: number): fc.Arbitrary<string> {
  const literal = fc.constantFrom(...LITERALS.split(' '));
  if (depth === 0) return literal;
  const operand = fc.oneof(literal, expressions(depth - 1));
  return fc
    .tuple(fc.constantFrom(...FORMS), operand, operand, operand)
    .map(([form, ...operands]) => form.replaceAll('@', () => `dyn(${operands.pop()})`));
}

test.each([
  ['well-formed expression', expressions(3)],
  ['text', damagedText(expressions(2), TOKENS)],
])('any %s gives an outcome or a compile error', async (_, sources) => {
  await valueOrCleanError(sources, evaluate, (error) => error instanceof CompileError || error instanceof ProgramError);
});

test.each([
  ['(', ')'],
  ['[', ']'],
  ['{1:', '}'],
  ['dyn(', ')'],
  ['false?true:', ''],
])('%s…%s nests 250 deep and no deeper', (open, close) => {
  expect(evaluate(nested(open, 'true', close, 249)).ok).toBe(true);
  expect(() => evaluate(nested(open, 'true', close, 250))).toThrow('recursion limit exceeded: 250');
});

test.each([
  ['1', '+1'],
  ['""', '.trim()'],
  ['dyn({})', '.?a'],
  ['dyn([])', '[?0]'],
])('the chain %s%s… is limited to a height of 1,000', (first, link) => {
  expect(evaluate(first + link.repeat(998)).ok).toBe(true);
  for (const links of [1000, 14_000]) {
    expect(() => evaluate(first + link.repeat(links))).toThrow('recursion limit exceeded: 1000');
  }
});

test('a very long type name is a compile error', () => {
  expect(() => evaluate(`a${'.a'.repeat(40_000)}{}`)).toThrow(CompileError);
});

test('macros cannot expand exponentially', () => {
  expect(evaluate(`optional.of(1)${'.optMap(x,x)'.repeat(5)}`).ok).toBe(true);
  expect(() => evaluate(`optional.of(1)${'.optMap(x,x)'.repeat(40)}`)).toThrow('more than 200000 nodes');
});
