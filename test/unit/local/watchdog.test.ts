import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { processInfo } from '../../../src/local/platform/process-info.ts';
import { ProcessLog } from '../../../src/local/process/log.ts';
import { type Activity, Watchdog } from '../../../src/local/process/watchdog.ts';
import { temporaryFolder } from '../../support/temporary.ts';

/** The number of the first check that reports a hang, or undefined after 500. */
async function firstReport(
  perCheck: Activity,
  probe: (check: number) => Promise<boolean>,
): Promise<number | undefined> {
  let check = 0;
  const activity = async (): Promise<Activity> => ({
    cpuSeconds: check * perCheck.cpuSeconds,
    ioCalls: perCheck.ioCalls && check * perCheck.ioCalls,
  });
  const watchdog = new Watchdog({ probe: () => probe(check), activity });
  for (; check < 500; check++) {
    if ((await watchdog.check()) !== undefined) return check;
    await turn();
  }
  return undefined;
}

const silent = (): Promise<boolean> => new Promise(() => undefined);

test.each([
  ['computes without responding', 2, 0, silent, 9],
  ['does so before it listens', 2, 0, async () => false, 9],
  ['does so on a tenth of a core', 0.2, 0, silent, 76],
  ['does so between reads and writes', 2, 1, silent, 151],
  ['does so where reads and writes are not counted', 2, undefined, silent, 151],
  ['is stopped', 0, 0, silent, undefined],
  ['is busy and responds', 2, 0, async () => true, undefined],
  ['responds once in 12 s of CPU time', 2, 0, async (check: number) => check % 6 === 0, undefined],
])('a process that %s', async (_, cpuSeconds, ioCalls, probe, expected) => {
  expect(await firstReport({ cpuSeconds, ioCalls }, probe)).toBe(expected);
});

test('the activity of a process counts its reads on Linux', async () => {
  const [before, after] = [await processInfo.activity(process.pid), await processInfo.activity(process.pid)];
  expect(before.cpuSeconds).toBeGreaterThan(0);
  expect(after.ioCalls! > before.ioCalls!).toBe(process.platform === 'linux');
});

async function feed(log: ProcessLog, chunks: Buffer[]): Promise<void> {
  const stream = Readable.from(chunks, { objectMode: false });
  log.read(stream);
  await finished(stream);
  await turn();
}

test('the log names the running cluster and omits those lines, wherever the output is split', async () => {
  const path = join(temporaryFolder(), 'api.log');
  const output = Buffer.from('one é\nmark:a\nmark:b\nstack: 1\ntwo');
  for (let at = 1; at < output.length; at++) {
    const log = new ProcessLog(path, 'mark:');
    await feed(log, [output.subarray(0, at), output.subarray(at)]);
    expect(log.cluster).toBe('b');
    expect(readFileSync(path, 'utf8')).toBe('one é\nstack: 1\ntwo');
    expect(log.lastLines()).toEqual(['one é', 'two']);
  }
});

test('the log is rotated while the process runs', async () => {
  const folder = temporaryFolder();
  const rotation = { maxBytes: 1000, maxBackups: 2, maxAgeMs: Infinity, compress: false };
  const log = new ProcessLog(join(folder, 'api.log'), undefined, rotation);
  for (let i = 0; i < 100; i++) await feed(log, [Buffer.from(`${'x'.repeat(99)}\n`)]);
  const sizes = readdirSync(folder).map((name) => [name, statSync(join(folder, name)).size]);
  expect(Object.fromEntries(sizes)).toEqual({ 'api.log': 1000, 'api.log.1': 1000, 'api.log.2': 1000 });
});
