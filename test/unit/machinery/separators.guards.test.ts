/**
 * A request can hold millions of separators. `split` and `replaceAll` keep tens of bytes for each, which is more than an
 * isolate has, so these tests count the pieces that one such call handles.
 */
import { once } from 'node:events';
import { URL } from 'node:url';
import { Worker } from 'node:worker_threads';
import { expect, test } from 'vitest';
import type { Measurement, Measurements } from './separators-worker.ts';

/** A batch of `TextBuilder`. */
const MAX_PIECES = 1_024;

const LOADER = import.meta.resolve('../../support/setup/loader.ts');
const preload = `import { registerLoader } from ${JSON.stringify(LOADER)}; registerLoader();`;
const execArgv = ['--import', `data:text/javascript,${encodeURIComponent(preload)}`];
const worker = new Worker(new URL('./separators-worker.ts', import.meta.url), { execArgv });
const [measured] = (await once(worker, 'message')) as [Measurements];

function expectFewPieces({ result, pieces }: Measurement, expected: unknown): void {
  expect(result).toEqual(expected);
  expect(pieces).toBeLessThanOrEqual(MAX_PIECES);
}

const cause = (text: string): unknown => expect.objectContaining({ message: expect.stringContaining(text) });

test("a Job's indexes are read one fragment at a time", () => {
  expectFewPieces(measured.commas, 'cannot convert string to integer for index: ""');
  expectFewPieces(measured.dashes, expect.stringContaining('at most two parts'));
  expectFewPieces(measured.overlap, 5);
  expect(measured.earlyOverlap).toMatchObject({ result: 1, calls: 2 });
});

test('only the start of a long sysctl name is converted', () => {
  expectFewPieces(measured.sysctl, [cause('at most 253 characters'), cause("when 'hostNetwork' is true")]);
});

test("the slashes of a signer's name are handled in batches", () => {
  expectFewPieces(measured.signer, [cause('must be a fully qualified domain and path')]);
  expectFewPieces(measured.trustBundle, []);
  expectFewPieces(measured.nodeRequest, true);
});
