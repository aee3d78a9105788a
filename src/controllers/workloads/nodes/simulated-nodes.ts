/** Generates the nodes of `--simulated-nodes`, and reports the status of every node that is labelled as simulated. */

import { MAX_SIMULATED_NODES } from '../../../apiserver/config/fields/workloads.ts';
import type { Config } from '../../../apiserver/config/index.ts';
import { nameOf } from '../../../apiserver/resources/change.ts';
import { isDeleting } from '../../../apiserver/resources/controlled.ts';
import { KUBELET } from '../../../apiserver/resources/pod-warnings.ts';
import { isStopped } from '../../../apiserver/resources/simulation/stopped.ts';
import { at, condition, mapOf, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import {
  COPIED_NODES,
  generatedIndex,
  isCopiedNode,
  isSimulated,
  SUBNET,
  simulatedIndex,
  subnetOf,
} from '../../../machinery/meta/simulation.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import { collectPods } from '../../pod-collector.ts';
import { type ControllerClient, core } from '../../runtime/client.ts';
import { pathOf } from '../../runtime/connection.ts';
import { warn } from '../../runtime/events.ts';
import { againIn, type Outcome } from '../../runtime/outcome.ts';
import { readList } from '../../runtime/views.ts';
import { tryWrite, writeAll } from '../../runtime/write.ts';
import { isRenewed } from '../standby.ts';
import { syncMetricsRole } from './metrics-role.ts';
import { assignSubnets, type Candidate } from './node-subnets.ts';
import { generatedNode, healthyConditions, kubeletVersion, registered, resumedConditions } from './node-template.ts';
import { conditionsOf, nodes, stamp, timeOf, withCondition } from './objects.ts';

/** Only while a real kube-controller-manager runs, which would declare the nodes dead after 50 s. */
const HEARTBEAT_MS = 15_000;
/** A user's node may be large. */
const PARALLEL_NODES = 4;
const OVER_LIMIT = 'SimulatedNodeLimit';

interface Summary extends Candidate {
  /** Of a generated node. */
  index: number | undefined;
  /** The kubelet's version, of a generated node. */
  version: string | undefined;
  ready: { reason: string; heartbeatAt: number };
  isStopped: boolean;
  isCopied: boolean;
  isDeleting: boolean;
  isSimulated: boolean;
}

function summarize(node: KubeObject): Summary | undefined {
  if (!isSimulated(node) && simulatedIndex(nameOf(node)) === undefined) return undefined;
  const [ready, index] = [condition(conditionsOf(node), 'Ready'), generatedIndex(node)];
  return {
    name: nameOf(node),
    createdAt: timeOf(node.metadata.creationTimestamp),
    subnet: subnetOf(node),
    index,
    version: index === undefined ? undefined : text(at(node, 'status', 'nodeInfo', 'kubeletVersion')),
    ready: {
      reason: ready === undefined ? 'NodeStatusNeverUpdated' : text(ready.reason),
      heartbeatAt: timeOf(ready?.lastHeartbeatTime),
    },
    isStopped: isStopped(node),
    isCopied: isCopiedNode(node),
    isDeleting: isDeleting(node),
    isSimulated: isSimulated(node),
  };
}

export async function copiedNodeCount(cluster: ControllerClient): Promise<number> {
  const namespace = await cluster.get(core('namespaces'), '', 'kube-system');
  return Number(namespace?.metadata.annotations?.[COPIED_NODES]) || 0;
}

const limitOf = ({ limits }: Config): number => Math.min(limits?.simulatedNodes ?? Infinity, MAX_SIMULATED_NODES);

type Write = (node: KubeObject) => Promise<void>;

/** A condition that a user has set stays, so that failures can be simulated. So does that of a copied node. */
const hasRecovered = ({ ready: { reason }, isCopied, isStopped }: Summary): boolean =>
  isStopped || reason === OVER_LIMIT || (!isCopied && ['NodeStatusUnknown', 'NodeStatusNeverUpdated'].includes(reason));

function statusReport(
  cluster: ControllerClient,
  summary: Summary,
  subnet: number,
  isMonitored: boolean,
): Write | undefined {
  const {
    now,
    connection: { config },
  } = cluster;
  const version = kubeletVersion(config.kubernetesVersion);
  const isOutdated = summary.version !== undefined && summary.version !== version;
  const owesHeartbeat = isMonitored && now - summary.ready.heartbeatAt >= HEARTBEAT_MS;
  if (summary.subnet === subnet && !hasRecovered(summary) && !owesHeartbeat && !isOutdated) return undefined;
  return (found) => {
    const node = summary.isCopied || summary.index !== undefined ? found : registered(found, subnet, config, now);
    const status = {
      ...mapOf(node.status),
      ...(isOutdated && { nodeInfo: { kubeletVersion: version } }),
    } as JsonObject;
    if (isStopped(node)) status.conditions = resumedConditions(conditionsOf(node), now);
    else if (hasRecovered(summary)) status.conditions = healthyConditions(conditionsOf(node), now);
    else if (owesHeartbeat)
      status.conditions = conditionsOf(node).map((one) => ({ ...one, lastHeartbeatTime: stamp(now) }));
    const metadata =
      summary.index === undefined ? { labels: node.metadata.labels, annotations: { [SUBNET]: String(subnet) } } : {};
    return cluster.patch(nodes, node, { metadata, status }, 'status');
  };
}

function refusal(cluster: ControllerClient, { subnet, ready }: Summary): Write | undefined {
  if (subnet === undefined && ready.reason === OVER_LIMIT) return undefined;
  const message = `the cluster has reached its limit of ${limitOf(cluster.connection.config)} simulated nodes (--simulated-node-limit)`;
  return async (node) => {
    const conditions = withCondition(
      conditionsOf(node),
      { type: 'Ready', status: 'False', reason: OVER_LIMIT, message },
      cluster.now,
    );
    await cluster.patch(
      nodes,
      node,
      { metadata: { annotations: { [SUBNET]: null } }, status: { conditions } },
      'status',
    );
    await warn(cluster, node, { component: KUBELET, reason: OVER_LIMIT, message, once: true });
  };
}

async function apply(
  cluster: ControllerClient,
  writes: readonly [name: string, write: Write | undefined][],
): Promise<void> {
  const due = writes.filter(([, write]) => write !== undefined);
  await writeAll(
    cluster,
    due,
    async ([name, write]) => {
      const node = await cluster.get(nodes, '', name);
      if (node !== undefined && isSimulated(node)) await tryWrite(cluster, node, KUBELET, () => write!(node));
    },
    { maxPending: PARALLEL_NODES },
  );
}

export async function syncSimulatedNodes(cluster: ControllerClient): Promise<Outcome> {
  const { config } = cluster.connection;
  const all = await readList(cluster, { name: 'simulated-nodes', resource: nodes, filter: {}, summarize });
  const wanted = new Set(
    [...Array(config.simulatedNodes).keys()].slice(config.simulatedNodes > 0 ? await copiedNodeCount(cluster) : 0),
  );
  const missing = wanted.difference(new Set(all.map(({ name }) => simulatedIndex(name))));
  const {
    generated = [],
    surplus = [],
    added = [],
  } = Object.groupBy(
    all.filter((node) => node.isSimulated),
    ({ index }) => {
      if (index === undefined) return 'added';
      return wanted.has(index) ? 'generated' : 'surplus';
    },
  );
  const isMonitored = wanted.size + added.length > 0 && (await isRenewed(cluster, 'kube-controller-manager'));
  const due = isMonitored ? cluster.now + HEARTBEAT_MS : Infinity;
  const subnets = assignSubnets(added, limitOf(config) - generated.length - missing.size);
  await apply(
    cluster,
    [...generated, ...added].map((node) => {
      const subnet = node.index ?? subnets.get(node.name);
      return [
        node.name,
        subnet === undefined ? refusal(cluster, node) : statusReport(cluster, node, subnet, isMonitored),
      ];
    }),
  );
  const removed = surplus.filter((node) => !node.isDeleting);
  await apply(
    cluster,
    removed.map(({ name }) => [name, (node) => cluster.delete(nodes, node)]),
  );
  // These nodes will not come back, so their pods need not wait for the pod collector.
  for (const { name } of removed) await collectPods(cluster, `orphaned/${name}`);
  await writeAll(cluster, [...missing], async (index) => {
    const node = generatedNode(index, config, cluster.now);
    await tryWrite(cluster, node, KUBELET, () => cluster.api.create(pathOf(nodes, ''), node));
  });
  await syncMetricsRole(cluster);
  if (missing.size > 0 || !isMonitored)
    await cluster.enqueue([controllerWork('simulated-volume'), controllerWork('simulated-load-balancer')]);
  return againIn(due - cluster.now);
}
