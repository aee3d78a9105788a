/**
 * What each earlier release of Gunwale cannot read or does not honor. A change that stores something new adds a check to
 * the first row, and each release adds a row for itself.
 */

import { SERVE_UNPROTECTED } from '../../apiserver/ingress/protections.ts';
import { type ClusterObject, secretFormatOf } from '../../apiserver/tenants/cluster-resource.ts';
import { conditionOf, progressOf } from '../../apiserver/tenants/conditions.ts';
import { LOCAL_HOST } from '../../apiserver/tenants/node-hosts.ts';
import type { OwnerQuota } from '../../apiserver/tenants/owner-quota.ts';
import type { RollbackIssue } from '../../apiserver/tenants/rollback.ts';
import { protectionsOf, type StoredSettings, underlyingState } from '../../apiserver/tenants/settings.ts';
import type { ShardSpec } from '../../keyspace/shared/shards.ts';
import { someNames } from '../../util/some-names.ts';
import { localHostRemedy, nodesAskedBy } from '../nodes/placement.ts';

export interface StoredCluster {
  name: string;
  /** Absent for `default` until `system` is first used. */
  object: ClusterObject | undefined;
  settings: StoredSettings | undefined;
  /** From the header of the settings record. 0 without one. */
  format: number;
  /** Where the cluster's first shards are configured, and those that are named there. */
  configured: { place: string; shards: readonly Pick<ShardSpec, 'name'>[] };
  /** The public Ingresses that are not served, because they ask for a protection. */
  refusedIngresses: readonly string[];
  hasEvents: boolean;
  /** The edge has written the status of an HTTPRoute. */
  hasRoutes: boolean;
}

export interface StoredDeployment {
  /** Undefined on a local server, which has no routes. */
  ingressDomain: string | undefined;
}

export type Finding = Omit<RollbackIssue, 'subject'>;
type Check<T> = (subject: T) => Finding | undefined;

export interface EarlierRelease {
  version: string;
  deployment: Check<StoredDeployment>[];
  cluster: Check<StoredCluster>[];
  quota: Check<OwnerQuota>[];
}

const SHARDS_FORMAT = 4;
const MAX_NAMES = 5;

const error = (reason: string, message: string, remedy: string): Finding => ({
  severity: 'error',
  reason,
  message,
  remedy,
});
const warning = (...text: Parameters<typeof error>): Finding => ({ ...error(...text), severity: 'warning' });

function operationOf({ object, settings }: StoredCluster): string | undefined {
  const state = underlyingState(settings);
  if (object?.metadata.deletionTimestamp !== undefined) return 'it is being deleted';
  if (state === 'provisioning' || state === 'restoring') return `it is ${state}`;
  if (settings?.resharding ?? settings?.retiredShards) return 'its shards are changing';
  if (object === undefined) return undefined;
  const reconciled = conditionOf(object, 'Reconciled');
  const isDone = reconciled?.status === 'True' && reconciled.observedGeneration === object.metadata.generation;
  return isDone ? undefined : progressOf(object);
}

const noOperation: Check<StoredCluster> = (cluster) => {
  const operation = operationOf(cluster);
  if (operation === undefined) return undefined;
  return error(
    'OperationInProgress',
    `An operation has not finished: ${operation}.`,
    `Let it finish, or undo the change that fails. "gunwale cluster get ${cluster.name}" shows its progress.`,
  );
};

const noDeletionProtection: Check<StoredCluster> = ({ object }) => {
  if (object?.spec.deletionProtection !== true) return undefined;
  return warning(
    'DeletionProtection',
    'The release ignores spec.deletionProtection, so a deletion, a TTL or a restore would succeed.',
    'Save a backup, and limit who may delete or change this Cluster.',
  );
};

const noOriginalUid: Check<StoredCluster> = ({ name, settings }) => {
  if (settings?.originalUid === undefined) return undefined;
  return error(
    'RestoredAfterDeletion',
    'It was restored after its deletion, so the release would reject its issued and service account tokens, and change its Ingress names. Its objects are safe.',
    `Move its users to a clone from "gunwale cluster create NEW --from ${name}", and run "gunwale cluster delete ${name}". Or roll back anyway, and issue all its tokens again.`,
  );
};

