/** The default objects of a cluster, as its APIs and feature gates change them. */
import { type DefaultObjects, defaultObjects } from '../../machinery/api/default-objects.ts';
import { type Features, type Gate, isEnabled, isPathDisabled } from '../../machinery/api/features.ts';
import { deepEqual, type JsonObject, type KubeObject } from '../../machinery/api/object.ts';
import { type Release, releaseOf } from '../../machinery/api/releases.ts';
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
  ['storagemigration.k8s.io/v1beta1', 9],
]);

type ApiService = DefaultObjects['apiservices'][number];

/** The local APIService of a built-in version. The group of APIServices itself has none. */
export function localApiService(groupVersion: string, release: Release): ApiService | undefined {
  const [version = '', group = ''] = groupVersion.split('/').reverse();
  const versionPriority = VERSION_PRIORITIES.get(groupVersion);
  const name = `${version}.${group}`;
  const found = defaultObjects(release).apiservices.find(
    ({ metadata }) => metadata.name === (versionPriority ? `v1.${group}` : name),
  );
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
    gate: 'PodCertificateRequest',
    name: 'system:node',
    rules: [rule('certificates.k8s.io', 'podcertificaterequests', ['create', ...READ])],
  },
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

/** Default roles that exist, with their bindings, only while a gate is on. */
const ROLE_GATES: ReadonlyMap<string, Gate> = new Map([
  [TAINT_EVICTION, 'DRADeviceTaints'],
  ['system:controller:podcertificaterequestcleaner', 'PodCertificateRequest'],
  ['system:controller:storage-version-migrator-controller', 'StorageVersionMigrator'],
  ...GATED_ROLES.filter(({ subject }) => subject !== undefined).map(({ name, gate }): [string, Gate] => [name, gate]),
]);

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

interface DefaultRole {
  metadata: { name: string };
  rules?: (JsonObject & { nonResourceURLs?: string[] })[] | null;
}

const has = (rules: readonly JsonObject[], one: JsonObject): boolean => rules.some((other) => deepEqual(one, other));

/** A release's table has the rules of the gates that are on by default. */
function withGatedRules(role: DefaultRole, gates: Features): DefaultRole {
  if (!role.rules) return role;
  let rules = role.rules.map((one) =>
    one.nonResourceURLs
      ? { ...one, nonResourceURLs: one.nonResourceURLs.filter((path) => !isPathDisabled(gates, path)) }
      : one,
  );
  for (const { gate, rules: gated } of GATED_ROLES.filter(({ name }) => name === role.metadata.name)) {
    const own = rules;
    rules = isEnabled(gates, gate)
      ? [...own, ...gated.filter((one) => !has(own, one))]
      : own.filter((one) => !has(gated, one));
  }
  return { ...role, rules };
}

/** The rules of a default role that exists whatever the gates are. */
export function defaultRules(gates: Features | undefined, name: string): JsonObject[] {
  const role = (defaultObjects(releaseOf(gates)).clusterroles as DefaultRole[]).find(
    (one) => one.metadata.name === name,
  );
  return (role && withGatedRules(role, gates ?? {}).rules) ?? [];
}

/** A release's default objects with the APIServices of the served versions, and with RBAC objects as the gates have them. */
export function bootstrapTable(config: ApiSettings): DefaultObjects {
  const release = releaseOf(config);
  const table = defaultObjects(release);
  const added = GATED_ROLES.filter(
    ({ gate, name, subject }) =>
      subject !== undefined &&
      isEnabled(config, gate) &&
      !table.clusterroles.some(({ metadata }) => metadata.name === name),
  );
  const exists = ({ metadata }: DefaultRole): boolean => {
    const gate = ROLE_GATES.get(metadata.name);
    return gate === undefined || isEnabled(config, gate);
  };
  return {
    ...table,
    apiservices: [...servedApis(config).keys()].flatMap((groupVersion) => localApiService(groupVersion, release) ?? []),
    clusterroles: [
      ...(table.clusterroles as DefaultRole[]).filter(exists).map((role) => withGatedRules(role, config)),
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
  } as DefaultObjects;
}
