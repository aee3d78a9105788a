/** The servers of the latency benchmark, each with three nodes that run nothing. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { writePrivately } from '../../../src/local/files/files.ts';
import { untilNodesReady } from '../../../src/local/node-readiness.ts';
import { DEFAULT_REGIONS } from '../../edge/rig/platform/index.ts';
import { startRig } from '../../edge/rig/rig.ts';
import { systemOf } from '../../edge/rig/support/tenants.ts';
import { referenceWithNodes } from '../preview-servers.ts';
import { startRelay } from './relay.ts';

const NODES = 3;
/** Enough for an isolate to load the policy and find its nearest replica. */
const WARMING_REQUESTS = 4;

export interface Site {
  kubeconfig: string;
  /** Undefined for the reference, which has no management API. */
  operatorKubeconfig?: string;
  /** Moves the clients to a region. Any other name makes each request go to the next region. */
  moveTo(client: string): void;
  stop(): Promise<void>;
}

export async function rigSite(rtt: number): Promise<Site> {
  const rig = await startRig({ rtt, settings: { simulatedNodes: NODES } });
  await untilNodesReady({ get: (path) => rig.json(path) }, NODES, new AbortController().signal);
  for (let i = 0; i < WARMING_REQUESTS; i++)
    await Promise.all(
      DEFAULT_REGIONS.flatMap((region) =>
        [rig, systemOf(rig)].map((api) => api.json('/api/v1/namespaces', { region })),
      ),
    );
  return {
    kubeconfig: rig.kubeconfig,
    operatorKubeconfig: rig.operatorKubeconfig,
    moveTo: (client) => rig.pin(DEFAULT_REGIONS.find((region) => region === client)),
    stop: () => rig.stop(),
  };
}

/** Only clients go through the relay. The controllers, the nodes and etcd are beside kube-apiserver. */
export async function referenceSite(rtt: number, folder: string): Promise<Site> {
  const server = await referenceWithNodes(folder, NODES);
  const config = JSON.parse(readFileSync(server.kubeconfig, 'utf8')) as { clusters: [{ cluster: { server: string } }] };
  const [{ cluster }] = config.clusters;
  const relay = await startRelay(Number(new URL(cluster.server).port), rtt);
  cluster.server = `https://127.0.0.1:${relay.port}`;
  const kubeconfig = join(folder, 'relay.kubeconfig');
  writePrivately(kubeconfig, JSON.stringify(config));
  return {
    kubeconfig,
    moveTo: () => undefined,
    stop() {
      relay.close();
      return server.stop();
    },
  };
}
