/**
 * Decides which nodes a host runs. All nodes of a cluster share one host, because their pods must reach each other. A
 * cluster stays with that host until it has no nodes, because its volumes are there.
 */

import { digest } from '../../apiserver/config/bootstrap-marker.ts';
import type { PolicyBundle } from '../../apiserver/policy/bundle.ts';
import { remainingMs } from '../../apiserver/policy/issued-credentials.ts';
import { type ClusterObject, isReady } from '../../apiserver/tenants/cluster-resource.ts';
import {
  type HostGrant,
  type HostSync,
  LOCAL_HOST,
  NODES_ASKED_BY_ANNOTATION,
  type NodeReport,
} from '../../apiserver/tenants/node-hosts.ts';
import { annotatedOwner, OPERATOR } from '../lifecycle/objects.ts';
import type { Condition } from '../lifecycle/status.ts';
import { nodesCondition, OFFLINE_NODES } from './conditions.ts';

/** `preferred`: the hosts to which it leaves the clusters that they serve. */
export type Host = HostGrant & { preferred: readonly HostGrant[] };

export interface Placement {
  cluster: ClusterObject;
  /** How many nodes to run. Undefined if the host does not get the cluster. */
  nodes: number | undefined;
  condition: Condition | undefined;
}

/** A node is root on its host, so a local server runs none for other owners. */
export const LOCAL_GRANT: HostGrant = { name: LOCAL_HOST, owners: [OPERATOR], clusters: [] };

/** The hosts that have a valid credential in `system`. */
export const grantsOf = ({ credentials }: PolicyBundle, now: Date): HostGrant[] =>
  [...credentials.values()].flatMap((one) => (remainingMs(one, now) > 0 ? (one.host ?? []) : []));

export const nodesAskedBy = ({ metadata }: ClusterObject): string | undefined =>
  metadata.annotations?.[NODES_ASKED_BY_ANNOTATION];

export const localHostRemedy = (cluster: string): string =>
  `To allow them there, run "kubectl annotate --overwrite clusters.tenancy.gunwale.dev ${cluster} ${NODES_ASKED_BY_ANNOTATION}=" in cluster system`;

export function covers({ name: host, owners, clusters }: HostGrant, cluster: ClusterObject): boolean {
  const [{ name }, owner = ''] = [cluster.metadata, annotatedOwner(cluster)];
  if (host === LOCAL_HOST && name === 'default') return true;
  return (
    owners.some((pattern) => (pattern.endsWith('*') ? owner.startsWith(pattern.slice(0, -1)) : owner === pattern)) ||
    clusters.some((named) => named.name === name && named.owner === owner)
  );
}

export const serves = (grant: HostGrant, cluster: ClusterObject): boolean =>
  covers(grant, cluster) && (grant.name !== LOCAL_HOST || nodesAskedBy(cluster) === undefined);

/** A local server has one host, whose id changes in a copy of its data folder. */
export const isClaimedBy = ({ name }: HostGrant, id: string, { status }: ClusterObject): boolean =>
  status?.nodeHost?.name === name && (status.nodeHost.id === id || name === LOCAL_HOST);

/** `start --nodes` means this machine, unless a host was given `default` by name. */
export const isLeftTo = (other: HostGrant, cluster: ClusterObject): boolean =>
  serves(cluster.metadata.name === 'default' ? { ...other, owners: [] } : other, cluster);

const awaiting = ({ name }: HostGrant): Condition =>
  nodesCondition(
    'NoHost',
    `host ${name} serves this cluster, but is not running or has no room. To run the nodes on the server's machine instead, run "gunwale cluster revoke system --user gunwale:node-host:${name}" and restart the server`,
  );

const isOffline = ({ status }: ClusterObject): boolean => status?.settings?.offline === true;

/** The controller has applied the spec, and will remove these nodes when the spec no longer has them. */
const isApplied = (cluster: ClusterObject): boolean =>
  isReady(cluster) &&
  cluster.status?.observedGeneration === cluster.metadata.generation &&
  cluster.status?.nodes === cluster.spec.nodes;

/** Why a host must run none of the nodes of a cluster that it has claimed. */
function obstacleOf(grant: HostGrant, cluster: ClusterObject): Condition | undefined {
  if (cluster.spec.suspended) return nodesCondition('Suspended');
  if (isOffline(cluster)) return nodesCondition('Offline', OFFLINE_NODES);
  if (serves(grant, cluster)) return undefined;
  return nodesCondition('NoHost', `host ${grant.name} has the cluster's volumes, but no longer serves it`);
}

export const settingsDigestOf = ({ status }: ClusterObject): string => digest(status?.settings?.featureGates ?? {});

/** Otherwise the host is about to start all of the cluster's nodes. */
export const isCurrent = (report: NodeReport | undefined, cluster: ClusterObject): boolean =>
  report !== undefined &&
  report.version === cluster.status?.version &&
  [undefined, settingsDigestOf(cluster)].includes(report.settingsDigest);

function reported(host: string, cluster: ClusterObject, nodes: number, report: NodeReport | undefined): Condition {
  if (nodes < cluster.spec.nodes!)
    return nodesCondition('NoHost', `host ${host} has the cluster's volumes, and room for ${nodes} of its nodes`);
  return report?.nodes === nodes && isCurrent(report, cluster)
    ? nodesCondition(report.state, report.message)
    : nodesCondition('Starting', `host ${host} is starting the nodes`);
}

/** Running nodes keep their room. The rest goes to the host's own clusters, and then to others, oldest first. */
export function placeNodes(grant: Host, sync: HostSync, clusters: readonly ClusterObject[]): Placement[] {
  const byAge = clusters.toSorted((a, b) => a.metadata.creationTimestamp!.localeCompare(b.metadata.creationTimestamp!));
  const reports = new Map(sync.reports.map((report) => [report.uid, report]));
  let free = sync.capacity;
  const take = (wanted: number): number => {
    const taken = Math.min(wanted, free);
    free -= taken;
    return taken;
  };
  const own = byAge
    .filter((cluster) => isClaimedBy(grant, sync.id, cluster))
    .map((cluster) => {
      const [obstacle, report] = [obstacleOf(grant, cluster), reports.get(cluster.metadata.uid!)];
      return {
        cluster,
        obstacle,
        report,
        kept: obstacle ? 0 : take(Math.min(report?.nodes ?? 0, cluster.spec.nodes!)),
      };
    });
  const placements = own.map(({ cluster, obstacle, report, kept }): Placement => {
    if (obstacle !== undefined) return { cluster, nodes: 0, condition: obstacle };
    if (!isApplied(cluster)) return { cluster, nodes: kept, condition: undefined };
    const nodes = kept + take(cluster.spec.nodes! - kept);
    return { cluster, nodes, condition: reported(grant.name, cluster, nodes, report) };
  });
  for (const cluster of sync.isStopping ? [] : byAge) {
    const { spec, status } = cluster;
    if (status?.nodeHost !== undefined || spec.suspended || !isApplied(cluster) || !serves(grant, cluster)) continue;
    const other = grant.preferred.find((one) => isLeftTo(one, cluster));
    if (isOffline(cluster)) placements.push({ cluster, nodes: undefined, condition: obstacleOf(grant, cluster) });
    else if (other !== undefined) placements.push({ cluster, nodes: undefined, condition: awaiting(other) });
    else if (spec.nodes! <= free) {
      const nodes = take(spec.nodes!);
      placements.push({ cluster, nodes, condition: reported(grant.name, cluster, nodes, undefined) });
    }
  }
  return placements;
}
