/** Estimates the memory of a routing table from above. `table-size.slow.ts` compares it with the heap. */
import { sum } from '../../util/counts.ts';
import type { Pods } from './pods.ts';
import type { Scope } from './rules.ts';
import { ITEM_BYTES, type ServiceSummary } from './services.ts';
import type { Table } from './table.ts';

const [HOST_BYTES, SITE_BYTES, GROUP_BYTES, ENTRY_BYTES] = [400, 800, 250, 100];

/** Names, hosts and paths have a byte for each character. */
const bytesOfTexts = (texts: Iterable<string>): number =>
  sum(Iterator.from(texts).map(({ length }) => ENTRY_BYTES + length));

function bytesOfScope({ paths, guards }: Scope): number {
  const ofRoutes = paths.values().map(({ routes, index }) => HOST_BYTES + index.bytes + ITEM_BYTES * routes.length);
  const ids = new Set(guards.byHost.values().flatMap(({ groups }) => groups.keys()));
  const ofGuards = guards.byHost.values().map(({ groups, index }) => {
    const own = groups.values().map(({ size }) => GROUP_BYTES + ENTRY_BYTES * size);
    return HOST_BYTES + index.bytes + sum(own);
  });
  const ofServices = guards.byService.values().map(({ size }) => ITEM_BYTES + ENTRY_BYTES * size);
  return sum(ofRoutes) + sum(ofGuards) + sum(ofServices) + bytesOfTexts(guards.parents) + bytesOfTexts(ids);
}

function bytesOfService({ labels, unhonored, ports }: ServiceSummary): number {
  const problems = [...unhonored.problems, ...ports.flatMap((port) => port.problems ?? [])];
  const texts = [...Object.entries(labels).flat(), ...unhonored.protections, ...problems.map(({ message }) => message)];
  const endpoints = ports.flatMap((port) => port.endpoints);
  const ofEndpoints = sum(endpoints.map(({ pod, uid = '' }) => ITEM_BYTES + pod.length + 2 * uid.length));
  return SITE_BYTES + ITEM_BYTES * (ports.length + problems.length) + ofEndpoints + bytesOfTexts(texts);
}

export const bytesOfPods = ({ pods }: Pods): number =>
  sum(
    pods.entries().map(([name, pod]) => ITEM_BYTES + name.length + pod.node.length + 8 * (pod.hostPorts?.length ?? 0)),
  );

export const bytesOfTable = (table: Table): number =>
  sum([table, ...table.listeners].map(bytesOfScope)) +
  sum(table.sites.values().map(({ host, ingress }) => SITE_BYTES + host.length + ingress.length)) +
  sum(table.services.values().map(bytesOfService)) +
  ITEM_BYTES * table.canaries.size +
  bytesOfTexts(table.redirectHosts.keys()) +
  bytesOfTexts(table.named) +
  table.textBytes;
