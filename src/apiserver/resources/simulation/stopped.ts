/** How simulated nodes and their pods show that nothing plays them, and what brings them back. */
import { at, condition, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { generatedIndex, isCopiedNode } from '../../../machinery/meta/simulation.ts';
import { nameOf } from '../change.ts';

/** Of the Ready condition of such a node's pods. */
export const STOPPED_REASON = 'SimulationStopped';
/** Stored nodes are recognized by these words. */
const STOPPED = 'The simulation is stopped';

export function isStopped(node: KubeObject): boolean {
  const ready = condition(at(node, 'status', 'conditions'), 'Ready');
  return ready?.status === 'Unknown' && text(ready.message).startsWith(STOPPED);
}

interface StoppedNode {
  name: string;
  index: number | undefined;
  isCopied: boolean;
}

export const stoppedAs = (node: KubeObject): StoppedNode => ({
  name: nameOf(node),
  index: generatedIndex(node),
  isCopied: isCopiedNode(node),
});

/** The flag and the setting with which all these nodes work again. A lower number would delete some. */
export function remedyFor(nodes: readonly StoppedNode[]): { flag: string; setting: string } {
  const copied = nodes.filter(({ isCopied }) => isCopied).length;
  const count = nodes.reduce((most, { index = -1 }) => Math.max(most, index + 1), copied);
  return count === 0
    ? { flag: '--workload-controllers', setting: 'workloadControllers: true' }
    : { flag: `--simulated-nodes ${count}`, setting: `simulatedNodes: ${count}` };
}

export function stoppedMessage(nodes: readonly StoppedNode[]): string {
  const { flag, setting } = remedyFor(nodes);
  return `${STOPPED}, so no pod starts here. To resume it, give the cluster ${flag} (the setting ${setting}).`;
}
