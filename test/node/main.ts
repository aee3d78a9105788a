// `npm run testbed`: runs a command beside a control plane with real nodes.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { Option, Command as Program } from 'commander';
import { integer } from '../edge/flags.ts';
import { RELEASE } from '../reference/release.ts';
import { kubectlEnvironment } from '../runner/kubectl.ts';
import { isolated } from '../runner/requirements.ts';
import { isIsolated } from './network.ts';
import { buildNodePrograms, fetchPrograms, KUBELETS } from './programs.ts';
import { nodeRequirements } from './requirements.ts';
import { buildRuntime } from './runtime.ts';
import { SERVERS } from './servers.ts';
import { startTestbed, type TestbedOptions } from './testbed.ts';

const collect = (value: string, values: string[] = []): string[] => [...values, value];
const program = new Program('npm run testbed --')
  .description('Runs COMMAND with KUBECONFIG set. test/node/enter.sh "$TESTBED/node-1" PROGRAM runs one in a node.')
  .argument('<COMMAND...>')
  .passThroughOptions()
  .addOption(new Option('--server <NAME>', 'control plane').choices(Object.keys(SERVERS)).default('local'))
  .addOption(
    new Option('--join <HOW>', 'default: agent for edge, else bootstrap').choices(['agent', 'bootstrap', 'none']),
  )
  .addOption(new Option('--kubelet <VERSION>', 'default: 1.34').choices(Object.keys(KUBELETS)))
  .option('--nodes <N>', 'default: 1', integer(1, 9))
  .option('--real-controllers', "kube-controller-manager and kube-scheduler in place of Gunwale's controllers")
  .option('--flag <FLAG>', 'flag of the server, as --flag=--NAME=VALUE; may be repeated', collect)
  .option('--image <FILE>', 'image archive to import; may be repeated', collect)
  .option('--out <DIR>', 'new folder for logs and data', (path) => resolve(path))
  .parse();

async function runAttached([command, ...args]: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<void> {
  const child = spawn(command!, args, { stdio: 'inherit', env: { ...process.env, ...env } });
  process.once('exit', () => child.kill());
  process.exitCode = (await once(child, 'exit'))[0] ?? 1;
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(130));
const unmet = nodeRequirements.filter((requirement) => !requirement.met());
if (unmet.length > 0) program.error(`Test nodes need ${unmet.map(({ name }) => name).join(' and ')}.`);
await fetchPrograms();
await buildRuntime();
if (program.opts().kubelet === RELEASE) await buildNodePrograms();
if (isIsolated()) {
  const { flag, image = [], ...options } = program.opts<TestbedOptions & { flag?: string[]; image?: string[] }>();
  await using testbed = await startTestbed({ ...options, flags: flag, images: image.map((file) => resolve(file)) });
  console.error(`Ready after ${process.uptime().toFixed(0)} s. Logs: ${testbed.folder}`);
  await runAttached(program.args, {
    ...kubectlEnvironment(),
    KUBECONFIG: testbed.kubeconfig,
    TESTBED: testbed.folder,
  });
} else {
  await runAttached(isolated([process.execPath, ...process.argv.slice(1)]));
}
