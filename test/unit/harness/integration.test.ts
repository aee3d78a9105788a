/** The runner of Kubernetes' integration tests counts no test as passed that did not judge a server. */
import { expect, test } from 'vitest';
import { type Selected, selectTests } from '../../upstream/integration/selection.ts';
import { judge, type Observation, skipPattern } from '../../upstream/integration/verdict.ts';

const name = { packageName: 'pods', name: 'TestPods', cases: [] };
const excluding = (...exclusions: Partial<Selected['exclusions'][number]>[]): Selected => ({
  ...name,
  settings: {},
  exclusions: exclusions.map((exclusion) => ({ ...name, entry: 'entry', ...exclusion })),
});

const printed = (second: string, more = ''): string => `=== RUN   TestPods
=== RUN   TestPods/a
=== RUN   TestPods/b
    remote.go:1: the gate is refused
${more}--- PASS: TestPods (1s)
    --- PASS: TestPods/a (1s)
    --- ${second}: TestPods/b (0s)
`;

const failureOf = (selected: Selected, seen: Partial<Observation>): string | undefined =>
  judge(selected, { output: printed('PASS'), error: undefined, servers: 1, reference: false, ...seen }).failure;

test('a test passes only if it exits with 0, runs a case and starts a server', () => {
  expect(failureOf(excluding(), {})).toBeUndefined();
  expect(failureOf(excluding(), { error: 'exit code 2' })).toBe('exit code 2');
  expect(failureOf(excluding(), { output: printed('FAIL') })).toBe('1 failed, first TestPods/b');
  expect(failureOf(excluding(), { output: 'PASS\n' })).toBe('no case ran');
  expect(failureOf(excluding(), { servers: 0 })).toBe('started no server');
});

test('a skipped case fails its test unless its message is excluded', () => {
  const output = printed('SKIP');
  const failure = '1 skipped, first TestPods/b: remote.go:1: the gate is refused';
  expect(failureOf(excluding(), { output })).toBe(failure);
  expect(failureOf(excluding({ skip: /etcd/ }), { output })).toBe(failure);
  expect(failureOf(excluding({ skip: /refused/ }), { output })).toBeUndefined();
});

test('an exclusion that matches no case fails its test', () => {
  const selected = excluding({ cases: ['x', 'c'] });
  expect(skipPattern(selected)).toBe('^TestPods$/x/(?P<excluded0>c)');
  expect(failureOf(selected, { output: printed('PASS', '=== EXCLUDED (?P<excluded0>c) c\n') })).toBeUndefined();
  for (const unused of [selected, excluding({ skip: /refused/ })])
    expect(failureOf(unused, {})).toBe('the exclusion "entry" matches no case');
});

test('an exclusion that names no test is an error', () => {
  expect(() => selectTests({ pods: ['TestPods'] }, [])).toThrow(/names no test of Kubernetes/);
});
