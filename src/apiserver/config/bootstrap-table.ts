/** The default objects of a cluster, as its APIs and feature gates change them. */
import table from '#tables/bootstrap';
import { type FeatureGates, type Gate, isEnabled, isPathDisabled } from '../../machinery/api/features.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import { type ApiSettings, servedApis } from './served-apis.ts';

const RBAC = 'rbac.authorization.k8s.io';
const DRA = 'resource.k8s.io';
const READ = ['get', 'list', 'watch'];

/** Priorities of the versions that are off by default. Their groups have the priority of `v1`. */
const VERSION_PRIORITIES: ReadonlyMap<string, number> = new Map([
  ['admissionregistration.k8s.io/v1beta1', 12],
  ['admissionregistration.k8s.io/v1alpha1', 9],
  ['certificates.k8s.io/v1beta1', 9],
  ['certificates.k8s.io/v1alpha1', 1],
  ['coordination.k8s.io/v1beta1', 13],
  ['coordination.k8s.io/v1alpha2', 12],
  ['networking.k8s.io/v1beta1', 9],
  ['resource.k8s.io/v1beta2', 15],
  ['resource.k8s.io/v1beta1', 9],
  ['resource.k8s.io/v1alpha3', 1],
  ['storage.k8s.io/v1beta1', 9],
]);

type ApiService = (typeof table.apiservices)[number];

/** The local APIService of a built-in version. The group of APIServices itself has none. */
export function localApiService(groupVersion: string): ApiService | undefined {
  const [version = '', group = ''] = groupVersion.split('/').reverse();
  const versionPriority = VERSION_PRIORITIES.get(groupVersion);
  const name = `${version}.${group}`;
  const found = table.apiservices.find(({ metadata }) => metadata.name === (versionPriority ? `v1.${group}` : name));
  if (found === undefined || versionPriority === undefined) return found;
  return {
    ...found,
    metadata: { ...found.metadata, name },
    spec: { ...found.spec, version, versionPriority },
  } as ApiService;
}

const rule = (group: string, resource: string, verbs: string[]): JsonObject => ({
  apiGroups: [group],
  resources: [resource],
  verbs,
});

const trustBundles = (verbs: string[]): JsonObject => rule('certificates.k8s.io', 'clustertrustbundles', verbs);

interface GatedRole {
  gate: Gate;
  name: string;
  rules: JsonObject[];
  /** For a role that exists only with the gate: who is bound to it. */
  subject?: JsonObject;
}

const TAINT_EVICTION = 'system:controller:device-taint-eviction-controller';
const PUBLISHER = 'kube-apiserver-serving-clustertrustbundle-publisher';

const GATED_ROLES: readonly GatedRole[] = [
  { gate: 'DRADeviceTaintRules', name: 'system:kube-scheduler', rules: [rule(DRA, 'devicetaintrules', READ)] },
  {
    gate: 'DRADeviceTaintRules',
    name: TAINT_EVICTION,
    rules: [rule(DRA, 'devicetaintrules/status', ['patch', 'update']), rule(DRA, 'devicetaintrules', READ)],
  },
  { gate: 'ClusterTrustBundle', name: 'system:node', rules: [trustBundles(READ)] },
  {
    gate: 'ClusterTrustBundle',
    name: 'system:cluster-trust-bundle-discovery',
    rules: [trustBundles(READ)],
    subject: { apiGroup: RBAC, kind: 'Group', name: 'system:serviceaccounts' },
  },
  {
    gate: 'ClusterTrustBundle',
    name: `system:controller:${PUBLISHER}`,
    rules: [
      {
        ...rule('certificates.k8s.io', 'signers', ['attest']),
        resourceNames: ['kubernetes.io/kube-apiserver-serving'],
      },
      trustBundles(['create', 'delete', 'list', 'update', 'watch']),
      { apiGroups: ['', 'events.k8s.io'], resources: ['events'], verbs: ['create', 'patch', 'update'] },
    ],
    subject: { kind: 'ServiceAccount', name: PUBLISHER, namespace: 'kube-system' },
  },
];

const rbacObject = (kind: string, name: string, content: JsonObject): KubeObject => ({
  apiVersion: `${RBAC}/v1`,
  kind,
  metadata: {
    annotations: { 'rbac.authorization.kubernetes.io/autoupdate': 'true' },
    labels: { 'kubernetes.io/bootstrapping': 'rbac-defaults' },
    name,
  },
  ...content,
});

/** The rules that gates add to a default role. */
export const gatedRules = (gates: FeatureGates | undefined, role: string): JsonObject[] =>
  GATED_ROLES.filter(({ gate, name }) => name === role && isEnabled(gates, gate)).flatMap(({ rules }) => rules);

interface DefaultRole {
  metadata: { name: string };
  rules?: { nonResourceURLs?: string[] }[] | null;
}

function withGatedRules(role: DefaultRole, gates: FeatureGates): object {
  if (!role.rules) return role;
  const own = role.rules.map((one) =>
    one.nonResourceURLs
      ? { ...one, nonResourceURLs: one.nonResourceURLs.filter((path) => !isPathDisabled(gates, path)) }
      : one,
  );
  return { ...role, rules: [...own, ...gatedRules(gates, role.metadata.name)] };
}

/** `#tables/bootstrap` with the APIServices of the served versions, and with RBAC objects as the gates have them. */
export function bootstrapTable(config: ApiSettings): typeof table {
  const { featureGates: gates } = config;
  const added = GATED_ROLES.filter(({ gate, subject }) => subject !== undefined && isEnabled(gates, gate));
  const exists = ({ metadata }: DefaultRole): boolean =>
    metadata.name !== TAINT_EVICTION || isEnabled(gates, 'DRADeviceTaints');
  return {
    ...table,
    apiservices: [...servedApis(config).keys()].flatMap((groupVersion) => localApiService(groupVersion) ?? []),
    clusterroles: [
      ...(table.clusterroles as DefaultRole[]).filter(exists).map((role) => withGatedRules(role, gates)),
      ...added.map(({ name, rules }) => rbacObject('ClusterRole', name, { rules })),
    ],
    clusterrolebindings: [
      ...table.clusterrolebindings.filter(exists),
      ...added.map(({ name, subject }) =>
        rbacObject('ClusterRoleBinding', name, {
          roleRef: { apiGroup: RBAC, kind: 'ClusterRole', name },
          subjects: [subject!],
        }),
      ),
    ],
  } as typeof table;
}
