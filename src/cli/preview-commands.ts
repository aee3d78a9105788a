/** `gunwale run` and `gunwale envtest`. */

import { type Command, InvalidArgumentError } from 'commander';
import { flagList } from '../local/flags/describe.ts';
import { releaseType } from '../local/flags/release.ts';
import { UsageError } from '../local/usage.ts';
import { DEFAULT_RELEASE, type Release } from '../machinery/api/releases.ts';
import { RUN_ABOUT, RUN_USAGE } from './everyday.ts';

const ENVTEST_HELP = `
controller-runtime's envtest then starts Gunwale in place of both binaries:

  eval "$(gunwale envtest bin/gunwale)"    # sets TEST_ASSET_ETCD and TEST_ASSET_KUBE_APISERVER
  go test ./...

GUNWALE_ENVTEST_VERSION overrides the folder's Kubernetes release.
With GUNWALE_ENVTEST_GC=true, dependents are garbage collected and deleted namespaces disappear.`;

/** `withFlags` handles the flags of start that need no cluster, and otherwise calls `run`. */
export function declareRun(
  program: Command,
  withFlags: (flags: string[], run: () => Promise<number>) => Promise<number>,
): void {
  const command = program
    .command('run')
    .description('run a command against a throwaway cluster')
    .helpOption(false)
    .configureHelp({ formatHelp: () => `Usage: ${RUN_USAGE}\n\n${RUN_ABOUT}\n${flagList()}\n` })
    .allowUnknownOption()
    .allowExcessArguments();
  command.action(async () => {
    // The parent's arguments still hold the separator.
    const args = program.args.slice(1);
    const separator = args.includes('--') ? args.indexOf('--') : args.length;
    const [flags, words] = [args.slice(0, separator), args.slice(separator + 1)];
    if (flags.includes('--help') || flags.includes('-h')) command.help();
    if (!words[0]) throw new UsageError('Give a command after --, as in: gunwale run -- kubectl get namespaces');
    process.exitCode = await withFlags(flags, async () =>
      (await import('../local/commands/run.ts')).run(
        flags,
        words,
        (await import('./host/start-cluster.ts')).startClusterWithNodes,
      ),
    );
  });
}

function release(text: string): Release {
  try {
    return releaseType.read(text);
  } catch (error) {
    throw new InvalidArgumentError(`${(error as Error).message.replace(/^t/, 'T')}.`);
  }
}

export function declareEnvtest(program: Command): void {
  program
    .command('envtest <dir>')
    .description('write etcd and kube-apiserver launchers for envtest')
    .option(`--kubernetes-version <${releaseType.placeholder}>`, `the Kubernetes release (${DEFAULT_RELEASE})`, release)
    .addHelpText('after', ENVTEST_HELP)
    .action(async (dir: string, { kubernetesVersion }: { kubernetesVersion?: Release }) => {
      process.stdout.write((await import('../local/envtest/launchers.ts')).writeLaunchers(dir, kubernetesVersion));
    });
}
