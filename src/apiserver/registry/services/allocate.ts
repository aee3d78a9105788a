import { text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { causes, internalError, invalid } from '../../../machinery/status/status.ts';
import type { Operation } from '../../../protocol/storage/keyspace.ts';
import { parsePortRange } from '../../config/fields/network.ts';
import { portKey } from '../../resources/keys.ts';
import type { Allocate, Scope } from '../../resources/scope.ts';
import { AddressPool } from './address-pool.ts';
import { Allocation, addressKey } from './allocation.ts';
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
import { allocatePorts, nodePortsOf, PortAllocator } from './node-ports.ts';
import { type Family, familyOf, formatAddress } from './ranges.ts';

const invalidService = (service: KubeObject, faults: ReturnType<typeof causes.invalid>[]) =>
  invalid({ group: '', name: 'Service' }, service.metadata.name ?? '', faults);

const addressError = (service: KubeObject, message: string) =>
  invalidService(service, [causes.invalid('spec.clusterIPs', specOf(service).clusterIPs, message)]);

/** Throws 422 if the address is taken or in no range. A dry run checks only the range. */
async function takeNamed(
  allocation: Allocation,
  service: KubeObject,
  pool: AddressPool,
  address: string,
): Promise<void> {
  const refuse = (why: string) => addressError(service, `failed to allocate IP ${address}: ${why}`);
  const state = await pool.stateOf(address);
  if (state === 'outside') {
    if (allocation.dryRun)
      for await (const { cidr } of pool.ranges(familyOf(address)))
        throw refuse(`the provided IP (${address}) is not in the valid range. The range of valid IPs is ${cidr}`);
    throw refuse('the provided network does not match the current range');
  }
  const taken = refuse('provided IP is already allocated');
  if (state === 'taken' && !allocation.dryRun) throw taken;
  allocation.takeAddress(address, refuse, taken);
}

async function takeAny(
  allocation: Allocation,
  service: KubeObject,
  pool: AddressPool,
  family: Family,
): Promise<string> {
  const refuse = (why: string) => addressError(service, `failed to allocate IP: ${why}`);
  if (allocation.dryRun) {
    // A dry run shows the address of the network itself.
    for await (const { first } of pool.ranges(family)) return formatAddress(first, family);
    throw refuse('allocator not ready');
  }
  const address = await pool.findFree(family);
  if (address === undefined) {
    const name = JSON.stringify(service.metadata.name ?? '');
    throw internalError(`failed to allocate a serviceIP for Service ${name}: range is full`);
  }
  allocation.takeAddress(address, refuse, undefined);
  return address;
}

/** Gives the Service an address of each family beyond those that it had. */
async function allocateAddresses(
  allocation: Allocation,
  service: KubeObject,
  old: ServiceSpec | undefined,
  pool: AddressPool,
): Promise<void> {
  const spec = specOf(service);
  if (!needsClusterIP(spec) || isHeadless(spec) || (old !== undefined && isHeadless(old))) return;
  const families = (spec.ipFamilies ?? []) as Family[];
  const held = old === undefined ? 0 : clusterIPsOf(old).length;
  if (families.length <= held) return;
  // Errors quote the list with an empty entry for each address that is not named.
  spec.clusterIPs = families.map((_, i) => spec.clusterIPs?.[i] ?? '');
  const addresses = [...spec.clusterIPs];
  for (let i = held; i < families.length; i++) {
    if (addresses[i] === '') addresses[i] = await takeAny(allocation, service, pool, families[i]!);
    else await takeNamed(allocation, service, pool, addresses[i]!);
  }
  spec.clusterIP = addresses[0]!;
  spec.clusterIPs = addresses;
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
  for (const ip of clusterIPsOf(old).slice(clusterIPsOf(spec).length)) allocation.releaseAddress(ip);
}

/**
 * Gives a service its cluster address and node ports, in place, and says what must commit with it: an IPAddress and a
 * record for each port, each on condition that no one has it. Throws 422 for what cannot be had.
 */
export function allocateService(scope: Scope): Allocate {
  const pool = new AddressPool(scope.ctx);
  const portRange = parsePortRange(scope.ctx.config.serviceNodePortRange);
  return async (service, previous) => {
    const spec = specOf(service);
    service.spec = spec;
    const old = previous === undefined ? undefined : specOf(previous);
    const allocation = new Allocation(scope, service);
    if (old !== undefined) keepAllocated(spec, old);
    normalizeClusterIPs(spec, old);
    if (needsClusterIP(spec)) {
      const faults = initFamilies(spec, old, pool.families);
      if (faults.length > 0) throw invalidService(service, faults);
    }
    await allocateAddresses(allocation, service, old, pool);
    await allocatePorts(
      new PortAllocator(allocation, portRange),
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
