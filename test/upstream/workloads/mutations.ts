// Puts known faults into a copy of the tree, one at a time, and shows that the comparison's random seeds detect each.
// usage: mutations.ts [NAME...]
import { rmSync } from 'node:fs';
import { editedCheckout, patchesIn } from '../../faults/edits/index.ts';
import { Tally } from '../../faults/tally.ts';
import { execute } from '../../runner/execute.ts';
import { node } from '../../runner/suite.ts';
import { SYMPTOMS, WORKLOAD_MUTATIONS } from './mutations/symptoms.ts';

/** The `workloads` suite shows that the same seeds pass without a mutation. */
const ARGS = ['--seeds=100', '--calm=0', '--no-disruptions'];

async function faultsOf(name: string): Promise<string[]> {
  const symptom = SYMPTOMS.get(name);
  if (symptom === undefined) return ['it has no symptom in mutations/symptoms.ts'];
  let copy: string | undefined;
  try {
    copy = editedCheckout(`${WORKLOAD_MUTATIONS}/${name}.patch`);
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
    if (copy !== undefined) rmSync(copy, { recursive: true, force: true });
  }
}

const chosen = process.argv.slice(2);
const tally = new Tally();
for (const name of chosen.length > 0 ? chosen : patchesIn(WORKLOAD_MUTATIONS))
  tally.verify(`${name} is detected`, await faultsOf(name));
tally.end();
