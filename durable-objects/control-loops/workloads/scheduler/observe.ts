/** Reads what one run needs, and no more. */
import { builtinRow } from '../../../../src/admission/lookup.ts';
import { at, mapOf, objects, size } from '../../../../src/api/fields.ts';
import { matchesLabelSelector } from '../../../../src/api/label-selector.ts';
import type { JsonObject } from '../../../../src/api/object.ts';
import { isTerminal, nodeNameOf } from '../../../../src/resources/controlled.ts';
import { awaitsScheduling } from '../../../../src/resources/workload-triggers/scheduler.ts';
import { type Cluster, core, fieldIs } from '../../cluster.ts';
import { pods } from '../pods.ts';
import { Snapshot } from './snapshot.ts';
import { readStorage } from './storage.ts';
import { type PendingPod, type Shape, summarizeNode, summarizePending, summarizePod } from './summaries.ts';

const SPREAD_OWNERS = new Map([
  ['v1 ReplicationController', core('replicationcontrollers')],
  ['apps/v1 ReplicaSet', builtinRow('apps/v1', 'replicasets')],
  ['apps/v1 StatefulSet', builtinRow('apps/v1', 'statefulsets')],
]);

export async function readPending(cluster: Cluster): Promise<PendingPod[]> {
  const shapes = new Map<string, Shape>();
  const pending: PendingPod[] = [];
  await cluster.each(pods, { selector: fieldIs('spec.nodeName', '') }, (pod) => {
    if (awaitsScheduling(pod)) pending.push(summarizePending(pod, shapes));
  });
  return pending;
}

async function ownerSelector(cluster: Cluster, { namespace, owner }: Shape): Promise<JsonObject> {
  const resource = SPREAD_OWNERS.get(`${owner?.apiVersion} ${owner?.kind}`);
  const selector = mapOf(resource && at(await cluster.get(resource, namespace, owner!.name), 'spec', 'selector'));
  return resource?.group === '' ? { matchLabels: selector } : selector;
}

async function readSiblings(cluster: Cluster, snapshot: Snapshot, shapes: readonly Shape[]): Promise<void> {
  const defaulted = shapes.filter(({ spec, labels }) => size(spec.topologySpreadConstraints) === 0 && size(labels) > 0);
  for (const [namespace, members] of Map.groupBy(defaulted, (shape) => shape.namespace)) {
    const services: JsonObject[] = [];
    await cluster.each(core('services'), { namespace }, (one) => services.push(mapOf(at(one, 'spec', 'selector'))));
    for (const owned of Map.groupBy(members, ({ owner }) => JSON.stringify(owner)).values()) {
      const owner = await ownerSelector(cluster, owned[0]!);
      for (const shape of owned) {
        const selecting = services.filter((matchLabels) => matchesLabelSelector({ matchLabels }, shape.labels));
        const matchLabels: JsonObject = Object.assign({}, ...selecting, owner.matchLabels);
        const matchExpressions = objects(owner.matchExpressions);
        if (size(matchLabels) + matchExpressions.length > 0)
          snapshot.siblings.set(shape, { matchLabels, matchExpressions });
      }
    }
  }
}

export async function readSnapshot(cluster: Cluster, pending: readonly PendingPod[]): Promise<Snapshot> {
  const snapshot = new Snapshot();
  await cluster.each(core('nodes'), {}, (node) => snapshot.nodes.set(node.metadata.name!, summarizeNode(node)));
  if (snapshot.nodes.size === 0) return snapshot;
  const known = new Map<string, Shape>();
  await cluster.each(pods, {}, (pod) => {
    const node = snapshot.nodes.get(nodeNameOf(pod));
    if (node !== undefined && !isTerminal(pod)) snapshot.add(summarizePod(pod, known), node);
  });
  for (const pod of pending) snapshot.nominate(pod, pod.nominated);

  const shapes = [...new Set(pending.map(({ shape }) => shape))];
  const all = [...shapes, ...known.values()];
  if (all.some(({ terms }) => terms.some(({ namespaceSelector }) => size(namespaceSelector) > 0))) {
    await cluster.each(core('namespaces'), {}, ({ metadata }) =>
      snapshot.namespaceLabels.set(metadata.name!, metadata.labels ?? {}),
    );
  }
  const highest = shapes.reduce((most, { priority }) => Math.max(most, priority), -Infinity);
  if (all.some(({ priority }) => priority < highest)) {
    await cluster.each(builtinRow('policy/v1', 'poddisruptionbudgets'), {}, ({ metadata, spec, status }) =>
      snapshot.budgets.push({ metadata: { namespace: metadata.namespace! }, spec, status }),
    );
  }
  if (snapshot.nodes.size > 1) await readSiblings(cluster, snapshot, shapes);
  await readStorage(cluster, snapshot.storage, shapes);
  return snapshot;
}
