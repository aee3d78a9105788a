import {
  advertiseError,
  DEFAULT_ADVERTISE_ADDRESS,
  DEFAULT_NODE_PORTS,
  DEFAULT_SERVICE_RANGE,
  ENDPOINT_RECONCILERS,
  kubernetesServiceAddress,
  MAX_PORT,
  nodePortError,
  normalizeAddress,
  normalizePortRange,
  normalizeServiceRanges,
} from '../../apiserver/config/fields/network.ts';
import { UsageError } from '../usage.ts';
import { type FlagGroup, flagGroup, ignored, type ParsedFlags } from './group.ts';
import { integer, ipAddress, oneOf, orEmpty } from './values.ts';

const ranges = flagGroup(
  {
    'service-cluster-ip-range': {
      type: { placeholder: 'CIDR[,CIDR]', read: normalizeServiceRanges },
      help: 'addresses of Services: an IPv4 range, an IPv6 range, or one of each with the primary family first',
      default: DEFAULT_SERVICE_RANGE,
      notice: (text: string) =>
        /\/3[0-2](,|$)/.test(text) && 'kube-apiserver refuses so small a range; add a ServiceCIDR for your Services',
    },
  },
  (values) => ({ serviceClusterIPRange: values['service-cluster-ip-range'] }),
);

const nodePorts = flagGroup(
  {
    'service-node-port-range': {
      type: { placeholder: 'RANGE', read: normalizePortRange },
      help: 'node ports of Services: FIRST-LAST, FIRST+OFFSET or one port',
      default: DEFAULT_NODE_PORTS,
    },
    'kubernetes-service-node-port': {
      type: integer(0, MAX_PORT),
      help: 'node port of the kubernetes Service; 0 gives it type ClusterIP',
      default: '0',
    },
  },
  ({ 'service-node-port-range': range, 'kubernetes-service-node-port': port }) => {
    const error = nodePortError(range, port);
    if (error !== undefined) throw new UsageError(`--kubernetes-service-node-port: ${error}.`);
    return { serviceNodePortRange: range, kubernetesServiceNodePort: port };
  },
);

const reconciler = flagGroup(
  {
    'endpoint-reconciler-type': {
      type: orEmpty(oneOf(...ENDPOINT_RECONCILERS)),
      help: 'none leaves the endpoints of the kubernetes Service to you; the others publish --advertise-address',
      default: 'lease',
    },
  },
  (values) => ({ endpointReconcilerType: values['endpoint-reconciler-type'] }),
);

const advertise = flagGroup(
  {
    'advertise-address': {
      type: ipAddress,
      help: 'endpoint of the kubernetes Service, of the primary IP family',
      default: DEFAULT_ADVERTISE_ADDRESS,
      notice: (_: unknown, parsed: ParsedFlags) => familyNotice(parsed),
    },
  },
  (_, parsed) => {
    const address = givenAddress(parsed);
    const error = advertiseError({ advertiseAddress: address });
    if (error !== undefined) throw new UsageError(`--advertise-address: ${error}.`);
    return { advertiseAddress: address ?? DEFAULT_ADVERTISE_ADDRESS };
  },
);

function familyNotice(parsed: ParsedFlags): string | false {
  const address = givenAddress(parsed);
  const mismatch = advertiseError({
    advertiseAddress: address,
    serviceClusterIPRange: ranges.values(parsed)['service-cluster-ip-range'],
    endpointReconcilerType: reconciler.values(parsed)['endpoint-reconciler-type'],
  });
  return (
    mismatch !== undefined &&
    `pods reach ${address} through the kubernetes Service only if the first --service-cluster-ip-range has the same IP family; kube-apiserver refuses a mismatch`
  );
}

/** An unspecified address asks for the default. */
function givenAddress({ given }: ParsedFlags): string | undefined {
  const address = normalizeAddress(given['advertise-address']?.trim() ?? '');
  return ['', '0.0.0.0', '::'].includes(address) ? undefined : address;
}

/** The addresses at which pods look for the server. */
export const serverAddresses = (parsed: ParsedFlags): [service: string, advertised: string] => [
  kubernetesServiceAddress(ranges.values(parsed)['service-cluster-ip-range']),
  givenAddress(parsed) ?? DEFAULT_ADVERTISE_ADDRESS,
];

export const networkFlags: readonly FlagGroup[] = [
  ranges,
  nodePorts,
  advertise,
  reconciler,
  flagGroup({ 'apiserver-count': ignored(integer(1), 'all isolates share one address') }),
];
