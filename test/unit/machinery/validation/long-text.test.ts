/** Inputs that once took quadratic time or worse. At these sizes, a relapse ends in the test's timeout. */
import { expect, test } from 'vitest';
import { parseTokenFile } from '../../../../src/apiserver/config/authn/token-file.ts';
import { volumeWarnings } from '../../../../src/apiserver/registry/warnings/volumes.ts';
import { keyPairFault } from '../../../../src/machinery/certificates/key-pair.ts';
import { scheduleError } from '../../../../src/machinery/validation/batch/cron.ts';
import { iscsiErrors } from '../../../../src/machinery/validation/volumes/network-volumes.ts';
import { pemBlocks } from '../../../../src/util/pem.ts';

test('PEM blocks without an end', () => {
  const open = '-----BEGIN A-----\n'.repeat(150_000);
  expect(keyPairFault(open, '')).toBe('tls: failed to find any PEM data in certificate input');
  expect(pemBlocks(`${open}-----BEGIN B-----\nx\n-----END B-----\n-----BEGIN C-----\n-----END D-----`)).toEqual([
    { label: 'B', body: '\nx\n', text: '-----BEGIN B-----\nx\n-----END B-----', start: open.length },
  ]);
});

test('an interval of digits', () => {
  expect(scheduleError(`@every ${'1'.repeat(1_000_000)}x`)).toContain('unknown unit "x"');
});

test('a quoted field of a token file', () => {
  expect(parseTokenFile(`"${'a""'.repeat(300_000)}",user,uid`)[0]?.token).toHaveLength(600_000);
  expect(() => parseTokenFile(`"${'a""'.repeat(300_000)}`)).toThrow('stray quotation mark');
});

test.each([
  ['iqn.2001-04.com.example:disk', true],
  ['iqn, then iqn.2001-04.a:b:c', true],
  ['iqn.2001-04.com.example:', false],
  ['iqn.2001-04.:a', false],
  ['iqn.2001-04.a_b:c', false],
  ['iqn.2001-04.a:b c', false],
  ['iqn.2001-04.a'.repeat(200_000), false],
])('iSCSI name %#', (iqn, valid) => {
  expect(iscsiErrors({ targetPortal: 'a', iqn }, 'at', false)).toHaveLength(valid ? 0 : 1);
});

const overlaps = (paths: string[]): string[] =>
  volumeWarnings({ volumes: [{ name: 'v', downwardAPI: { items: paths.map((path) => ({ path })) } }] }, 'spec').map(
    (warning) => warning.replace('volume "v" (DownwardAPI): overlapping paths: ', ''),
  );

test('overlapping paths of a volume', () => {
  expect(overlaps(['a/b', 'a-b', 'a//', 'a/b/c', '', ''])).toEqual([
    '"a" with "a/b"',
    '"a/b/c" with "a/b"',
    '"a/b/c" with "a"',
  ]);
  expect(overlaps([`${'/'.repeat(1_000_000)}a`])).toEqual([]);
  expect(overlaps(Array.from({ length: 100_000 }, (_, i) => `file-${i}`))).toEqual([]);
  expect(overlaps(Array.from({ length: 100_000 }, () => 'same'))).toHaveLength(1000);
});
