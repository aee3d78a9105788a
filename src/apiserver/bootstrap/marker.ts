/** The record that says that a tenant is bootstrapped, and which settings its objects reflect. */

import type { KeyspaceView } from '../../keyspace/shared/view.ts';
import { type LoopName, loopNames, WORKLOAD_QUEUES } from '../../protocol/services/control-loops.ts';
import { resyncOperation } from '../../protocol/services/controller-work.ts';
import { type Operation, PLAIN_META, type StoredRecord } from '../../protocol/storage/keyspace.ts';
import { jsonBytes, parseJsonBytes } from '../../util/json-bytes.ts';
import { isGatedLoop, runsLoop } from '../config/active-loops.ts';
import { rootCA } from '../config/agents.ts';
import { apisDigest, digest, MARKER } from '../config/bootstrap-marker.ts';
import { runsWorkloads, workloadFields } from '../config/fields/workloads.ts';
import type { Config } from '../config/index.ts';
import { servedDomain } from '../config/ingress-names.ts';
import { authenticationData } from './objects.ts';

/** Raised whenever the objects change: tenants of an older version get what they miss. */
export const VERSION = 1;

/** Digests of the settings that stored objects depend on, and the loops that have seen every object. */
export interface Synced {
  server: string;
  serverCA: string;
  apis: string;
  loops: LoopName[];
  /** Absent while the workload controllers are off. Covers their names, so that a new one sees the existing objects. */
  workloads?: string;
  /** Absent while `ingress` is off. */
  ingress?: string;
  /** Present with `ingress`. A release that serves no HTTPRoutes omits it, so the upgrade gives them their status. */
  routes?: true;
  gatewayApi?: true;
}

interface Marker {
  version: number;
  /** Absent in data of the first release. */
  synced?: Synced;
}

/**
 * Gated loops, `routes` and `gatewayApi` are stored beside `synced`. A release that does not know them compares all of
 * `synced` with its own, so two releases would keep rewriting the marker.
 */
interface StoredMarker extends Marker, Pick<Synced, 'routes' | 'gatewayApi'> {
  gatedLoops?: LoopName[];
}

export function syncedFor(config: Config): Synced {
  const { serviceClusterIPRange, kubernetesServiceNodePort, endpointReconcilerType, advertiseAddress, securePort } =
    config;
  const network = [
    serviceClusterIPRange,
    kubernetesServiceNodePort,
    endpointReconcilerType,
    advertiseAddress,
    securePort,
    ...(config.agents?.serveEndpoint ? ['agents'] : []),
  ];
  return {
    server: digest(network, authenticationData({ config })),
    serverCA: digest(rootCA(config)),
    apis: apisDigest(config),
    loops: loopNames.filter((loop) => runsLoop(config, loop)),
    ...(runsWorkloads(config) && {
      workloads: digest(
        // Earlier releases lack these settings and that queue, and must get the same digest.
        Object.keys(workloadFields)
          .filter((name) => (name !== 'strictSimulation' && name !== 'simulatedMetrics') || config[name])
          .map((name) => config[name as keyof Config]),
        // The later ones run at every resync, so earlier releases keep the same digest.
        WORKLOAD_QUEUES.slice(0, WORKLOAD_QUEUES.indexOf('workload-health')),
      ),
    }),
    ...(config.ingress !== 'off' && { ingress: digest(servedDomain(config)), routes: true }),
    ...(config.gatewayApi && { gatewayApi: true }),
  };
}

export const isSynced = (synced: Synced | undefined, config: Config): boolean =>
  JSON.stringify(synced) === JSON.stringify(syncedFor(config));

export function parseMarker(record: StoredRecord | undefined): Marker | undefined {
  if (record === undefined) return undefined;
  const { version, synced, gatedLoops = [], routes, gatewayApi } = parseJsonBytes<StoredMarker>(record.value);
  if (synced === undefined) return { version };
  return { version, synced: { ...synced, loops: [...synced.loops, ...gatedLoops], routes, gatewayApi } };
}

export function markerOperation(synced: Synced | undefined): Operation {
  const { loops = [], gatedLoops } = Object.groupBy(synced?.loops ?? [], (loop) =>
    isGatedLoop(loop) ? 'gatedLoops' : 'loops',
  );
  const { routes, gatewayApi, ...known } = synced ?? {};
  const value = jsonBytes({ version: VERSION, synced: synced && { ...known, loops }, gatedLoops, routes, gatewayApi });
  return { type: 'put', key: MARKER, value, meta: PLAIN_META };
}

/** Requests a resync if the settings changed without a write, or in any case after a restart. The check wakes no replica. */
export async function resyncIfStale(keyspace: KeyspaceView, config: Config, restarted: boolean): Promise<void> {
  const marker = parseMarker((await keyspace.passive.records.get([MARKER], { type: 'linearizable' })).records[0]);
  if (marker === undefined || (!restarted && isSynced(marker.synced, config))) return;
  await keyspace.records.propose({ conditions: [], operations: [resyncOperation()] });
}
