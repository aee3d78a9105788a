import type { Message, NodeId, ReadState } from '../../../../../durable-objects/raft/types.ts';
import { Cluster } from './cluster.ts';

const DATA = Uint8Array.of(1);

/** Replica 1 leads, and all have its first entry. */
export function elected(
  voters = [1, 2, 3],
  learners: NodeId[] = [],
  pairsWith = (_: NodeId) => true,
  random = (id: NodeId) => id / 10,
) {
  const cluster = new Cluster({ pairsWith }, (id) => () => random(id));
  const reads = new Map<number, ReadState>();
  const work = (id: NodeId) => {
    while (cluster.node(id).hasReady()) {
      for (const read of cluster.take(id).readStates) reads.set(read.context, read);
      cluster.finish(id);
    }
  };
  const workAll = () => {
    for (const { id } of cluster.running()) work(id);
  };
  /** Half a round trip. */
  const hop = (passes = (_: Message) => true) => {
    workAll();
    for (const message of cluster.pick(passes)) cluster.node(message.to).step(message, cluster.now);
    workAll();
  };
  const hopsUntil = (holds: () => boolean) => {
    for (let hops = 0; hops < 10; hops++, hop()) if (holds()) return hops;
    throw new Error('it never holds');
  };
  const settle = () => {
    for (let hops = 0; hops < 12; hops++) hop();
  };
  cluster.addMembers(voters, learners);
  cluster.node(1).campaign(0);
  settle();
  const propose = () => (cluster.node(1).propose(DATA, cluster.now) as { index: number }).index;
  return { cluster, reads, work, hop, hopsUntil, settle, propose };
}
