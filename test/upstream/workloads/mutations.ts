// Puts known faults into a copy of the tree, one at a time, and shows that the comparison's random seeds detect each.
// usage: mutations.ts [NAME...]
import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Tally } from '../../faults/tally.ts';
import { CHECKOUT, execute } from '../../runner/execute.ts';
import { node } from '../../runner/suite.ts';
import { isDataFolder } from '../../support/data-folders.ts';

const PATCHES = join(import.meta.dirname, 'mutations');
const PARTS = [
  'durable-objects',
  'src',
  'migrations',
  'package.json',
  'package-lock.json',
  'tsconfig.json',
  'wrangler.toml',
];
/** The `workloads` suite shows that the same seeds pass without a mutation. */
const ARGS = ['--seeds=100', '--calm=0', '--no-disruptions'];

/** What a failed seed must report, so that an unrelated failure proves nothing. */
const SYMPTOMS: ReadonlyMap<string, RegExp> = new Map([
  ['backoff-follows-message', /^gunwale: retries do not thin out: create-pods/],
  ['deletions-stop-at-rejection', /^only here: pod \["(deployment|replicaset|controller) /],
  ['rollout-overwrites-claim-update', /^gunwale: the claim \S+ is lost/],
]);

async function faultsOf(name: string): Promise<string[]> {
  const symptom = SYMPTOMS.get(name);
  if (symptom === undefined) return ['it has no symptom in mutations.ts'];
  const copy = mkdtempSync(join(tmpdir(), 'gunwale-mutation-'));
  try {
    for (const part of PARTS)
      cpSync(join(CHECKOUT, part), join(copy, part), { recursive: true, filter: (path) => !isDataFolder(path) });
    symlinkSync(join(CHECKOUT, 'node_modules'), join(copy, 'node_modules'));
    execFileSync('git', ['apply', join(PATCHES, `${name}.patch`)], { cwd: copy });
    const command = node('test/upstream/workloads/main.ts', ...ARGS, `--root=${copy}`);
    // The failed run keeps its data, which goes with the copy.
    const { stdout } = await execute(command, { env: { ...process.env, TMPDIR: copy }, print: () => {} });
    const failures = [...stdout.matchAll(/^FAIL (seed \d+):.*\n((?: {5}.*\n)+)/gm)];
    const found = failures.filter(([, , lines]) => lines!.split('\n').some((line) => symptom.test(line.trim())));
    for (const [, seed] of found) console.log(`     ${name}: detected by ${seed}`);
    return found.length > 0 ? [] : [`no seed reports ${symptom}`, stdout.slice(-2_000)];
  } catch (error) {
    return [String(error)];
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
}

const chosen = process.argv.slice(2);
const tally = new Tally();
for (const name of chosen.length > 0 ? chosen : readdirSync(PATCHES).map((file) => file.replace('.patch', '')))
  tally.verify(`${name} is detected`, await faultsOf(name));
tally.end();
