import { join } from 'node:path';
import { formatReport, type Scope, settledReport } from '../check.ts';
import type { LocalCluster, startCluster } from '../cluster.ts';
import { throwawayOptions, withTemporaryFolder } from '../data/throwaway.ts';
import { OPERATOR_KUBECONFIG } from '../kubeconfig/kubeconfig.ts';
import { untilNodesReady } from '../node-readiness.ts';
import type { Options } from '../options.ts';
import { onStopSignal } from '../process/signals.ts';
import { exitCodeOf, UserCommand } from '../process/user-command.ts';
import { webhookHint } from '../process/webhook-hint.ts';
import { say } from '../usage.ts';

/** `gunwale run`: a cluster for one command. Returns the command's exit code. */
export function run(flags: string[], command: readonly string[], launch: typeof startCluster): Promise<number> {
  const [stopping, force] = [new AbortController(), new AbortController()];
  const signalled = new AbortController();
  let running: UserCommand | undefined;
  onStopSignal((signal) => {
    signalled.abort();
    if (stopping.signal.aborted) force.abort(signal);
    if (running) running.signal(signal);
    else stopping.abort(signal);
  });

  return withTemporaryFolder(async (folder) => {
    const options = throwawayOptions(flags, folder);
    if (options.values['dry-run']) return (await import('./dry-run.ts')).dryRun(options);
    const cluster = await launch(options, say, stopping.signal, webhookHint(say));
    try {
      await untilNodesReady(cluster, Number(options.values['simulated-nodes'] ?? 0), stopping.signal);
      if (stopping.signal.aborted) return exitCodeOf(stopping.signal.reason);
      running = new UserCommand(command, environmentOf(options, cluster.kubeconfig, folder), say);
      const exitCode = await running.exitCode;
      // Without controllers no workload is meant to become ready, unless the command has waited for one.
      const {
        'simulated-nodes': simulated,
        nodes,
        'workload-controllers': controllers,
        ingress = 'off',
      } = options.values;
      if (simulated || nodes || controllers || exitCode !== 0) await printReport(cluster, 'all', signalled.signal);
      else if (ingress !== 'off') await printReport(cluster, 'ingresses', signalled.signal);
      stopping.abort();
      await cluster.drain(force.signal);
      return exitCode;
    } finally {
      await cluster.stop(force.signal);
      running?.close();
    }
  });
}

async function printReport(cluster: LocalCluster, scope: Scope, hurry: AbortSignal): Promise<void> {
  try {
    process.stderr.write(formatReport(await settledReport(cluster.get, scope, { hurry })));
  } catch (error) {
    say(`The workloads could not be checked: ${(error as Error).message}`);
  }
}

function environmentOf({ data }: Options, kubeconfig: string, folder: string): NodeJS.ProcessEnv {
  return {
    ...process.env,
    KUBECONFIG: kubeconfig,
    GUNWALE_KUBECONFIG: join(data, OPERATOR_KUBECONFIG),
    // kubectl and helm would leave a discovery cache for each port in the home folder.
    KUBECACHEDIR: join(folder, 'cache'),
  };
}
