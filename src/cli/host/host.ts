/** `gunwale node host`: runs the nodes of a deployment's clusters on this machine. */
import { createHash } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { formatBytes } from '../../apiserver/tenants/limits.ts';
import { type HostInfo, LOCAL_HOST } from '../../apiserver/tenants/node-hosts.ts';
import { lockFolder } from '../../local/data/folder-lock.ts';
import { type NodeSettings, readAuthorities } from '../../local/flags/node-settings.ts';
import { onStopSignal } from '../../local/process/signals.ts';
import { UsageError } from '../../local/usage.ts';
import { HOST_PATH } from '../../protocol/services/node-host.ts';
import { type Client, hasStatus } from '../shared/client.ts';
import { systemClient } from '../shared/management.ts';
import { say } from '../shared/output.ts';
import { Containers } from './containers.ts';
import type { HostFlags } from './flags.ts';
import { HostIdentity, requireSameAddress } from './identity.ts';
import { NodeImages } from './node-image.ts';
import { applySettings } from './node-settings.ts';
import { NodeHost } from './reconciler.ts';

/** The node's own programs take most of it. */
const MIN_NODE_BYTES = 512 << 20;
const NEW_CREDENTIAL = 'Create one with "gunwale node host-kubeconfig".';

const revoked = (): UsageError => new UsageError(`The host's credential was revoked or has expired. ${NEW_CREDENTIAL}`);

async function grantOf(system: Client): Promise<HostInfo> {
  const grant = await system.json<HostInfo>('GET', HOST_PATH).catch((error: unknown) => {
    if (hasStatus(error, 401)) throw revoked();
    if (hasStatus(error, 404))
      throw new UsageError('The deployment is of a release without node hosts: deploy this one.');
    if (!hasStatus(error, 403)) throw error;
  });
  if (grant !== undefined && grant.name !== LOCAL_HOST) return grant;
  throw new UsageError(`The kubeconfig is not that of a node host. ${NEW_CREDENTIAL}`);
}

/** Hosts must not share an id, because each removes the volumes that are not of its own clusters. */
function stateFolder({ stateDir }: HostFlags, { name, deployment }: HostInfo): string {
  const digest = createHash('sha256').update(deployment).digest('hex').slice(0, 8);
  return join(stateDir ?? join(homedir(), '.local', 'state', 'gunwale'), `host-${name}-${digest}`);
}

export async function runHost(flags: HostFlags): Promise<void> {
  const { maxNodes, memory, nodeImage, nodeEngine } = flags;
  const memoryBytes = Math.floor(memory / maxNodes);
  if (memoryBytes < MIN_NODE_BYTES)
    throw new UsageError(`Each of ${maxNodes} nodes needs 512Mi or more: raise --memory, or lower --max-nodes.`);
  const settings: NodeSettings = {
    'node-mount': flags.nodeMount,
    'node-registry': flags.nodeRegistry,
    'node-ca': flags.nodeCa,
  };
  // A file that is missing should end the command, and not fail each node.
  applySettings(settings);
  const system = systemClient(flags);
  const grant = await grantOf(system);
  const folder = stateFolder(flags, grant);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const lock = await lockFolder(folder);
  const stop = new AbortController();
  try {
    requireSameAddress(folder, system.target.server);
    const identity = new HostIdentity(folder, say, flags.nodeVolumes);
    const authorities = (): string => readAuthorities(flags.nodeCa);
    const runtime = new Containers({
      record: identity,
      settings,
      findEngine: () => identity.engine(nodeEngine),
      images: new NodeImages(nodeImage || undefined, { onLine: say, signal: stop.signal, authorities }),
      target: () => system.target,
      memoryBytes,
      signal: stop.signal,
      inform: say,
    });
    const engine = await runtime.engine();
    const { memoryBytes: available = Infinity } = await engine.info();
    if (memory > available)
      say(
        `Warning: ${engine.name} has only ${formatBytes(available)} of memory, so full nodes will be killed. Lower --memory.`,
      );
    const served = [
      ...grant.owners.map((owner) => `owner ${owner}`),
      ...grant.clusters.map(({ name }) => `cluster ${name}`),
    ];
    say(`Host ${grant.name} serves ${served.join(', ')}.`);
    const isFatal = (error: unknown): boolean => hasStatus(error, 401);
    const host = new NodeHost({
      id: identity.id,
      capacity: maxNodes,
      system: () => system,
      runtime,
      isFatal,
      inform: say,
      warn: (line) => say(line),
    });
    onStopSignal((signal) => (stop.signal.aborted && signal !== 'SIGKILL' ? host.hurry() : stop.abort()));
    process.stdout.write(
      `Ready: up to ${maxNodes} nodes of ${formatBytes(memoryBytes)} each, with ${engine.name}. Ctrl-C stops them.\n`,
    );
    await host.run(stop.signal).catch((error: unknown) => {
      throw isFatal(error) ? revoked() : error;
    });
  } finally {
    stop.abort();
    lock.close();
  }
}
