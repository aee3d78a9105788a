/** Keeps the allocator's IPAddresses equal to the addresses of Services, after a client wrote or deleted one. */

import { normalizeAddress } from '../apiserver/config/fields/network.ts';
import { familyOf } from '../apiserver/registry/services/ranges.ts';
import { ALLOCATOR_LABEL, isAllocatorAddress } from '../apiserver/resources/controlled.ts';
import { at, mapOf, text, texts } from '../machinery/api/fields.ts';
import type { KubeObject } from '../machinery/api/object.ts';
import { type ControllerClient, core } from './runtime/client.ts';
import { pathOf } from './runtime/connection.ts';
import { warn } from './runtime/events.ts';
import type { Outcome } from './runtime/outcome.ts';
import { ipAddresses } from './service-cidrs.ts';

const component = 'ipallocator-repair-controller';
/** An address without a Service is left alone for this long. */
const LEAK_AGE_MS = 60_000;

const holds = (service: KubeObject | undefined, address: string): boolean =>
  texts(at(service, 'spec', 'clusterIPs'))
    .map(normalizeAddress)
    .includes(address);

/** Items are `ADDRESS/NAMESPACE/SERVICE`. */
export async function repairAddress(cluster: ControllerClient, item: string): Promise<Outcome> {
  const [address = '', namespace = '', name = ''] = item.split('/');
  const record = await cluster.get(ipAddresses, '', address);
  if (record !== undefined) return isAllocatorAddress(record) ? removeIfLeaked(cluster, record) : 'done';
  const service = await cluster.get(core('services'), namespace, name);
  if (service === undefined || !holds(service, address)) return 'done';
  const labels = {
    'ipaddress.kubernetes.io/ip-family': familyOf(address),
    [ALLOCATOR_LABEL.key]: ALLOCATOR_LABEL.value,
  };
  await cluster.api.create(pathOf(ipAddresses, ''), {
    apiVersion: ipAddresses.groupVersion,
    kind: ipAddresses.kind,
    metadata: { name: address, labels },
    spec: { parentRef: { resource: 'services', namespace, name } },
  });
  const message = `Cluster IP [${familyOf(address)}]: ${address} is not allocated; repairing`;
  await warn(cluster, service, { component, reason: 'ClusterIPNotAllocated', message });
  return 'done';
}

async function removeIfLeaked(cluster: ControllerClient, record: KubeObject): Promise<Outcome> {
  const { name: address = '', creationTimestamp } = record.metadata;
  const parent = mapOf(at(record, 'spec', 'parentRef'));
  const [namespace, name] = [text(parent.namespace), text(parent.name)];
  const service = await cluster.get(core('services'), namespace, name);
  if (holds(service, address)) return 'done';
  const left = Date.parse(creationTimestamp ?? '') + LEAK_AGE_MS - cluster.now;
  if (service === undefined && left > 0) return { again: left };
  const [reason, finding] = service
    ? ['IPAddressWrongReference', 'has a wrong reference; cleaning up']
    : ['IPAddressNotAllocated', 'appears to have leaked: cleaning up'];
  await warn(cluster, record, {
    component,
    reason,
    message: `IPAddress: ${address} for Service ${namespace}/${name} ${finding}`,
  });
  await cluster.delete(ipAddresses, record);
  return 'done';
}
