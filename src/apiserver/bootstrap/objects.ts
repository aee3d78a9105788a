import { defaultObjects } from '../../machinery/api/default-objects.ts';
import { mapOf, objects } from '../../machinery/api/fields.ts';
import { isObject, type JsonObject, type KubeObject, type ManagedFieldsEntry } from '../../machinery/api/object.ts';
import { isLoopOn } from '../../protocol/services/control-loops.ts';
import { kubernetesEndpoint } from '../config/agents.ts';
import { bootstrapTable } from '../config/bootstrap-table.ts';
import { endpointAddress, hostPort, kubernetesServiceAddress, serviceRanges } from '../config/fields/network.ts';
import type { Config } from '../config/index.ts';
import { danglingCondition } from '../flowcontrol/dangling.ts';
import { familyOf } from '../registry/services/ranges.ts';
import { SERVICE_CIDR_PROTECTION } from '../resources/controlled.ts';
import { AGGREGATION_MANAGER, aggregatedRules } from './aggregated-roles.ts';
import { CONTENT_LOOPS, namespaceContent } from './namespace-content.ts';

/** What bootstrap objects depend on besides the table. */
export interface BootstrapInput {
  config: Config;
  now: Date;
  /** Name of the server's identity lease. */
  identity: string;
  /** Includes what the control loops would add first, so that pods and the aggregated roles work at once. */
  withLoopResults?: boolean;
}

/** An object with the resource that serves it. */
export interface BootstrapObject {
  groupVersion: string;
  resource: string;
  object: KubeObject;
  /** The manager in its managedFields. */
  manager: string;
  /** The object as its creator sent it, where the server has filled in more; managedFields are made from it. */
  sent?: KubeObject;
  /** Fields that a control loop owns. */
  applied?: ManagedFieldsEntry;
  /** Added by a control loop. */
  finalizers?: string[];
}

const SERVER = 'kube-apiserver';
const FLOW_CONTROL = 'api-priority-and-fairness-config-producer-v1';

/** Resources of the table in the order that their objects are made. */
const resources: readonly { groupVersion: string; resource: string; manager: string }[] = [
  { groupVersion: 'v1', resource: 'namespaces', manager: SERVER },
  { groupVersion: 'networking.k8s.io/v1', resource: 'servicecidrs', manager: SERVER },
  { groupVersion: 'apiregistration.k8s.io/v1', resource: 'apiservices', manager: SERVER },
  { groupVersion: 'flowcontrol.apiserver.k8s.io/v1', resource: 'prioritylevelconfigurations', manager: FLOW_CONTROL },
  { groupVersion: 'flowcontrol.apiserver.k8s.io/v1', resource: 'flowschemas', manager: FLOW_CONTROL },
  { groupVersion: 'scheduling.k8s.io/v1', resource: 'priorityclasses', manager: SERVER },
  { groupVersion: 'rbac.authorization.k8s.io/v1', resource: 'clusterroles', manager: SERVER },
  { groupVersion: 'rbac.authorization.k8s.io/v1', resource: 'clusterrolebindings', manager: SERVER },
  { groupVersion: 'rbac.authorization.k8s.io/v1', resource: 'roles', manager: SERVER },
  { groupVersion: 'rbac.authorization.k8s.io/v1', resource: 'rolebindings', manager: SERVER },
  { groupVersion: 'v1', resource: 'configmaps', manager: SERVER },
  { groupVersion: 'networking.k8s.io/v1', resource: 'ipaddresses', manager: SERVER },
  { groupVersion: 'v1', resource: 'services', manager: SERVER },
];

const descriptions: Record<string, string> = {
  'system-node-critical': 'Used for system critical pods that must not be moved from their current node.',
  'system-cluster-critical':
    'Used for system critical pods that must run in the cluster, but can be moved to another node if necessary.',
};

/** RFC 3339 in whole seconds. */
export const timeOf = (now: Date): string => `${now.toISOString().slice(0, 19)}Z`;

/** Gives each condition its time, and its message where the table leaves that out. */
function withConditions(object: KubeObject, now: Date, message: string): KubeObject {
  const status = isObject(object.status) ? object.status : {};
  const conditions = objects(status.conditions);
  const lastTransitionTime = timeOf(now);
  const filled = conditions.map(({ type, status: state, reason }) => ({
    ...(type === undefined ? {} : { type }),
    ...(state === undefined ? {} : { status: state }),
    lastTransitionTime,
    ...(reason === undefined ? {} : { reason }),
    message,
  }));
  return { ...object, status: { ...status, conditions: filled } };
}

