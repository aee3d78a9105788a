import { expect, test } from 'vitest';
import { ratioOf, summarize, summaryText } from '../../bench/rounds.ts';

test('a ratio is taken within each round, and then summarized', () => {
  const ratio = ratioOf([100, 300, 90], [50, 600, 60]);
  expect(summaryText(ratio, 2)).toBe('1.50 (0.50 to 2.00)');
});

test('the median of an even number of rounds favours neither server', () => {
  expect(summarize([10, 2, 4, 30])).toEqual({ median: 7, range: [2, 30] });
});
