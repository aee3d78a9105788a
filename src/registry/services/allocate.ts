import { builtinRow, lookUpAll } from '../../admission/lookup.ts';
import { objectAt, text, texts } from '../../api/fields.ts';
import type { KubeObject } from '../../api/object.ts';
import type { Operation } from '../../protocol/keyspace.ts';
import type { Allocate, Scope } from '../../resources/scope.ts';
import { causes, internalError, invalid } from '../../status/status.ts';
import { Allocation, addressKey, portKey } from './allocation.ts';
import {
  dropForType,
  initFamilies,
  isHeadless,
  keepAllocated,
  needsClusterIP,
  normalizeClusterIPs,
  type ServiceSpec,
  specOf,
} from './fields.ts';
import { allocatePorts, nodePortsOf } from './node-ports.ts';
import { formatAddress, isUsable, parseAddress, parseRange, type Range } from './ranges.ts';

/** The range that a cluster's services get addresses from when it is not configured. */
const DEFAULT_RANGE = '10.0.0.0/24';

const invalidService = (service: KubeObject, faults: ReturnType<typeof causes.invalid>[]) =>
  invalid({ group: '', name: 'Service' }, service.metadata.name ?? '', faults);

/** Where services get addresses: in the cluster's own range, and in those of other ServiceCIDRs. */
interface Ranges {
  own: Range;
  others: () => Promise<Range[]>;
}

async function otherRanges({ ctx }: Scope, own: Range): Promise<Range[]> {
  const objects = await lookUpAll(ctx, builtinRow('networking.k8s.io/v1', 'servicecidrs'));
  const cidrs = objects
    .filter(({ metadata }) => metadata.deletionTimestamp === undefined)
    .flatMap((object) => texts(objectAt(object, 'spec').cidrs));
  return cidrs.map(parseRange).filter(({ family, cidr }) => family === own.family && cidr !== own.cidr);
}

/**
 * An address that is asked for by name. Throws 422 when no range has it; a dry run only looks at the own one, and does
 * not ask whether someone has it.
 */
async function takeNamed(allocation: Allocation, service: KubeObject, ranges: Ranges, address: string): Promise<void> {
  const { own } = ranges;
  const { clusterIPs } = specOf(service);
  const refuse = (why: string) =>
    invalidService(service, [
      causes.invalid('spec.clusterIPs', clusterIPs, `failed to allocate IP ${address}: ${why}`),
    ]);
  const value = parseAddress(address);
  const fits = (range: Range) => value !== undefined && isUsable(range, value);
  if (!fits(own)) {
    if (allocation.dryRun) {
      throw refuse(`the provided IP (${address}) is not in the valid range. The range of valid IPs is ${own.cidr}`);
    }
    if (!(await ranges.others()).some(fits)) {
      throw refuse('the provided network does not match the current range');
    }
  }
  const taken = refuse('provided IP is already allocated');
  if (!allocation.dryRun && (await allocation.isTaken(addressKey(address)))) throw taken;
  allocation.takeAddress(address, own.family, refuse, taken);
}

async function takeAny(allocation: Allocation, service: KubeObject, { own, others }: Ranges): Promise<string> {
  // A dry run shows the address of the network itself.
  if (allocation.dryRun) return formatAddress(own.first, own.family);
  let address = await allocation.freeAddress(own);
  if (address === undefined) for (const range of await others()) address ??= await allocation.freeAddress(range);
  if (address === undefined) {
    const name = JSON.stringify(service.metadata.name ?? '');
    throw internalError(`failed to allocate a serviceIP for Service ${name}: range is full`);
  }
  const refuse = (why: string) =>
    invalidService(service, [causes.invalid('spec.clusterIPs', [''], `failed to allocate IP: ${why}`)]);
  allocation.takeAddress(address, own.family, refuse, undefined);
  return address;
}

async function allocateAddress(allocation: Allocation, service: KubeObject, ranges: Ranges): Promise<void> {
  const spec = specOf(service);
  if (!needsClusterIP(spec) || isHeadless(spec)) return;
  const asked = spec.clusterIPs?.[0];
  if (asked !== undefined && asked !== '') return takeNamed(allocation, service, ranges, asked);
  const address = await takeAny(allocation, service, ranges);
  spec.clusterIP = address;
  spec.clusterIPs = [address];
}

const clusterIPsOf = (spec: ServiceSpec): string[] =>
  needsClusterIP(spec) && !isHeadless(spec) ? (spec.clusterIPs ?? []).filter((ip) => ip !== '') : [];

/** The operations that give back all that a service was given. */
export function releaseService(service: KubeObject): Operation[] {
  const spec = specOf(service);
  return [
    ...clusterIPsOf(spec).map((ip): Operation => ({ type: 'delete', key: addressKey(ip) })),
    ...nodePortsOf(spec).map((port): Operation => ({ type: 'delete', key: portKey(port) })),
  ];
}

function release(allocation: Allocation, spec: ServiceSpec, old: ServiceSpec): void {
  const kept = new Set(nodePortsOf(spec));
  for (const port of nodePortsOf(old)) if (!kept.has(port)) allocation.releasePort(port);
  if (needsClusterIP(spec)) return;
  for (const ip of clusterIPsOf(old)) allocation.releaseAddress(ip);
}

/**
 * Gives a service its cluster address and node ports, in place, and says what must commit with it: an IPAddress and a
 * record for each port, each on condition that no one has it. Throws 422 for what cannot be had.
 */
export function allocateService(scope: Scope): Allocate {
  const range = parseRange(scope.ctx.config?.serviceClusterIPRange ?? DEFAULT_RANGE);
  const ranges = { own: range, others: () => otherRanges(scope, range) };
  return async (service, previous) => {
    const spec = specOf(service);
    service.spec = spec;
    const old = previous === undefined ? undefined : specOf(previous);
    const allocation = new Allocation(scope, service);
    if (old !== undefined) keepAllocated(spec, old);
    normalizeClusterIPs(spec, old);
    if (needsClusterIP(spec)) {
      const faults = initFamilies(spec, old, range.family);
      if (faults.length > 0) throw invalidService(service, faults);
    }
    if (old === undefined || !needsClusterIP(old)) await allocateAddress(allocation, service, ranges);
    await allocatePorts(
      allocation,
      service,
      old,
      (index, port) => (why) => invalidService(service, [causes.invalid(`spec.ports[${index}].nodePort`, port, why)]),
    );
    if (old !== undefined) {
      release(allocation, spec, old);
      dropForType(spec, old);
    }
    // Names elsewhere have no traffic in the cluster; what is no policy at all is left to validation.
    if (!needsClusterIP(spec) && /^(Cluster|Local)$/.test(text(spec.internalTrafficPolicy))) {
      delete spec.internalTrafficPolicy;
    }
    return allocation.companions();
  };
}
