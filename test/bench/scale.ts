/** A large cluster on the edge rig. See test/bench/README.md. */

import { resolve } from 'node:path';
import { Command, Option } from 'commander';
import { integer } from '../edge/flags.ts';
import { startRig } from '../edge/rig/rig.ts';
import { positive } from './arguments.ts';
import { type ApiOptions, measureApi } from './scale/api-only.ts';
import { failures } from './scale/report.ts';
import { type ClusterOptions, measureCluster, PHASES } from './scale/whole-cluster.ts';

type Options = ApiOptions & ClusterOptions & { isolates: number; data?: string; apiOnly?: boolean };

/** About 8,600 watches. workerd needs two open files for each, so many more exceed a limit of 20,000. */
const WHOLE = { pods: 30_000, nodes: 1_000, namespaces: 2, isolates: 6, seconds: 60 };
const API_ONLY = { pods: 150_000, nodes: 5_000, namespaces: 10_000, isolates: 3, seconds: 30 };
/** The rig polls every open request once in this time. At 30 s, 5,000 watches would add 167 calls a second. */
const WAIT_UNTIL_MS = 3_600_000;
const SHOWN_FAILURES = 10;

const defaults = (name: keyof typeof WHOLE): string => `(default: ${WHOLE[name]}; ${API_ONLY[name]} with --api-only)`;
const apiOption = (flags: string, text: string): Option =>
  new Option(flags, `${text}; implies --api-only`).implies({ apiOnly: true });

const given = new Command('npm run bench:scale --')
  .description('Exits with 1 if a request fails, a count is wrong or an isolate passes 96 MB. Times are only reported.')
  .option('--pods <N>', `pods of about 6 KB ${defaults('pods')}`, integer(1, 1_000_000))
  .option('--nodes <N>', `nodes ${defaults('nodes')}`, integer(1, 100_000))
  .option('--namespaces <N>', `namespaces ${defaults('namespaces')}`, integer(1, 100_000))
  .option('--seconds <N>', `length of the steady phase ${defaults('seconds')}`, integer(1, 600))
  .option('--isolates <N>', `Worker isolates ${defaults('isolates')}`, integer(1, 16))
  .option('--data <DIR>', 'keep the filled cluster here, or reuse it (default: a temporary folder)')
  .option('--fill-only', 'stop after filling')
  .option('--speed <FRACTION>', "of the kubelets' real rates", positive, 0.2)
  .option('--mounting <PERCENT>', 'Deployments that mount a Secret and a ConfigMap', integer(0, 100), 6)
  .option('--opening <N>', 'watches that may be connecting at once', integer(1, 100_000), 32)
  .option('--rtt <MS>', 'round trip between regions', integer(0, 1_000), 100)
  .option('--shard <RESOURCES>', 'as for `gunwale cluster create`')
  .addOption(new Option('--phases <NAME...>', 'what to measure').choices(PHASES).default(PHASES))
  .option('--api-only', 'time lists, reads and writes, without controllers and kubelets')
  .addOption(apiOption('--watches <N>', 'nodes whose pods are watched, by default all').argParser(integer(0, 100_000)))
  .addOption(apiOption('--rate <N>', 'writes a second, and as many reads').argParser(integer(1, 1_000)).default(20))
  .addOption(apiOption('--sample-seconds <N>', 'time between memory samples').argParser(integer(1, 600)).default(10))
  .addOption(apiOption('--lists <TEXT>', 'only the lists whose name contains this').default(''))
  .parse()
  .opts<Partial<Options>>();
const options = { ...(given.apiOnly ? API_ONLY : WHOLE), ...given } as Options;

const logged = new Set<string>();

function printOnce({ message }: { message: string }): void {
  const line = message.split('\n')[0]!;
  if (!line.startsWith(' ') && logged.size < logged.add(line.replace(/[\da-f-]{8,}|\d+/g, '')).size)
    console.error(`server log: ${line}`);
}

async function main(): Promise<void> {
  console.log(`${options.pods} pods, ${options.nodes} nodes, ${options.namespaces} namespaces`);
  const rig = await startRig({
    isolates: options.isolates,
    waitUntilMs: WAIT_UNTIL_MS,
    onLog: printOnce,
    ...(options.data && { data: resolve(options.data) }),
  });
  try {
    await (options.apiOnly ? measureApi(rig, options) : measureCluster(rig, options));
  } finally {
    await rig.stop();
  }
}

await main().catch((error: Error) => failures.unshift(error.message));
for (const failure of [...new Set(failures)].slice(0, SHOWN_FAILURES)) console.error(`FAILED: ${failure}`);
console.log(`${failures.length} failures`);
process.exitCode = failures.length === 0 ? 0 : 1;
