/** Compares Gunwale's allocation of devices with kube-scheduler's. Run it inside test/runner/network.sh. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { Processes } from '../../bench/processes.ts';
import { startReference } from '../../bench/reference.ts';
import { Api } from '../../e2e/api.ts';
import { integer } from '../../edge/flags.ts';
import { Tally as Checks } from '../../faults/tally.ts';
import { BINARIES, RELEASE } from '../../reference/release.ts';
import { startLocalCluster } from '../../support/local-cluster.ts';
import { compare, type Tally } from './compare.ts';
import { compareHard, type HardTally } from './compare-hard.ts';
import { handOver } from './handover.ts';
import { hardScenarioOf } from './hard-scenario.ts';
import { mixedTypeScenarios } from './mixed-types.ts';
import { scenarioOf } from './scenario.ts';
import { DRA } from './site.ts';

const CONCURRENCY = 8;
const SCHEDULER = ['--leader-elect=false', '--secure-port=0', '--kube-api-qps=500'];

const { first, seeds, hardSeeds } = new Command('test/upstream/devices/main.ts')
  .option('--first <seed>', 'the first seed', integer(1, 1e9), 1)
  .option('--seeds <n>', 'how many seeds to run', integer(1, 10_000), 40)
  .option('--hard-seeds <n>', 'how many seeds of hard claims to run', integer(0, 10_000), 18)
  .parse()
  .opts<{ first: number; seeds: number; hardSeeds: number }>();

const checks = new Checks();

async function compareSeeds(sides: readonly [Api, Api]): Promise<void> {
  const hasRules = (await sides[1].get(`${DRA}/devicetaintrules`)).code === 200;
  const queue = Array.from({ length: seeds }, (_, i) => first + i).values();
  const tally: Tally = { placed: 0, unplaced: 0 };
  const work = async (): Promise<void> => {
    for (const seed of queue)
      await checks.check(`seed ${seed}`, () => compare(sides, scenarioOf(seed, hasRules), tally));
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, work));
  checks.verify(`${tally.placed} pods placed, ${tally.unplaced} not`, tally.placed > 0 ? [] : ['no pod was placed']);
}

async function compareMixedTypes(sides: readonly [Api, Api]): Promise<void> {
  for (const [expression, scenario] of mixedTypeScenarios())
    await checks.check(expression, () => compare(sides, scenario, { placed: 0, unplaced: 0 }, () => []));
}

/** One at a time, because kube-scheduler's limit is on time. */
async function compareHardSeeds(sides: readonly [Api, Api]): Promise<void> {
  const tally: HardTally = { ours: {}, theirs: {} };
  for (let seed = first; seed < first + hardSeeds; seed++)
    await checks.check(`hard seed ${seed}`, () => compareHard(sides, hardScenarioOf(seed), tally));
  const faults = hardSeeds > 0 && tally.theirs.placed === undefined ? ['kube-scheduler placed no pod'] : [];
  checks.verify(`hard claims: ${JSON.stringify(tally)}`, faults);
}

const folder = mkdtempSync(join(tmpdir(), 'gunwale-devices-'));
const running: { stop(): Promise<unknown> }[] = [];
try {
  mkdirSync(join(folder, 'gunwale'));
  // The nodes send no heartbeats.
  const flags = [
    '--workload-controllers',
    '--replicas=1',
    '--node-monitor-grace-period=1h',
    '--allocate-node-cidrs=false',
  ];
  const gunwale = await startLocalCluster([...flags, `--kubernetes-version=${RELEASE}`], join(folder, 'gunwale'));
  running.push(gunwale);
  const reference = await startReference(join(folder, 'reference'), 'certificate', 1);
  const scheduler = new Processes(folder);
  running.push(reference, scheduler);
  scheduler.start(join(BINARIES, 'kube-scheduler'), [`--kubeconfig=${reference.kubeconfig}`, ...SCHEDULER]);
  const { kubeconfig } = gunwale.run();
  const sides = [new Api(kubeconfig), new Api(reference.kubeconfig)] as const;
  await compareSeeds(sides);
  await compareMixedTypes(sides);
  await compareHardSeeds(sides);
  await checks.check('handovers', async () => console.log(await handOver(kubeconfig, folder)));
} catch (error) {
  checks.verify('the run itself', [String((error as Error).stack)]);
} finally {
  await Promise.all(running.map((one) => one.stop()));
  rmSync(folder, { recursive: true, force: true });
}
checks.end();