/** What aggregated API servers should trust. A `proxyClient` without a CA of its own is taken to be the client CA's. */
export function authenticationData({ config }: Pick<BootstrapInput, 'config'>): JsonObject {
  const proxy = config.authentication.requestHeader;
  if (proxy === undefined && config.frontProxyCA === '' && config.proxyClient === undefined)
    return { 'client-ca-file': config.clientCA };
  const list = (given: readonly string[] | undefined, usual: string) => JSON.stringify(given ?? [usual]);
  return {
    'client-ca-file': config.clientCA,
    'requestheader-allowed-names': list(proxy?.allowedNames, 'front-proxy-client'),
    'requestheader-client-ca-file': proxy?.clientCA ?? (config.frontProxyCA || config.clientCA),
    'requestheader-extra-headers-prefix': list(proxy?.extraHeaderPrefixes, 'X-Remote-Extra-'),
    'requestheader-group-headers': list(proxy?.groupHeaders, 'X-Remote-Group'),
    'requestheader-username-headers': list(proxy?.usernameHeaders, 'X-Remote-User'),
    ...(proxy !== undefined && proxy.uidHeaders.length > 0
      ? { 'requestheader-uid-headers': JSON.stringify(proxy.uidHeaders) }
      : {}),
  };
}

type Fill = (object: KubeObject, input: BootstrapInput) => KubeObject;

const flowSchemaMessage = (object: KubeObject): string => {
  const spec = isObject(object.spec) ? object.spec : {};
  const level = isObject(spec.priorityLevelConfiguration) ? String(spec.priorityLevelConfiguration.name) : '';
  return danglingCondition(level, true).message;
};

/** What the table cannot say of a resource's objects: texts, times and addresses. */
const fills: Record<string, Fill> = {
  servicecidrs: (object, { config, now }) =>
    withConditions(
      { ...object, spec: { cidrs: serviceRanges(config.serviceClusterIPRange) } },
      now,
      'Kubernetes default Service CIDR is ready',
    ),
  apiservices: (object, { now }) => withConditions(object, now, 'Local APIServices are always available'),
  flowschemas: (object, { now }) => withConditions(object, now, flowSchemaMessage(object)),
  priorityclasses: (object) => ({ ...object, description: descriptions[object.metadata.name ?? ''] ?? '' }),
  configmaps: (object, input) => ({
    ...object,
    data:
      object.metadata.name === 'extension-apiserver-authentication'
        ? authenticationData(input)
        : { since: timeOf(input.now).slice(0, 10) },
  }),
  ipaddresses: (object, { config }) => {
    const name = kubernetesServiceAddress(config.serviceClusterIPRange);
    const labels = { ...object.metadata.labels, 'ipaddress.kubernetes.io/ip-family': familyOf(name) };
    return { ...object, metadata: { name, labels } };
  },
  services: (_, { config }) => kubernetesService(config, config.serviceClusterIPRange),
};

/** The `kubernetes` Service at the first address of these ranges. */
export function kubernetesService(config: Config, ranges: string): KubeObject {
  const object = defaultObjects(config.kubernetesVersion).services[0] as KubeObject;
  const address = kubernetesServiceAddress(ranges);
  const nodePort = config.kubernetesServiceNodePort;
  const port = { name: 'https', protocol: 'TCP', port: 443, targetPort: kubernetesEndpoint(config).port };
  const exposure =
    nodePort === 0
      ? { ports: [port] }
      : { ports: [{ ...port, nodePort }], type: 'NodePort', externalTrafficPolicy: 'Cluster' };
  const addresses = { clusterIP: address, clusterIPs: [address], ipFamilies: [familyOf(address)] };
  return { ...object, spec: { ...mapOf(object.spec), ...exposure, ...addresses } };
}

/** What the server fills into a spec itself, and its creator has not sent. */
const allocated: Record<string, readonly string[]> = {
  services: ['clusterIPs', 'ipFamilies'],
  namespaces: ['finalizers'],
};

function asSent(resource: string, object: KubeObject): { sent?: KubeObject } {
  const fields = allocated[resource];
  if (fields === undefined || !isObject(object.spec)) return {};
  const spec = Object.fromEntries(Object.entries(object.spec).filter(([key]) => !fields.includes(key)));
  return { sent: { ...object, spec } };
}

