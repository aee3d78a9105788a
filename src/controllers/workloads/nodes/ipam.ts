/** Gives each node its pod CIDRs. One item reserves them, so that none is given twice, and each node's item writes its own. */

import { serviceRanges } from '../../../apiserver/config/fields/network.ts';
import { maskSizeError, podRanges } from '../../../apiserver/config/fields/pod-ranges.ts';
import { nameOf } from '../../../apiserver/resources/change.ts';
import { at, texts } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { type Cidr, parseCidr } from '../../../machinery/meta/cidr.ts';
import { isSimulated } from '../../../machinery/meta/simulation.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import type { WorkItem } from '../../../protocol/storage/keyspace.ts';
import { type ControllerClient, pathTo } from '../../runtime/client.ts';
import { unlessMissing } from '../../runtime/connection.ts';
import { inform, warn } from '../../runtime/events.ts';
import type { Outcome } from '../../runtime/outcome.ts';
import { filterSliced } from '../../runtime/step-meter.ts';
import { readView } from '../../runtime/views.ts';
import { tryWrite } from '../../runtime/write.ts';
import { enqueueNew, nodes } from './objects.ts';
import { freeSubnets, overlap } from './subnets.ts';

const component = 'cidrAllocator';
const RESERVED = 'pod-cidrs';

/** By the uid of a node that has no ranges yet. */
type Reservations = [uid: string, podCIDRs: string[]][];

const rangesOf = (node: KubeObject): string[] => texts(at(node, 'spec', 'podCIDRs'));
const parseAll = (ranges: readonly string[]): Cidr[] => ranges.flatMap((text) => parseCidr(text) ?? []);

async function reserve(cluster: ControllerClient): Promise<void> {
  const { config } = cluster.connection;
  const view = await readView(cluster, {
    name: 'pod-cidrs',
    resource: nodes,
    filter: {},
    // Simulated pods have addresses of their own.
    summarize: (node) =>
      isSimulated(node) && rangesOf(node).length === 0
        ? undefined
        : { name: nameOf(node), uid: node.metadata.uid!, ranges: rangesOf(node) },
  });
  const all = [...view.values()];
  const taken = parseAll([...serviceRanges(config.serviceClusterIPRange), ...all.flatMap(({ ranges }) => ranges)]);
  const waiting = new Map(all.flatMap(({ uid, name, ranges }) => (ranges.length === 0 ? [[uid, name]] : [])));
  const ranges = podRanges(config);
  // A user may have given the range to another node, or changed the settings.
  const isFree = (cidr: Cidr): boolean =>
    ranges.some((range) => range.maskSize === cidr.length && overlap(range, cidr)) &&
    !taken.some((other) => overlap(cidr, other));
  const previous = (await cluster.notes.get<Reservations>(RESERVED)) ?? [];
  const pending = previous.filter(([uid]) => waiting.has(uid));
  const reserved = new Map(
    await cluster.meter.run(filterSliced(pending, ([, own]) => parseAll(own).every(isFree), 50 * taken.length)),
  );
  const used = [...taken, ...parseAll([...reserved.values()].flat())];
  const pools = ranges.map((range) => freeSubnets(range, used));
  // Settings that are valid one by one may still not fit together.
  const misfit = maskSizeError(config);
  const work = new Map<string, WorkItem>();
  for (const [uid, name] of waiting) {
    const podCIDRs = reserved.get(uid) ?? pools.flatMap((pool) => pool.next().value ?? []);
    const node = { apiVersion: 'v1', kind: 'Node', metadata: { name, uid } };
    if (misfit !== undefined)
      await warn(cluster, node, { component, reason: 'CIDRAssignmentFailed', message: misfit, once: true });
    else if (podCIDRs.length < pools.length) {
      const reason = 'CIDRNotAvailable';
      await inform(cluster, node, { component, reason, message: `Node ${name} status is now: ${reason}`, once: true });
    } else {
      reserved.set(uid, podCIDRs);
      work.set(`${uid} ${podCIDRs}`, controllerWork('node-ipam', name));
    }
  }
  await cluster.notes.set(RESERVED, reserved.size > 0 ? [...reserved] : undefined);
  await enqueueNew(cluster, RESERVED, work);
}

/** Items are empty, or the name of a node. */
export async function allocatePodRanges(cluster: ControllerClient, name: string): Promise<Outcome> {
  if (!cluster.connection.config.allocateNodeCIDRs) return 'done';
  if (name === '') return reserve(cluster).then(() => 'done');
  const node = await cluster.get(nodes, '', name);
  if (node === undefined || rangesOf(node).length > 0) return 'done';
  const { uid } = node.metadata;
  const podCIDRs = (await cluster.notes.get<Reservations>(RESERVED))?.find(([owner]) => owner === uid)?.[1];
  if (podCIDRs === undefined) return 'done';
  // No resourceVersion: a range cannot be changed once it is set, and a new node has many writers.
  const patch = { metadata: { uid }, spec: { podCIDR: podCIDRs[0], podCIDRs } };
  const write = (): Promise<unknown> => unlessMissing(cluster.api.mergePatch(pathTo(nodes, node), patch));
  await tryWrite(cluster, node, component, write);
  return 'done';
}