const noContainerNodes: Check<StoredCluster> = ({ name, object }) => {
  if (!object?.spec.nodes) return undefined;
  return error(
    'ContainerNodes',
    'The release serves no node host, so its nodes would not start again, and it would stop the workload controllers.',
    `Save what their volumes hold, and run "gunwale cluster update ${name} --nodes 0". Revoke the credentials of all hosts, which the release takes for ordinary users.`,
  );
};

const noUnapprovedNodes: Check<StoredCluster> = ({ name, object }) => {
  if (object === undefined || nodesAskedBy(object) === undefined) return undefined;
  return error(
    'UnapprovedNodes',
    "The release would let a local server run its nodes, which the operator has not allowed on the server's machine.",
    `Save what their volumes hold, and run "gunwale cluster update ${name} --nodes 0". ${localHostRemedy(name)}.`,
  );
};

const noHostedNodes: Check<StoredCluster> = ({ object }) => {
  const host = object?.status?.nodeHost?.name;
  if (host === undefined || host === LOCAL_HOST) return undefined;
  return warning(
    'HostedNodes',
    `The release does not end the access of its nodes and their pods when the host ${host} is revoked.`,
    'To revoke that host after the rollback, also revoke its nodes and delete their pods.',
  );
};

const noNodeFeatures: Check<StoredCluster> = ({ object }) => {
  if (!object?.spec.nodes) return undefined;
  return warning(
    'NodeFeatures',
    'The release enforces no NetworkPolicies on its nodes, and gives load balancers no address. Its node host hides the hostPath files outside /var, and has no --node-mount, --node-registry or --node-ca.',
    'Stop the pods that only a NetworkPolicy protects, and move the files that you need to a PersistentVolumeClaim. The other files return with the next upgrade.',
  );
};

/** Each replica decides by itself which expiry times it stores in spans, so any event may be in one. */
const noEvents: Check<StoredCluster> = ({ hasEvents }) => {
  if (!hasEvents) return undefined;
  return warning(
    'UnexpiringEvents',
    'The release may never expire the events that are stored now. Later events expire as usual.',
    'After the rollback, run "kubectl delete events --all --all-namespaces" in this cluster. An upgrade also expires them.',
  );
};

const noRoutes: Check<StoredCluster> = ({ hasRoutes }) => {
  if (!hasRoutes) return undefined;
  return warning(
    'HTTPRoutes',
    'The release serves no HTTPRoutes, so their URLs would stop working, although their status says otherwise.',
    'Give those applications Ingresses, with the same protections.',
  );
};

const noRefusedIngresses: Check<StoredCluster> = ({ name, refusedIngresses: names }) => {
  if (names.length === 0) return undefined;
  const setting =
    name === 'default' ? 'the flag --ingress=private' : `"gunwale cluster update ${name} --ingress private"`;
  return error(
    'ProtectedIngresses',
    `The release would serve these Ingresses to anyone, although they ask for a password or another protection: ${someNames(names, MAX_NAMES)}.`,
    `Delete them, annotate them with ${SERVE_UNPROTECTED}=true, or make all Ingresses private with ${setting}.`,
  );
};

const suspending = (name: string, ...commands: string[]): string =>
  [`suspend ${name}`, ...commands, `resume ${name}`].map((command) => `"gunwale cluster ${command}"`).join(', then ');

/** While the shards change, or if there are any, another check names the cause. */
const formatUpTo =
  (highest: number): Check<StoredCluster> =>
  ({ name, format, settings }) => {
    const isSharded = settings?.shards?.length || settings?.resharding || settings?.retiredShards;
    if (format <= highest || (isSharded && format === SHARDS_FORMAT)) return undefined;
    return error(
      'SettingsFormat',
      `Its settings are stored in format ${format}, and the release reads formats up to ${highest}.`,
      `Run ${suspending(name)}. That stores them in the oldest format that holds them.`,
    );
  };

const noShards: Check<StoredCluster> = ({ name, settings }) => {
  if (!settings?.shards?.length) return undefined;
  return error(
    'Shards',
    `The release refuses a cluster with the shards ${settings.shards.map((shard) => shard.name).join(', ')}.`,
    `Run ${suspending(name, `update ${name} --no-shard`)}.`,
  );
};

