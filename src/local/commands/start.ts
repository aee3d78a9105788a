import { type EventEmitter, once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { startCluster } from '../cluster.ts';
import { HOST_FILE } from '../flags/nodes.ts';
import { dataFlag, firstCommands } from '../kubeconfig/kubeconfig.ts';
import { applyServerContext, checkServerContext } from '../kubeconfig/server-context.ts';
import { parseOptions } from '../options.ts';
import { SAME_SIGNAL_MS, STOP_SIGNALS } from '../process/signals.ts';
import { stoppedNodesHint } from '../stopped-nodes.ts';
import { commandName, say } from '../usage.ts';

const NODES_HINT =
  'Workloads do not start without nodes. Add --nodes 1 to run containers, or --simulated-nodes 3 to only roll them out.';

/** `npm start`: runs a cluster in the foreground until a signal, or until the process that started this one is gone. */
export async function start(args: string[], launch: typeof startCluster = startCluster): Promise<number> {
  const options = parseOptions(args);
  await checkServerContext(options);
  if (options.values['dry-run']) return (await import('./dry-run.ts')).dryRun(options);
  // Frees the buffers of proxied responses every few MB instead of every 64. Other versions may lack the flag.
  if (process.versions.node.startsWith('24.')) setFlagsFromString('--scavenger-max-new-space-capacity-mb=2');
  const { stopping, force } = stopRequested();
  const startedAt = performance.now();
  const cluster = await launch(options, say, stopping);
  if (!stopping.aborted) {
    const isCurrent = await applyServerContext(options, cluster);
    process.stdout.write(
      `Ready after ${((performance.now() - startedAt) / 1000).toFixed(2)} s on ${cluster.url}. Ctrl-C ends it.\n\n` +
        `${firstCommands(cluster.kubeconfig, isCurrent)}\n`,
    );
    say(`For the web console, run: ${commandName()} console${dataFlag(options.data)}`);
    if (!options.values['simulated-nodes']) {
      const { nodes, 'workload-controllers': controllers } = options.values;
      const stopped = nodes || controllers ? undefined : await stoppedNodesHint(cluster);
      if (stopped !== undefined || !existsSync(join(options.data, HOST_FILE))) say(stopped ?? NODES_HINT);
    }
    if (!stopping.aborted) await once(stopping, 'abort');
    await cluster.drain(force);
  }
  await cluster.stop(force);
  return 0;
}

/** `stopping` is aborted by the first signal, also during the start; `force` by another, or when the parent is gone. */
export function stopRequested(source: EventEmitter = process): { stopping: AbortSignal; force: AbortSignal } {
  const [stopping, force] = [new AbortController(), new AbortController()];
  let firstAt: number | undefined;
  const onSignal = (): void => {
    firstAt ??= performance.now();
    if (performance.now() - firstAt >= SAME_SIGNAL_MS) force.abort();
    stopping.abort();
  };
  for (const signal of STOP_SIGNALS) source.on(signal, onSignal);
  source.on('disconnect', () => {
    force.abort('SIGKILL');
    stopping.abort();
  });
  return { stopping: stopping.signal, force: force.signal };
}
