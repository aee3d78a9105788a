/** `gunwale/testing`. It runs in the test process, so it sets no timers, which tests may fake, and needs only Node.js 20. */
import type { Cluster, ClusterOptions } from './api.cjs';
import { Attachment } from './attachment.ts';
import type { Connection } from './connection.ts';
import type { Call, ClusterAddress } from './messages.ts';
import { ServerProcess, serverNode } from './server-process.ts';

/** Where a sandbox lacks the symbol, transpilers look for this one. */
const DISPOSE: typeof Symbol.asyncDispose = Symbol.asyncDispose ?? Symbol.for('Symbol.asyncDispose');

export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  checkOptions(options);
  const start: Call = { method: 'start', options: { ...options } };
  return open(new ServerProcess(await serverNode()), start);
}

export async function attachCluster(handle: string | undefined): Promise<Cluster> {
  if (typeof handle !== 'string')
    throw new TypeError('attachCluster needs the handle of a cluster. Has the global setup passed it on?');
  return open(new Attachment(handle), { method: 'attach' });
}

async function open(server: Connection, first: Call): Promise<Cluster> {
  try {
    const address = await server.call(first);
    return clusterOf(server, address!, () => server.stop());
  } catch (error) {
    await server.stop();
    throw error;
  }
}

/** Other values would be lost or changed on their way to the server, which checks the rest. */
function checkOptions(options: unknown): void {
  if (typeof options !== 'object' || options === null || Array.isArray(options))
    throw new TypeError('The options of startCluster must be an object, such as { simulatedNodes: 3 }.');
  const isScalar = (value: unknown): boolean =>
    typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value);
  for (const [name, value] of Object.entries(options))
    if (value !== undefined && ![value].flat().every(isScalar))
      throw new TypeError(`The option ${name} must be a string, a finite number, a boolean or an array of those.`);
}

function clusterOf(
  server: Connection,
  { name, kubeconfig, url, handle }: ClusterAddress,
  end: () => Promise<void>,
): Cluster {
  let stopped: Promise<void> | undefined;
  const stop = (): Promise<void> => (stopped ??= end());
  const clone = async (): Promise<Cluster> => {
    if (stopped !== undefined) throw new Error('The cluster was stopped.');
    const copy = (await server.call({ method: 'clone', name }))!;
    return clusterOf(server, copy, () => removeClone(server, copy.name));
  };
  return { kubeconfig, url, handle, clone, stop, [DISPOSE]: stop };
}

async function removeClone(server: Connection, name: string): Promise<void> {
  try {
    await server.call({ method: 'remove', name });
  } catch (error) {
    if (server.isRunning) throw error;
    await server.stop();
  }
}
