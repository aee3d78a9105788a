/** Tells kubelets how long they may cache Secrets and ConfigMaps, which grows with the number of nodes. */

import { NODE_TTL } from '../apiserver/resources/controlled.ts';
import { collectionPrefix } from '../apiserver/resources/keys.ts';
import type { KubeObject } from '../machinery/api/object.ts';
import { decodeStored } from '../machinery/codec/stored.ts';
import { controllerWork } from '../protocol/services/controller-work.ts';
import { type ControllerClient, core, pathTo } from './runtime/client.ts';
import { unlessMissing } from './runtime/connection.ts';

const nodes = core('nodes');
/** The ranges overlap, so that a cluster near a boundary does not rewrite all its nodes again and again. */
const STEPS = [
  { min: 0, max: 100, ttl: '0' },
  { min: 90, max: 500, ttl: '15' },
  { min: 450, max: 1000, ttl: '30' },
  { min: 900, max: 2000, ttl: '60' },
  { min: 1800, max: Infinity, ttl: '300' },
] as const;

const ttlOf = ({ metadata }: KubeObject): string | undefined => metadata.annotations?.[NODE_TTL];

/**
 * The first node holds the cluster's current value, and is therefore changed last. Only the item without a name changes
 * all nodes, since many nodes often come or go together.
 */
export async function annotateNodeTtl(cluster: ControllerClient, name: string): Promise<void> {
  const request = { prefix: collectionPrefix(nodes, '', []), limit: 1, consistency: { type: 'linearizable' } } as const;
  const { records, remaining = 0 } = await cluster.connection.keyspace.list(request);
  if (records[0] === undefined) return;
  const [first, count] = [decodeStored(records[0]), 1 + remaining];
  const fitting = STEPS.filter(({ min, max }) => count >= min && count <= max);
  const { ttl } = fitting.find((step) => step.ttl === ttlOf(first)) ?? fitting[0]!;
  const annotate = async (node: KubeObject | undefined): Promise<void> => {
    if (node === undefined || ttlOf(node) === ttl) return;
    await unlessMissing(
      cluster.api.mergePatch(pathTo(nodes, node), { metadata: { annotations: { [NODE_TTL]: ttl } } }),
    );
  };
  if (name !== '') {
    if ((ttlOf(first) ?? ttl) !== ttl) return cluster.enqueue([controllerWork('ttl')]);
    return annotate(await cluster.get(nodes, '', name));
  }
  await cluster.each(nodes, {}, (node) => node.metadata.name !== first.metadata.name && annotate(node));
  await annotate(first);
}