const noRemovedShard: Check<StoredCluster> = ({ settings, configured: { place, shards } }) => {
  const current = settings?.shards ?? shards;
  const removed = shards.map(({ name }) => name).filter((name) => !current.some((shard) => shard.name === name));
  if (removed.length === 0) return undefined;
  return error(
    'RemovedShard',
    `The release takes the shards from ${place}, which names the removed ${removed.join(', ')}.`,
    `Delete the entry from "shards" in ${place}.`,
  );
};

/** The release serves a cluster with such settings, but refuses every change, even a suspension. */
const withoutSettings =
  (unknown: readonly string[]): Check<StoredCluster> =>
  ({ name, settings }) => {
    const found = unknown.filter((field) => settings?.settings[field] !== undefined);
    if (name === 'default' || found.length === 0) return undefined;
    const patch = JSON.stringify({ spec: { settings: Object.fromEntries(found.map((field) => [field, null])) } });
    return error(
      'UnknownSettings',
      `The release cannot change or suspend a cluster with the settings ${found.join(', ')}.`,
      `With the operator's kubeconfig, run: kubectl patch cluster ${name} --type merge -p '${patch}'`,
    );
  };

const noArgoSecret: Check<StoredCluster> = ({ name, object }) => {
  if (object === undefined || secretFormatOf(object) !== 'argocd') return undefined;
  return error(
    'ArgoCDSecret',
    'The release does not renew a Secret of the format argocd, so Argo CD would lose access within a day.',
    `Register the cluster with a token from "gunwale cluster kubeconfig ${name} --expires DURATION", and run "gunwale cluster update ${name} --no-kubeconfig-secret".`,
  );
};

const noCopy: Check<StoredCluster> = ({ name, settings }) => {
  if (protectionsOf(name, settings).length === 0) return undefined;
  return warning(
    'CopyOfLiveCluster',
    'The release does not enforce the protections of a copy, and runs no pods on its copied nodes.',
    'Keep its settings and flags as they are, or delete the copy.',
  );
};

const noIngressDomain: Check<StoredDeployment> = ({ ingressDomain }) => {
  if (ingressDomain === undefined) return undefined;
  return error(
    'IngressDomain',
    `The release would serve the API below the ingress domain ${ingressDomain}.`,
    `Delete the route *.${ingressDomain}/* in the dashboard, and run "gunwale deploy --no-ingress-domain".`,
  );
};

const withoutQuotaFields =
  (unknown: readonly (keyof OwnerQuota['spec'])[]): Check<OwnerQuota> =>
  ({ spec }) => {
    const found = unknown.filter((field) => spec[field] !== undefined);
    if (found.length === 0) return undefined;
    return warning(
      'QuotaFields',
      `The release ignores ${found.map((field) => `spec.${field}`).join(', ')}.`,
      'If you rely on these, take away the right to create clusters from the owners of this quota.',
    );
  };

/** Newest first. The checks of a row also hold for the rows below it. */
export const EARLIER_RELEASES: readonly EarlierRelease[] = [
  {
    version: '0.4.0',
    deployment: [],
    cluster: [noUnapprovedNodes, noHostedNodes, noNodeFeatures, noEvents, noRoutes, withoutSettings(['gatewayApi'])],
    quota: [],
  },
  {
    version: '0.3.0',
    deployment: [],
    cluster: [
      noOperation,
      formatUpTo(4),
      noOriginalUid,
      noDeletionProtection,
      noContainerNodes,
      noRefusedIngresses,
      withoutSettings(['simulatedMetrics']),
    ],
    quota: [withoutQuotaFields(['nodes'])],
  },
  {
    version: '0.2.0',
    deployment: [noIngressDomain],
    cluster: [
      noShards,
      formatUpTo(3),
      noRemovedShard,
      withoutSettings(['ingress', 'strictSimulation']),
      noArgoSecret,
      noCopy,
    ],
    quota: [withoutQuotaFields(['names', 'creationsPerDay', 'limits', 'retainedFrom'])],
  },
];
