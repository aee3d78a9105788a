/**
 * Compares unusual requests and certificates on Gunwale and on kube-apiserver with kube-controller-manager: whether a
 * request is admitted, approved and signed, what its certificate holds, and as whom a certificate authenticates.
 *
 *   --seed N, --count N   the seeded combinations that follow the fixed cases
 *   --only local|edge     one form of Gunwale
 *   --record              only records the reference's results for the sample that a unit test replays
 */
import { X509Certificate } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Tally } from '../../faults/tally.ts';
import { type Cases, generateCases } from './cases.ts';
import { observe, type Results, SAMPLE } from './observe.ts';
import { edge, local, reference, type Start } from './targets.ts';

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '2' },
    count: { type: 'string', default: '1500' },
    only: { type: 'string' },
    record: { type: 'boolean' },
  },
});

async function run(start: Start, cases: Cases): Promise<Results> {
  await using resources = new AsyncDisposableStack();
  const folder = mkdtempSync(join(tmpdir(), 'gunwale-certificates-'));
  resources.defer(() => rmSync(folder, { recursive: true }));
  return await observe(await start(folder, resources), cases);
}

/** The local TLS proxy uses OpenSSL, which ends the handshake for a few malformed certificates that Go accepts. */
function behindOpenSsl(results: Results, { certificates }: Cases): Results {
  const expected = { ...results };
  for (const { name, chain } of certificates)
    try {
      for (const der of chain) new X509Certificate(der);
    } catch {
      expected[name] = results[name]!.replace(/^accepted \| \[.*/s, 'accepted | rejected');
    }
  return expected;
}

async function compare(): Promise<void> {
  const targets = Object.entries({ local, edge }).filter(([name]) => name === (values.only ?? name));
  if (targets.length === 0) throw new Error('--only must be local or edge');
  if (![values.seed, values.count].every((value) => /^\d+$/.test(value)))
    throw new Error('--seed and --count must be whole numbers');
  const cases = generateCases(Number(values.seed), Number(values.count));
  const expected = await run(reference, cases);
  const tally = new Tally();
  for (const [target, start] of targets) {
    const actual = await run(start, cases);
    for (const [name, result] of Object.entries(target === 'local' ? behindOpenSsl(expected, cases) : expected))
      tally.verify(
        `${target}: ${name}`,
        actual[name] === result ? [] : [`reference: ${result}`, `Gunwale:   ${actual[name]}`],
      );
  }
  tally.end();
}

if (values.record) {
  const results = await run(reference, generateCases(...SAMPLE));
  writeFileSync(join(import.meta.dirname, 'testdata/reference.json'), `${JSON.stringify(results, null, 1)}\n`);
} else await compare();
