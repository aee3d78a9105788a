/** The commands of `gunwale`. Each is loaded when it runs. */

import { join } from 'node:path';
import type { Command } from 'commander';
import { USAGE as EGRESS_USAGE } from '../local/commands/egress.ts';
import { DEVELOPMENT, lastRelease } from '../local/data/data-folder.ts';
import { envtestVersion } from '../local/envtest/defaults.ts';
import { localNotices } from '../local/flags/commands.ts';
import { usage, versionText } from '../local/flags/describe.ts';
import { parseFlags, printNotices } from '../local/flags/parse.ts';
import { processFlags } from '../local/flags/process.ts';
import { releasesOf } from '../local/flags/release.ts';
import { declareClientCommands, emptyProgram, finishProgram } from './commands.ts';
import { declareDeployFlags } from './deploy/flags.ts';
import { declareDestroy } from './destroy/command.ts';
import { declareEnvtest, declareRun } from './preview-commands.ts';
import { declareRootKeyRotate } from './root-key/command.ts';

type Run = (args: string[]) => Promise<number>;

const DEV_USAGE =
  'usage: gunwale dev [flags of start]\nwrangler listens on --port (8787), TLS on the next port and egress on the one after.';

export function createProgram(): Command {
  const program = emptyProgram();
  addLocalCommands(program);
  addDeploy(program.command('deploy').description('create or upgrade a deployment on Cloudflare'));
  declareDestroy(program);
  declareClientCommands(program);
  declareRootKeyRotate(program.command('root-key').description("manage the deployment's root key"));
  program
    .command('defrag')
    .description('return the free disk space of a stopped local cluster')
    .option('--data <dir>', 'its data folder', '.gunwale')
    .action(async ({ data }: { data: string }) => (await import('../local/commands/defrag.ts')).defrag(data));
  return finishProgram(program);
}

/** These commands parse their own arguments. Those without help are internal. */
function addLocalCommands(program: Command): void {
  const add = (name: string, run: Run, summary = '', help?: string): void => {
    const command = program.command(name, { hidden: help === undefined }).description(summary);
    if (help === undefined) command.helpOption(false).passThroughOptions();
    else command.configureHelp({ formatHelp: () => `${help}\n` });
    command
      .allowUnknownOption()
      .allowExcessArguments()
      .action(async () => {
        process.exitCode = await run(command.args);
      });
  };
  const start: Run = async (args) =>
    (await import('../local/commands/start.ts')).start(
      args,
      (await import('./host/start-cluster.ts')).startClusterWithNodes,
    );
  const dev: Run = async (args) => (await import('../local/commands/dev.ts')).dev(args);
  const egress: Run = async (args) => (await import('../local/commands/egress.ts')).egress(args);
  const login: Run = async (args) => (await import('./deploy/wrangler.ts')).login(args);
  add('start', serverCommand('start', start), 'run a cluster on this machine', usage());
  declareRun(program, (flags, run) => serverCommand('run', run)(flags));
  declareEnvtest(program);
  add('dev', serverCommand('dev', dev), 'run a cluster under wrangler dev', DEV_USAGE);
  add('egress', egress, 'call webhooks and kubelets on behalf of a deployment', EGRESS_USAGE);
  add(
    'login',
    login,
    'log in to Cloudflare with the bundled wrangler',
    'usage: gunwale login [flags of wrangler login]',
  );
  const apiserver: Run = async (args) => (await import('../local/envtest/apiserver.ts')).apiserver(args);
  add('envtest-kube-apiserver', (args) =>
    serverCommand('run', apiserver)([...envtestVersion(parseFlags(args), process.env), ...args]),
  );
  add('envtest-etcd', async (args) => (await import('../local/envtest/etcd.ts')).etcd(args));
  add('script', async (args) => (await import('../local/commands/script.ts')).script(args));
  add('configure-wrangler-dev', async () =>
    (await import('../local/commands/configure-wrangler-dev.ts')).configureWranglerDev(),
  );
}

/** Handles `--version` and prints the notices about flags. `run` has no default data folder. */
function serverCommand(name: 'start' | 'dev' | 'run', run: Run): Run {
  return async (args) => {
    const given = parseFlags(args);
    const folder = join(processFlags.values(given).data, name === 'dev' ? DEVELOPMENT : '');
    const isKept = name !== 'run' || 'data' in given.given;
    const parsed = { ...given, existing: isKept ? lastRelease(folder) : undefined };
    if (parsed.values.version) {
      process.stdout.write(`${versionText(releasesOf(parsed)[0]!, parsed.values.version === 'raw')}\n`);
      return 0;
    }
    printNotices(localNotices(name === 'dev' ? name : 'start', parsed));
    return run(args);
  };
}

function addDeploy(command: Command): void {
  const flags = declareDeployFlags(command);
  command.action(async () => (await import('./deploy/index.ts')).deploy(flags()));
}
