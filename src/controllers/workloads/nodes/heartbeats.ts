/** A node's signs of life: the renewal of its Lease, and the heartbeat of its Ready condition. */
import { builtinRow } from '../../../apiserver/admission/lookup.ts';
import { nameOf } from '../../../apiserver/resources/change.ts';
import { keyOf } from '../../../apiserver/resources/keys.ts';
import { at, condition, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { readView } from '../../runtime/views.ts';
import { fingerprint } from '../uptime.ts';
import { type Health, healthOf } from './health.ts';
import { conditionsOf, nodes } from './objects.ts';

const leases = builtinRow('coordination.k8s.io/v1', 'leases');
const NAMESPACE = 'kube-node-lease';

export const gracePeriod = (cluster: ControllerClient): number =>
  cluster.connection.config.nodeMonitorGracePeriodSeconds * 1000;

const renewalOf = (lease: KubeObject): string => text(at(lease, 'spec', 'renewTime'));
const reportOf = (node: KubeObject): string =>
  `${node.metadata.uid} ${text(condition(conditionsOf(node), 'Ready')?.lastHeartbeatTime)}`;

/** A value that changes with each sign of life. */
export async function heartbeatOf(cluster: ControllerClient, node: KubeObject): Promise<string> {
  const lease = await cluster.get(leases, NAMESPACE, nameOf(node));
  return fingerprint(reportOf(node), lease && renewalOf(lease));
}

export interface NodeState extends Health {
  version: string;
  heartbeat: string;
}

export async function readNodes(cluster: ControllerClient): Promise<NodeState[]> {
  const all = await readView(cluster, {
    name: 'node-health',
    resource: nodes,
    filter: {},
    summarize: (node) => ({ health: healthOf(node), version: node.metadata.resourceVersion!, report: reportOf(node) }),
  });
  const renewals = await readView(cluster, {
    name: 'node-renewals',
    resource: leases,
    filter: { namespace: NAMESPACE },
    summarize: renewalOf,
  });
  return [...all.values()].map(({ health, version, report }) => {
    const heartbeat = fingerprint(report, renewals.get(keyOf(leases, NAMESPACE, health.name)));
    return { ...health, version, heartbeat };
  });
}
