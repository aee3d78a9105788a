/** Keeps a snapshot equal to the stored nodes, bound pods and namespaces, by applying their differences. */

import type { Features } from '../../../machinery/api/features.ts';
import { at, size } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { type ControllerClient, core } from '../../runtime/client.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import type { Difference } from '../../runtime/view-snapshot.ts';
import { ViewCursor } from '../../runtime/views.ts';
import { HEAP } from './counts.ts';
import { PendingShapes } from './pending-shapes.ts';
import { Snapshot } from './snapshot.ts';
import { type Labels, type Pod, slimNode, summarizeNode } from './summaries.ts';
import { type Bound, boundPods, viewOf } from './views.ts';

/** With more differences, counting again is cheaper than testing each pod against every kept count. */
const MAX_COUNTED_DIFFERENCES = 1_024;

export class FollowedCluster {
  readonly snapshot: Snapshot;
  readonly shapes: PendingShapes = new PendingShapes();
  readonly #nodes = new ViewCursor<KubeObject>();
  readonly #bound = new ViewCursor<Bound>();
  readonly #namespaces = new ViewCursor<{ name: string; labels: Labels }>();
  /** Bound pods by the name of their node, while that does not exist. */
  readonly #strays = new Map<string, Set<Pod>>();

  constructor(features: Features) {
    this.snapshot = new Snapshot(features);
  }

  get bytes(): number {
    let bytes = this.snapshot.bytes + this.shapes.bytes;
    for (const pods of this.#strays.values()) bytes += HEAP.mapEntry + HEAP.collection + HEAP.setEntry * pods.size;
    return bytes;
  }

  isBound(key: string): boolean {
    return this.#bound.summaries.has(key);
  }

  async followNodes(cluster: ControllerClient): Promise<void> {
    const differences = await this.#nodes.advance(cluster, viewOf(cluster, core('nodes'), {}, slimNode));
    await cluster.meter.run(this.#applyNodes(differences));
  }

  async followPods(cluster: ControllerClient): Promise<void> {
    await cluster.meter.run(this.#applyPods(await this.#bound.advance(cluster, boundPods(cluster))));
  }

  async followNamespaces(cluster: ControllerClient): Promise<void> {
    const view = viewOf(cluster, core('namespaces'), {}, ({ metadata: { name = '', labels = {} } }) => ({
      name,
      labels,
    }));
    const { namespaceLabels, placed } = this.snapshot;
    for (const { before, after } of await this.#namespaces.advance(cluster, view)) {
      if (after === undefined) namespaceLabels.delete(before!.name);
      else namespaceLabels.set(after.name, after.labels);
      placed.forgetCounts();
    }
  }

  *#applyNodes(differences: readonly Difference<KubeObject>[]): Sliced<void> {
    const { snapshot } = this;
    for (const { before, after } of differences) {
      yield 100 * (1 + size(at(after, 'status', 'allocatable')));
      const name = (after ?? before)!.metadata.name!;
      if (after === undefined) {
        for (const pod of [...snapshot.nodes.get(name)!.pods]) {
          yield 0;
          this.#unbind(pod, name);
          this.#addStray(pod, name);
        }
        snapshot.deleteNode(name);
        continue;
      }
      snapshot.setNode(summarizeNode(after));
      for (const pod of this.#strays.get(name) ?? []) {
        yield 0;
        this.#bind(pod, name);
      }
      this.#strays.delete(name);
    }
    if (differences.every(({ before }) => before !== undefined)) return;
    // Ties go to the first node, so the order is that of the keys and not that of arrival.
    yield 20 * snapshot.nodes.size;
    snapshot.orderNodes(this.#nodes.summaries.values().map(({ metadata }) => metadata.name!));
  }

  *#applyPods(differences: readonly Difference<Bound>[]): Sliced<void> {
    if (differences.length > MAX_COUNTED_DIFFERENCES) this.snapshot.placed.forgetCounts();
    for (const { before, after } of differences) {
      yield 0;
      // In this order, a shape that both have stays indexed.
      if (after !== undefined) this.#bind(after, after.node);
      if (before !== undefined) this.#unbind(before, before.node);
    }
  }

  #bind(pod: Pod, name: string): void {
    const node = this.snapshot.nodes.get(name);
    if (node === undefined) this.#addStray(pod, name);
    else this.snapshot.addStored(pod, node);
  }

  #unbind(pod: Pod, name: string): void {
    const [node, strays] = [this.snapshot.nodes.get(name), this.#strays.get(name)];
    if (node !== undefined) this.snapshot.removeStored(pod, node);
    else if (strays!.delete(pod) && strays!.size === 0) this.#strays.delete(name);
  }

  #addStray(pod: Pod, name: string): void {
    this.#strays.set(name, (this.#strays.get(name) ?? new Set<Pod>()).add(pod));
  }
}
