import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { flagTable } from '../../../../src/local/flags/table.ts';

/** Recorded from kube-apiserver 1.36.8 and 1.37.3, which have the same flags: `--help`, and `/flagz`, which adds the hidden and deprecated flags. */
const upstream = readFileSync(`${import.meta.dirname}/kube-apiserver-flags.txt`, 'utf8')
  .trim()
  .split('\n');

test('every flag of kube-apiserver is implemented, ignored or refused', () => {
  expect(upstream).toHaveLength(177);
  expect(upstream.filter((name) => !flagTable.has(name) && name !== 'help')).toEqual([]);
});