function aggregated(
  role: KubeObject,
  roles: KubeObject[],
  { config, now, withLoopResults }: BootstrapInput,
): Partial<BootstrapObject> {
  if (!role.aggregationRule || !withLoopResults || !isLoopOn(config.controlLoops, 'clusterrole-aggregation')) return {};
  return {
    object: { ...role, rules: aggregatedRules(role, roles) },
    sent: role,
    applied: {
      manager: AGGREGATION_MANAGER,
      operation: 'Apply',
      apiVersion: role.apiVersion!,
      time: timeOf(now),
      fieldsType: 'FieldsV1',
      fieldsV1: { 'f:rules': {} },
    },
  };
}

function fromTable(input: BootstrapInput): BootstrapObject[] {
  const facts = bootstrapTable(input.config) as unknown as Record<string, KubeObject[]>;
  const protectsRanges = input.withLoopResults && isLoopOn(input.config.controlLoops, 'service-cidr');
  return resources.flatMap(({ groupVersion, resource, manager }) => {
    const rows = facts[resource] ?? [];
    return rows.map((row) => {
      const object = fills[resource]?.(row, input) ?? row;
      return {
        groupVersion,
        resource,
        manager,
        object,
        ...asSent(resource, object),
        ...aggregated(object, rows, input),
        ...(resource === 'servicecidrs' && protectsRanges && { finalizers: [SERVICE_CIDR_PROTECTION] }),
      };
    });
  });
}

/** The address of the server as endpoints of the `kubernetes` service. */
function endpoints({ config }: BootstrapInput): BootstrapObject[] {
  if (config.endpointReconcilerType === 'none') return [];
  const { address, port: number } = kubernetesEndpoint(config);
  const port = { name: 'https', port: number, protocol: 'TCP' };
  const place = { name: 'kubernetes', namespace: 'default' };
  return [
    {
      groupVersion: 'v1',
      resource: 'endpoints',
      manager: SERVER,
      object: {
        apiVersion: 'v1',
        kind: 'Endpoints',
        metadata: { ...place, labels: { 'endpointslice.kubernetes.io/skip-mirror': 'true' } },
        subsets: [{ addresses: [{ ip: address }], ports: [port] }],
      },
    },
    {
      groupVersion: 'discovery.k8s.io/v1',
      resource: 'endpointslices',
      manager: SERVER,
      object: {
        apiVersion: 'discovery.k8s.io/v1',
        kind: 'EndpointSlice',
        metadata: { ...place, generation: 1, labels: { 'kubernetes.io/service-name': 'kubernetes' } },
        addressType: familyOf(address),
        endpoints: [{ addresses: [address], conditions: { ready: true } }],
        ports: [port],
      },
    },
  ];
}

/** The server's identity lease (KEP-1965). */
function identityLease({ config, now, identity }: BootstrapInput): BootstrapObject {
  return {
    groupVersion: 'coordination.k8s.io/v1',
    resource: 'leases',
    manager: SERVER,
    object: {
      apiVersion: 'coordination.k8s.io/v1',
      kind: 'Lease',
      metadata: {
        name: identity,
        namespace: 'kube-system',
        labels: { 'apiserver.kubernetes.io/identity': SERVER, 'kubernetes.io/hostname': 'gunwale' },
        annotations: { 'kubernetes.io/peer-advertise-address': hostPort(endpointAddress(config), config.securePort) },
      },
      spec: {
        holderIdentity: `${identity}_${crypto.randomUUID()}`,
        leaseDurationSeconds: 3600,
        renewTime: `${now.toISOString().slice(0, 23)}000Z`,
      },
    },
  };
}

function namespaceContents({ config }: BootstrapInput): BootstrapObject[] {
  const loops = CONTENT_LOOPS.filter((loop) => isLoopOn(config.controlLoops, loop));
  return defaultObjects(config.kubernetesVersion).namespaces.flatMap(({ metadata }) =>
    loops.map((loop) => ({
      groupVersion: 'v1',
      manager: 'kube-controller-manager',
      ...namespaceContent(loop, metadata.name, config),
    })),
  );
}

/** Everything that a fresh cluster has by itself, without server-made metadata. */
export function bootstrapObjects(input: BootstrapInput): BootstrapObject[] {
  return [
    ...fromTable(input),
    ...endpoints(input),
    identityLease(input),
    ...(input.withLoopResults ? namespaceContents(input) : []),
  ];
}
