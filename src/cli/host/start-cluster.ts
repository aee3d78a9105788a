/** A local server as the host of its own clusters' nodes. Until one asks for nodes, nothing of that is loaded. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type LocalCluster, startCluster } from '../../local/cluster.ts';
import { givenNodeSettings, HOST_FILE, nodeFlags } from '../../local/flags/nodes.ts';
import type { LocalHost } from './local-host.ts';

/** As `startCluster`. It resolves when the nodes of `default` are Ready. */
export const startClusterWithNodes: typeof startCluster = async (options, say, stopping, onLogLines) => {
  const { nodes, 'node-engine': engine } = nodeFlags.values(options);
  const load = (): Promise<typeof import('./local-host.ts')> => import('./local-host.ts');
  const isHost = existsSync(join(options.data, HOST_FILE));
  const hasSettings = Object.keys(givenNodeSettings(options)).length > 0;
  // Before anything is stored. A folder with volumes needs the engine that has them.
  const found = nodes && !isHost ? await (await load()).findNodeEngine(engine) : undefined;
  const cluster = await startCluster(options, say, stopping, onLogLines);
  let host: Promise<LocalHost> | undefined;
  let isStopped = false;
  const open = (): Promise<LocalHost> => (host ??= load().then(({ LocalHost }) => new LocalHost(options, say, found)));
  const stopHost = async (force?: AbortSignal): Promise<void> => {
    isStopped = true;
    await (await host?.catch(() => undefined))?.stop(force);
  };
  const withNodes: LocalCluster = {
    ...cluster,
    drain: (force) => stopHost(force).then(() => cluster.drain(force)),
    stop: (force) => stopHost(force).then(() => cluster.stop()),
  };
  void cluster.nodesWanted
    .then(() => (isStopped ? undefined : open()))
    .catch(({ message }: Error) => say(`Warning: ${message}`));
  try {
    if (!stopping?.aborted && (nodes || isHost || hasSettings)) await (await open()).applyFlags(stopping);
    return withNodes;
  } catch (error) {
    if (stopping?.aborted) return withNodes;
    await withNodes.stop();
    throw error;
  }
};
