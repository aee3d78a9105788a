import { once } from 'node:events';
import { setFlagsFromString } from 'node:v8';
import { startCluster } from '../cluster.ts';
import { firstCommands } from '../kubeconfig.ts';
import { parseOptions } from '../options.ts';

/** `npm start`: runs a cluster in the foreground until a signal, or until the process that started this one is gone. */
export async function start(args: string[]): Promise<number> {
  const options = parseOptions(args);
  // Frees the buffers of proxied responses every few MB instead of every 64. Other versions may lack the flag.
  if (process.versions.node.startsWith('24.')) setFlagsFromString('--scavenger-max-new-space-capacity-mb=2');
  const say = (line: string) => process.stderr.write(`${line}\n`);
  const stopping = stopRequested();
  const startedAt = performance.now();
  const cluster = await startCluster(options, say, stopping);
  if (!stopping.aborted) {
    process.stdout.write(
      `Ready after ${((performance.now() - startedAt) / 1000).toFixed(2)} s on ${cluster.url}. Ctrl-C ends it.\n\n` +
        `${firstCommands(cluster.kubeconfig)}\n`,
    );
    await once(stopping, 'abort');
  }
  await cluster.stop();
  return 0;
}

/** Aborted when the user asks for the end, also while the cluster starts. */
function stopRequested(): AbortSignal {
  const stopping = new AbortController();
  for (const event of ['SIGINT', 'SIGTERM', 'SIGHUP', 'disconnect']) process.on(event, () => stopping.abort());
  return stopping.signal;
}
