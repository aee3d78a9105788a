/** Upstream's version skew policy for kubelets. */

import { at, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { isContainerNode } from '../../machinery/meta/container-nodes.ts';
import { isSimulated } from '../../machinery/meta/simulation.ts';
import { isRollback, type VersionChange } from './change.ts';
import { displayName } from './objects.ts';

const MAX_MINORS_OLDER = 3;

const minorOf = (version: string): number => Number(/^v?1\.(\d{1,4})\b/.exec(version)?.[1]);

/** A skew that the change reduces is only reported. Simulated nodes and container nodes follow the cluster's version. */
export function kubeletSkew(change: VersionChange, node: KubeObject): { message: string; blocks: boolean } | undefined {
  const [kubelet, server] = [text(at(node, 'status', 'nodeInfo', 'kubeletVersion')), change.to.kubernetesVersion];
  const older = minorOf(server) - minorOf(kubelet);
  if (isSimulated(node) || isContainerNode(node) || !(older < 0 || older > MAX_MINORS_OLDER)) return undefined;
  const relation = older < 0 ? 'newer' : `more than ${MAX_MINORS_OLDER} minor releases older`;
  return {
    message: `${displayName(node)}: kubelet ${JSON.stringify(kubelet.slice(0, 40))} is ${relation} than ${server}`,
    blocks: older < 0 === isRollback(change),
  };
}
