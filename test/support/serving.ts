/** A local server or the edge rig, with clusters that serve Ingresses through a real agent. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client as ApiClient } from '../../src/cli/shared/client.ts';
import { connectionOf } from '../../src/local/kubeconfig/webhook.ts';
import { startRig } from '../edge/rig/rig.ts';
import { buildCommand, gunwale, startAgent, stateFolder } from './agents.ts';
import type { Client } from './ingress.ts';
import { startLocalCluster } from './local-cluster.ts';

export const SERVERS = ['the local server', 'the edge rig'] as const;

async function start(resources: AsyncDisposableStack, server: (typeof SERVERS)[number]) {
  if (server === 'the edge rig')
    return resources.adopt(await startRig({ rtt: 2, ingressDomain: 'ingress.localhost' }), (rig) => rig.stop());
  const local = await startLocalCluster([]);
  resources.defer(() => local.stop().then(local.remove));
  const data = join(local.folder, 'data');
  return { operatorKubeconfig: join(data, 'operator.kubeconfig'), ca: readFileSync(join(data, 'pki/ca.crt'), 'utf8') };
}

export async function startServing(resources: AsyncDisposableStack, server: (typeof SERVERS)[number]) {
  buildCommand();
  const deployment = await start(resources, server);
  async function run(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await gunwale(deployment, ...args);
    if (code !== 0) throw new Error(stderr);
    return stdout.trim();
  }
  /** Its node is named `one`. */
  async function createCluster(name: string, mode: 'public' | 'private'): Promise<Client> {
    await run('cluster', 'create', name, `--ingress=${mode}`);
    const file = join(stateFolder(resources), 'kubeconfig');
    writeFileSync(file, await run('cluster', 'kubeconfig', name));
    await startAgent(resources, (await run('node', 'token', name, '--node=one')).split(' ').slice(1));
    const api = new ApiClient(connectionOf('kubeconfig', file));
    return { json: (path, { body, method = body ? 'POST' : 'GET' } = {}) => api.json(method, path, body as object) };
  }
  return { ca: deployment.ca, run, createCluster };
}

export type Serving = Awaited<ReturnType<typeof startServing>>;
