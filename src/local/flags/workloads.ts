import { DEFAULT_SERVICE_RANGE } from '../../apiserver/config/fields/network.ts';
import { maskSizeError, normalizeClusterCidr, podRanges } from '../../apiserver/config/fields/pod-ranges.ts';
import { MAX_SIMULATED_NODES } from '../../apiserver/config/fields/workloads.ts';
import { GATEWAY_API_RELEASE } from '../../machinery/meta/gateway.ts';
import { INGRESS_MODES } from '../../machinery/meta/ingress.ts';
import { UsageError } from '../usage.ts';
import { type FlagGroup, flagGroup, setting, toggle } from './group.ts';
import { bool, converted, integer, oneOf, positiveDuration } from './values.ts';

const podRangeFlags = flagGroup(
  {
    'cluster-cidr': {
      type: { placeholder: 'CIDR[,CIDR]', read: normalizeClusterCidr },
      help: 'ranges of pod CIDRs; by default 10.244.0.0/16, fd00:10:244::/56 or both, like the IP families of Services',
    },
    'node-cidr-mask-size': {
      type: integer(1, 128),
      help: "prefix length of a node's pod CIDR in a single-stack cluster",
    },
    'node-cidr-mask-size-ipv4': {
      type: integer(1, 32),
      default: '24',
      help: "prefix length of a node's IPv4 pod CIDR",
    },
    'node-cidr-mask-size-ipv6': {
      type: integer(1, 128),
      default: '64',
      help: "prefix length of a node's IPv6 pod CIDR",
    },
  },
  (values, parsed) => {
    const serviceClusterIPRange = String(parsed.values['service-cluster-ip-range'] ?? DEFAULT_SERVICE_RANGE);
    const settings = {
      clusterCIDR: values['cluster-cidr'] ?? '',
      nodeCIDRMaskSizeIPv4: values['node-cidr-mask-size-ipv4'],
      nodeCIDRMaskSizeIPv6: values['node-cidr-mask-size-ipv6'],
    };
    const size = values['node-cidr-mask-size'];
    if (size !== undefined) {
      const [only, second] = podRanges({ ...settings, serviceClusterIPRange });
      if (second !== undefined || Object.keys(parsed.given).some((name) => name.startsWith('node-cidr-mask-size-')))
        throw new UsageError(
          '--node-cidr-mask-size cannot be used with two IP families or with its -ipv4 and -ipv6 forms.',
        );
      if (only!.family === 4 && size > 32) throw new UsageError('--node-cidr-mask-size must be at most 32 for IPv4.');
      settings[`nodeCIDRMaskSizeIPv${only!.family}`] = size;
    }
    const error = maskSizeError({ ...settings, serviceClusterIPRange });
    if (error !== undefined) throw new UsageError(`--cluster-cidr: ${error}.`);
    return settings;
  },
);

export const workloadFlags: readonly FlagGroup[] = [
  setting('workload-controllers', 'workloadControllers', {
    type: bool,
    default: 'false',
    help: 'run the workload controllers and the scheduler',
  }),
  setting('simulated-nodes', 'simulatedNodes', {
    type: integer(0, MAX_SIMULATED_NODES),
    default: '0',
    help: 'nodes whose pods become Ready without running; implies --workload-controllers',
  }),
  setting('skip-simulated-webhooks', 'skipSimulatedWebhooks', {
    type: bool,
    default: 'false',
    help: 'skip, with a warning, admission webhooks that only simulated pods serve',
  }),
  setting('strict-simulation', 'strictSimulation', {
    type: bool,
    default: 'false',
    help: 'keep the delays and thresholds of simulated probes, and block pods, instead of warning, for a missing Secret, ConfigMap or key, an unsafe sysctl, or a claim that no provisioner serves',
  }),
  setting('simulated-metrics', 'simulatedMetrics', {
    type: bool,
    default: 'false',
    help: 'serve metrics.k8s.io for simulated nodes and pods, for kubectl top and autoscalers',
  }),
  setting('offline', 'offline', {
    type: bool,
    default: 'false',
    help: 'call no webhook, aggregated API, OIDC issuer, node or pod; only the audit webhook',
  }),
  setting('ingress', 'ingress', {
    type: oneOf(...INGRESS_MODES),
    default: 'off',
    help: 'serve Ingresses of class gunwale: private needs a link, public is open to everyone',
  }),
  setting('gateway-api', 'gatewayApi', {
    type: bool,
    default: 'false',
    help: `create the missing CRDs of Gateway API ${GATEWAY_API_RELEASE}: GatewayClass, Gateway, HTTPRoute and ReferenceGrant; serving routes also takes --ingress`,
  }),
  setting('node-monitor-grace-period', 'nodeMonitorGracePeriodSeconds', {
    type: converted(positiveDuration, (ms) => Math.ceil(ms / 1000)),
    default: '50s',
    help: 'with --workload-controllers: how long a node may be silent before it becomes Unknown',
  }),
  setting('terminated-pod-gc-threshold', 'terminatedPodGCThreshold', {
    type: converted(integer(-(2 ** 31), 2 ** 31 - 1), (count) => Math.max(0, count)),
    default: '12500',
    help: 'with --workload-controllers: how many finished pods are kept; 0 or less keeps all',
  }),
  toggle('allocate-node-cidrs', 'allocateNodeCIDRs', 'with --workload-controllers: give each node a pod CIDR'),
  podRangeFlags,
];
