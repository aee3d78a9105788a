/**
 * What follows a start or a change of settings. Loops learn of objects only from writes, so a loop that was off, or whose
 * settings changed, gets the work of every existing object as if that were new.
 */

import { installDefinitions } from '../apiserver/bootstrap/gateway-install.ts';
import { isSynced, markerOperation, parseMarker, type Synced, syncedFor } from '../apiserver/bootstrap/marker.ts';
import { startupWork } from '../apiserver/config/active-loops.ts';
import { MARKER } from '../apiserver/config/bootstrap-marker.ts';
import { BOOTSTRAP_TOKEN_SECRET, TOKEN_SECRET } from '../apiserver/resources/controlled.ts';
import { keyOf } from '../apiserver/resources/keys.ts';
import { workOfPut } from '../apiserver/resources/meta.ts';
import { finishRollback } from '../management/versions/leftovers.ts';
import { CONTROL_LOOPS, type LoopName } from '../protocol/services/control-loops.ts';
import { controllerWork, parseControllerWork } from '../protocol/services/controller-work.ts';
import type { ControllerClient } from './runtime/client.ts';
import { Resources } from './runtime/locate.ts';
import type { Outcome } from './runtime/outcome.ts';
import { repairServerObjects } from './server-objects.ts';
import { findStoppedNodes } from './stopped-nodes.ts';
import { catchUpWorkloads } from './workloads/standby.ts';

/** The first release did not record its loops. These are assumed to have run, which spares reading every object. */
const RELEASED_LOOPS: readonly LoopName[] = ['garbage-collector', 'clusterrole-aggregation', 'resourcequota', 'csr'];
const PUBLISH_CA: readonly LoopName[] = ['root-ca-cert-publisher', 'serviceaccount-token'];
/** A restore replaces the nodes and pods without a change of settings, and an upgrade may place or evict more of them. */
const WHOLE_CLUSTER = ['simulated-nodes', 'workload-health', 'scheduler', 'device-taint-eviction'] as const;
/** Other Secrets make no work, and can be large. */
const SECRETS = {
  labels: [],
  fields: [{ op: 'in' as const, key: 'type', values: [TOKEN_SECRET, BOOTSTRAP_TOKEN_SECRET] }],
};

function loopsBehind(before: Synced | undefined, now: Synced): LoopName[] {
  if (before === undefined) return now.loops.filter((loop) => !RELEASED_LOOPS.includes(loop));
  if (before.apis !== now.apis) return now.loops;
  const isNewCA = before.serverCA !== now.serverCA;
  return now.loops.filter((loop) => !before.loops.includes(loop) || (isNewCA && PUBLISH_CA.includes(loop)));
}

async function catchUp(cluster: ControllerClient, loops: readonly LoopName[]): Promise<void> {
  const { config } = cluster.connection;
  const behind = CONTROL_LOOPS.filter((loop) => loop.kind === 'optional' && loops.includes(loop.name));
  for (const resource of behind.length > 0 ? (await Resources.load(cluster.connection)).all() : []) {
    const name = resource.custom === undefined ? resource.resource : '*';
    const readers = behind.filter(({ inputs }) => inputs.includes(name) || inputs.includes('*'));
    const queues = new Set<string>(readers.flatMap<string>((loop) => loop.queues));
    if (queues.size === 0) continue;
    const filter = name === 'secrets' && !queues.has('garbage-collector') ? { selector: SECRETS } : {};
    await cluster.enqueueFor(resource, filter, (object) =>
      workOfPut(
        keyOf(resource, object.metadata.namespace ?? '', object.metadata.name!),
        object,
        undefined,
        undefined,
        config,
      ).filter((work) => queues.has(parseControllerWork(work)?.controller ?? work.loop)),
    );
  }
}

export async function resync(cluster: ControllerClient): Promise<Outcome> {
  const { config, keyspace } = cluster.connection;
  await finishRollback(keyspace, config, cluster.pause);
  const before = parseMarker((await keyspace.get([MARKER], { type: 'linearizable' })).records[0])?.synced;
  const now = syncedFor(config);
  const outcome = await repairServerObjects(cluster, before?.server === now.server ? 'start' : 'settings');
  if (now.workloads !== undefined) await cluster.enqueue(WHOLE_CLUSTER.map((queue) => controllerWork(queue)));
  else await findStoppedNodes(cluster);
  if (outcome !== 'done') return outcome;
  await cluster.enqueue(startupWork(config));
  await installDefinitions(config, keyspace, cluster.connection.now());
  if (isSynced(before, config)) return 'done';
  if (before?.ingress !== undefined && now.ingress === undefined) await cluster.enqueue([controllerWork('ingress')]);
  if (before?.workloads !== undefined && now.workloads === undefined) await cluster.connection.reportFailing('');
  await catchUp(cluster, loopsBehind(before, now));
  if (now.workloads !== undefined && (before?.workloads !== now.workloads || before.apis !== now.apis))
    await catchUpWorkloads(cluster);
  await keyspace.propose({ conditions: [], operations: [markerOperation(now)] });
  return 'done';
}
