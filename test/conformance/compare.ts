// Plays the transcripts against a running cluster and compares the failures with the list of steps that are known not
// to agree yet. usage: compare.ts --kubeconfig FILE [--shrink] [--known 'CASE · STEP']... [AREA|AREA/CASE …]
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { finish, requireTests, result } from '../runner/result.ts';

const here = import.meta.dirname;
const listFile = join(here, 'disagreements.txt');
const HEADER =
  '# Steps of the transcripts that do not agree with kube-apiserver yet. This list may only get shorter:\n' +
  '# npm run conformance -- --shrink\n';

interface Step {
  case: string;
  step: string;
  pass: boolean;
  diff: string[];
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { kubeconfig: { type: 'string' }, shrink: { type: 'boolean' }, known: { type: 'string', multiple: true } },
});
const known = new Set(
  readFileSync(listFile, 'utf8')
    .split('\n')
    .filter((line) => line !== '' && !line.startsWith('#')),
);
const name = (step: Step) => `${step.case} · ${step.step}`;
const unexpected = (step: Step) => !step.pass && !known.has(name(step)) && !values.known?.includes(name(step));
const steps = replay(values.kubeconfig ?? '', positionals);
const failing = steps.filter((step) => !step.pass);
const surprises = steps.filter(unexpected);
const cured = steps.filter((step) => step.pass && known.has(name(step))).map(name);

for (const step of surprises) console.log(`FAIL ${name(step)}\n     ${step.diff.slice(0, 4).join('\n     ')}`);
if (values.shrink) shrink(cured);
else if (cured.length > 0)
  console.log(`${cured.length} steps of disagreements.txt agree now: npm run conformance -- --shrink`);
const skipped = failing.filter((step) => !unexpected(step)).map((step) => `${name(step)} (known disagreement)`);
finish(requireTests(result({ passed: steps.length - failing.length, failures: surprises.map(name), skipped })));

function replay(kubeconfig: string, chosen: string[]): Step[] {
  const folder = mkdtempSync(join(tmpdir(), 'gunwale-replay-'));
  const report = join(folder, 'result.json');
  const args = [join(here, 'replay.mjs'), '--kubeconfig', kubeconfig, '--json', report, ...chosen];
  try {
    const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8', maxBuffer: 256 * 1024 * 1024 });
    if (!existsSync(report)) throw new Error(`The transcripts did not run: ${stderr}`);
    for (const line of stdout.split('\n')) if (/ of \d+ steps$/.test(line)) console.log(line);
    return (JSON.parse(readFileSync(report, 'utf8')) as { steps: Step[] }).steps;
  } finally {
    rmSync(folder, { recursive: true });
  }
}

function shrink(agreeing: string[]): void {
  const rest = [...known].filter((line) => !agreeing.includes(line)).sort();
  writeFileSync(listFile, `${HEADER}${rest.map((line) => `${line}\n`).join('')}`);
  console.log(`${agreeing.length} steps taken off the list, ${rest.length} are left`);
}
