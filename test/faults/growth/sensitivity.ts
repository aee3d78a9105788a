/**
 * Shows that the search finds the known faults of earlier commits. It is told only which place or kind to grow, to save the
 * hours of a whole run; the inputs are its own. Needs the git history.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { finish, result } from '../../runner/result.ts';
import { plan } from './plan.ts';
import { type Case, type Finding, grow } from './search.ts';
import { OWN_CHECKOUT, Subject, WITH_CONTROLLERS } from './subject.ts';

/** `source` must be among the files in which the time went. */
type Fault = [name: string, place: RegExp, resource: Finding['resource'], source: string];

const REQUEST_FAULTS: Fault[] = [
  ['trimming the Accept header', /^header accept \|/, 'CPU', 'request/negotiate.ts'],
  ['the pattern of quantities', / Cluster \.spec\.limits\.storage /, 'CPU', 'api/quantity.ts'],
  ['the pattern of durations', / CronJob \.spec\.schedule /, 'CPU', 'cel/library/time.ts'],
  ['merged YAML aliases', /^yaml tree by merge /, 'CPU', 'codec/yaml.ts #merge'],
  ['YAML aliases of long text', /^yaml .* aliases to long text/, 'memory', ''],
  ['the YAML syntax tree', /^yaml \["a: \[/, 'memory', 'codec/yaml.ts'],
  ['merging lists in a strategic patch', /ServiceAccount .* \| strategic patch$/, 'CPU', 'apply/strategic-'],
  ['CEL calls on sets', /^cel list_sets_contains/, 'CPU', 'cel/'],
  ['CEL ranges', /^cel lists_range/, 'memory', 'cel/'],
  ['compiled patterns', /^schema \.pattern \|/, 'memory', 'extensions/'],
];

const CONTROLLER_FAULTS: Fault[] = [
  ['aggregating ClusterRoles', / ClusterRole /, 'CPU', 'controllers/cluster-role-aggregation.ts'],
  ['tolerations and taints', /\.taints and .*\.tolerations /, 'CPU', 'workloads/placement.ts'],
];

const COMMITS = [
  { commit: 'f110e01', support: 'test/snapshots', faults: REQUEST_FAULTS, settles: false },
  { commit: '282d5846', support: 'test/unit/controllers', faults: CONTROLLER_FAULTS, settles: true },
];

async function firstMatch(subject: Subject, cases: Case[], resource: string, source: string): Promise<boolean> {
  for (const grown of cases) {
    const [suspect] = await grow(subject, grown, { hasty: true });
    if (suspect === undefined || (resource === 'CPU' && !suspect.detail.includes(source))) continue;
    const findings = await grow(subject, grown);
    const found = findings.find((finding) => finding.resource === resource && finding.detail.includes(source));
    if (found === undefined) continue;
    console.log(`${grown.id}: ${found.resource} ${found.kind}\n  ${found.detail}`);
    return true;
  }
  return false;
}

// Its imports resolve upward to this checkout's packages.
const cache = join(OWN_CHECKOUT, 'node_modules/.cache');
mkdirSync(cache, { recursive: true });
const failures: string[] = [];
let passed = 0;
for (const { commit, support, faults, settles } of COMMITS) {
  const chosen = faults.filter(([name]) => new RegExp(process.argv[2] ?? '').test(name));
  if (chosen.length === 0) continue;
  const checkout = mkdtempSync(join(cache, 'gunwale-growth-'));
  try {
    const paths = ['package.json', 'src', 'durable-objects', 'migrations', 'test/support', support];
    const archive = execFileSync('git', ['archive', commit, ...paths], { cwd: OWN_CHECKOUT, maxBuffer: Infinity });
    execFileSync('tar', ['-xmf', '-'], { cwd: checkout, input: archive });
    using subject = await Subject.build(checkout);
    using controlled = settles ? await Subject.build(checkout, WITH_CONTROLLERS) : undefined;
    const { families } = await plan(await subject.facts(), checkout, '1', await controlled?.selectedLabels());
    const cases = Object.values(families)
      .flat()
      .filter((one) => Boolean(one.settles) === settles);
    for (const [name, place, resource, source] of chosen) {
      const inPlace = cases.filter(({ id }) => place.test(id));
      if (await firstMatch(controlled ?? subject, inPlace, resource, source)) passed++;
      else failures.push(`did not find ${name}`);
    }
  } finally {
    rmSync(checkout, { recursive: true, force: true });
  }
}
finish(result({ passed, failures }));
