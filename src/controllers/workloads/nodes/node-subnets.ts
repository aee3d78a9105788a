/** Decides which labelled nodes are simulated within the cluster's limit, and gives each an address range. */
import { createHash } from 'node:crypto';
import { ASSIGNED_SUBNETS } from '../../../machinery/meta/simulation.ts';
import { firstByKey } from '../../../util/lists.ts';

export interface Candidate {
  name: string;
  createdAt: number;
  subnet: number | undefined;
}

/** By name. Nodes that are simulated already come first, then the oldest. */
export function assignSubnets(candidates: readonly Candidate[], room: number): Map<string, number> {
  const { first, count } = ASSIGNED_SUBNETS;
  const chosen = candidates
    .toSorted((a, b) => Number(a.subnet === undefined) - Number(b.subnet === undefined) || a.createdAt - b.createdAt)
    .slice(0, Math.max(0, Math.min(room, count)));
  const owners = firstByKey(chosen, ({ subnet }) => subnet);
  owners.delete(undefined);
  for (const node of chosen) {
    if (owners.get(node.subnet) === node) continue;
    // By name, so that a node that is replaced gets back the range that its pods are in.
    let offset = createHash('sha256').update(node.name).digest().readUInt16BE() % count;
    while (owners.has(first + offset)) offset = (offset + 1) % count;
    owners.set(first + offset, node);
  }
  return new Map([...owners].map(([subnet, { name }]) => [name, subnet!]));
}
