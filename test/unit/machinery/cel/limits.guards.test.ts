/** The limits on the size of expressions and patterns, and on work that upstream's cost does not count. */
import { expect, test } from 'vitest';
import {
  Evaluator,
  ExpressionCompiler,
  POLICY_BUDGET,
  type Result,
} from '../../../../src/machinery/cel/expressions.ts';
import { formatIssues, SyntaxIssue } from '../../../../src/machinery/cel/issues.ts';
import { dynValue } from '../../../../src/machinery/cel/json-values.ts';
import { kubernetesEnvironment } from '../../../../src/machinery/cel/kubernetes.ts';
import { parse } from '../../../../src/machinery/cel/parser.ts';
import { userRegex } from '../../../../src/util/user-regex.ts';
import { metered, WorkExceeded } from '../../../../src/util/work-meter.ts';
import { testApp } from '../../../support/app.ts';

const object = dynValue({ text: 'a'.repeat(10_000) });

function evaluate(source: string): Result {
  const expression = new ExpressionCompiler({ params: false, composed: false }).compile(source, [], false);
  return new Evaluator({ object }, new Map(), POLICY_BUDGET).evaluate(expression);
}

function syntaxErrorOf(source: string): string | undefined {
  try {
    parse(source, kubernetesEnvironment);
    return undefined;
  } catch (error) {
    if (!(error instanceof SyntaxIssue)) throw error;
    return formatIssues(error.issues, source);
  }
}

test.each<[string, (size: number) => string, number, number, string]>([
  ['length', (size) => '1'.padEnd(size), 100_000, 100_001, 'code point size exceeds limit'],
  ['nesting', (size) => `${'('.repeat(size)}1${')'.repeat(size)}`, 240, 260, 'recursion limit exceeded: 250'],
  ['chains', (size) => `a${'.a'.repeat(size)}`, 990, 1010, 'recursion limit exceeded: 1000'],
  ['expanded macros', (size) => `a${'.optMap(x, x)'.repeat(size)}`, 5, 17, 'more than 200000 nodes'],
])('an expression has a limit on %s', (_, sourceOf, allowed, refused, message) => {
  expect(syntaxErrorOf(sourceOf(allowed))).toBeUndefined();
  expect(syntaxErrorOf(sourceOf(refused))).toContain(message);
});

test.each([
  ['its length', `[${'a'.repeat(16_000)}]`, `[${'a'.repeat(16_383)}]`],
  ['its repetitions', 'a{1000}', 'a{1000}'.repeat(51)],
])('a pattern has a limit on %s', (_, allowed, refused) => {
  expect(userRegex(allowed)).toBeTypeOf('object');
  expect(() => userRegex(refused)).toThrow('is too large');
});

test.each([
  ['a loop', `lists.range(10000).all(i, ${Array(100).fill('true').join(' && ')})`],
  ['a match', 'object.text.matches("(a?){100}b")'],
])('the work of %s is counted', (_, source) => {
  const run = (text: string) => (): Result => metered({ steps: 1_000_000 }, () => evaluate(text));
  expect(run('lists.range(10).all(i, !"a".matches("(a?){100}b"))')()).toEqual({ value: true });
  expect(run(source)).toThrow(WorkExceeded);
});

test('an expression has a limit on memory, also where its caller has no meter', () => {
  expect(evaluate('object.text.replace("a", "b") == ""')).toEqual({ value: false });
  expect(evaluate('object.text.replace("a", object.text) == ""')).toEqual({
    error: expect.stringContaining('more than 24 MiB of memory'),
  });
});

test('the policies of a request share one work limit, which ignoring failures does not lift', async () => {
  const { call } = await testApp();
  const group = '/apis/admissionregistration.k8s.io/v1';
  const resourceRules = [{ apiGroups: [''], apiVersions: ['*'], operations: ['CREATE'], resources: ['configmaps'] }];
  // Each evaluation takes less than half of the limit.
  const validations = [{ expression: 'lists.range(400).all(i, size(object.data.a) > 0)' }];
  const spec = { matchConstraints: { resourceRules }, failurePolicy: 'Ignore', validations };
  await call('POST', `${group}/validatingadmissionpolicies`, { metadata: { name: 'p' }, spec });
  for (const name of 'abcde') {
    const binding = { metadata: { name }, spec: { policyName: 'p', validationActions: ['Deny'] } };
    await call('POST', `${group}/validatingadmissionpolicybindings`, binding);
  }
  const create = (name: string, length: number): Promise<unknown> =>
    call('POST', '/api/v1/namespaces/default/configmaps', { metadata: { name }, data: { a: 'a'.repeat(length) } });
  const refused = { status: 403, body: { message: expect.stringContaining('work limit exceeded') } };
  expect(await create('large', 1_000_000)).toMatchObject(refused);
  expect(await create('small', 10)).toMatchObject({ status: 201 });
});
