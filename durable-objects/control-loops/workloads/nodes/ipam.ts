/** Gives each node its pod CIDRs. One item serves all nodes, so that no range is given twice. */
import { at, texts } from '../../../../src/api/fields.ts';
import { serviceRanges } from '../../../../src/config/fields/network.ts';
import { maskSizeError, podRanges } from '../../../../src/config/fields/pod-ranges.ts';
import { parseCidr } from '../../../../src/meta/cidr.ts';
import { nameOf } from '../../../../src/resources/change.ts';
import { type Cluster, pathTo } from '../../cluster.ts';
import { unlessMissing } from '../../connection.ts';
import { inform, warn } from '../../events.ts';
import { againIn, type Outcome } from '../../outcome.ts';
import { attempt, nodes } from './objects.ts';
import { freeSubnets } from './subnets.ts';

const component = 'cidrAllocator';

export async function allocatePodRanges(cluster: Cluster): Promise<Outcome> {
  const { config } = cluster.connection;
  if (!config.allocateNodeCIDRs) return 'done';
  const taken = serviceRanges(config.serviceClusterIPRange);
  const waiting: string[] = [];
  await cluster.each(nodes, {}, (node) => {
    const own = texts(at(node, 'spec', 'podCIDRs'));
    taken.push(...own);
    if (own.length === 0) waiting.push(nameOf(node));
  });
  const parsed = taken.flatMap((text) => parseCidr(text) ?? []);
  const pools = podRanges(config).map((range) => freeSubnets(range, parsed));
  // Settings that are valid one by one may still not fit together.
  const misfit = maskSizeError(config);
  let due = Infinity;
  for (const name of waiting) {
    const node = await cluster.get(nodes, '', name);
    if (node === undefined || at(node, 'spec', 'podCIDR') !== undefined) continue;
    const podCIDRs = pools.flatMap((pool) => pool.next().value ?? []);
    if (misfit !== undefined) await warn(cluster, node, { component, reason: 'CIDRAssignmentFailed', message: misfit });
    else if (podCIDRs.length < pools.length) {
      const reason = 'CIDRNotAvailable';
      await inform(cluster, node, { component, reason, message: `Node ${name} status is now: ${reason}` });
    } else {
      // No resourceVersion: a range cannot be changed once it is set, and a new node has many writers.
      const spec = { podCIDR: podCIDRs[0], podCIDRs };
      const write = (): Promise<unknown> => unlessMissing(cluster.api.mergePatch(pathTo(nodes, node), { spec }));
      due = Math.min(due, await attempt(cluster, node, component, write));
    }
  }
  return againIn(due - cluster.now);
}
