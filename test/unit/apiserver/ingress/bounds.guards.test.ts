/** The bounds on what the rate limiter remembers, and on the work of patterns. */
import { expect, test } from 'vitest';
import { capturesOf, exampleOf, meterPatterns } from '../../../../src/apiserver/ingress/patterns.ts';
import { RateLimit } from '../../../../src/apiserver/ingress/rate-limit.ts';
import { metered, spend } from '../../../../src/util/work-meter.ts';

/** Whether an Ingress that has used up its share of the reserve is still refused after so many others were refused. */
function isRememberedAfter(others: number): boolean {
  // The cluster's bucket has 22 requests, of which 4 are the reserve. An Ingress may take 2 of those, and 1 more each second.
  const limit = new RateLimit(10);
  for (let count = 0; count < 30; count++) limit.take('busy', 0);
  for (let index = 0; index < others; index++) limit.take(`other-${index}`, 0);
  return !limit.take('busy', 100);
}

test('the rate limiter tracks 1,000 Ingresses at most', () => {
  expect([isRememberedAfter(998), isRememberedAfter(1_000)]).toEqual([true, false]);
});

test("no number of Ingresses gets more than the cluster's burst and reserve", () => {
  const limit = new RateLimit(10);
  const taken = Array.from({ length: 2_500 }, (_, index) => limit.take(`${index}`, 0));
  expect(taken.filter(Boolean)).toHaveLength(22);
});

test('patterns get ten million steps', () => {
  const outcomeOf = (steps: number): string | undefined =>
    meterPatterns<string | undefined>(
      () => void spend(steps),
      () => 'exceeded',
    );
  expect([outcomeOf(9_999_999), outcomeOf(10_000_001)]).toEqual([undefined, 'exceeded']);
});

test('a literal path counts as work too', () => {
  const match = (length: number) => () => metered({ steps: 1_000 }, () => capturesOf('/'.repeat(length), '/'));
  expect(match(900)).not.toThrow();
  expect(match(1_100)).toThrow('steps');
});

test('a match has nine captures at most, and an example comes from 256 characters', () => {
  expect(meterPatterns(() => capturesOf(`/${'(a)'.repeat(12)}`, `/${'a'.repeat(12)}`), Array)).toHaveLength(9);
  expect(exampleOf(`/${'a'.repeat(1_000)}`)).toHaveLength(256);
});

test('a pattern matches only at the start of a path, in every alternative and in any case', () => {
  const matches = (pattern: string, path: string): boolean =>
    meterPatterns(() => capturesOf(pattern, path), Array) !== undefined;
  expect(['/b/c', '/B', '/private/b'].map((path) => matches('/a|/b', path))).toEqual([true, true, false]);
  expect(['/ADMIN/a', '/other'].map((path) => matches('/admin', path))).toEqual([true, false]);
});
