/** The flags of `cluster create` and `cluster update`, and the spec that they make. */

import { type Command, InvalidArgumentError, Option } from 'commander';
import type { ClusterSpec } from '../../apiserver/tenants/cluster-resource.ts';
import { SECRET_FORMATS, type SecretFormat } from '../../apiserver/tenants/cluster-resource.ts';
import type { ParsedFlags } from '../../local/flags/group.ts';
import { names, UsageError } from '../../local/usage.ts';
import { LOCATIONS, type Placement } from '../../protocol/groups/placement.ts';
import { daysAsHours } from '../../util/days.ts';
import { locationList, replicaCount, shardList } from '../deploy/flags.ts';
import { locationWarning } from '../deploy/placement.ts';
import { deploySettings } from '../deploy/settings.ts';
import { say } from '../shared/output.ts';
import { declareSettingFlags } from '../shared/setting-flags.ts';
import { requestedSettings } from './requested-settings.ts';

/** `false` comes from a `--no-` flag and removes the field. */
interface SpecFlags extends Partial<Placement> {
  ttl?: string | false;
  deletionProtection?: boolean;
  from?: string;
  nodes?: number;
  shard?: string[] | false;
  storageLimit?: string;
  rateLimit?: number;
  watchLimit?: number;
  policyLimit?: string;
  controllerWriteLimit?: number;
  simulatedNodeLimit?: number;
  snapshotStorageLimit?: string;
  snapshotRateLimit?: number;
  auditLimit?: string;
  ingressRateLimit?: number;
  allowEgress?: string[] | false;
  snapshotInterval?: string | false;
  snapshotRetain?: number;
  kubeconfigSecret?: ClusterSpec['kubeconfigSecret'] | false;
  kubeconfigSecretFormat?: SecretFormat;
  clientCertificates?: boolean;
  resetSettings?: true;
  resetLimits?: true;
}

/** Applies the parsed flags to a spec. The server validates the result. `existing`: the cluster's release, or its source's. */
export type SpecChange = (current: ClusterSpec, existing?: ParsedFlags['existing']) => ClusterSpec;

export function declareSpecFlags(command: Command): SpecChange {
  command
    .option('--dry-run', 'let the server check the request, and a change of version; nothing is changed')
    .option('--ttl <duration>', 'delete the cluster this long after its creation, such as 2h or 7d', daysAsHours)
    .option(
      '--nodes <n>',
      'nodes that a node host runs as containers (as the source, in a clone of your own cluster); implies --workload-controllers',
      countOrZero,
    )
    .option('--deletion-protection', 'refuse deletion, a TTL and a restore')
    .option('--no-deletion-protection', 'allow them')
    .option('--replicas <1|3|5>', "Raft replicas (the deployment's)", replicaCount)
    .option('--locations <list>', `location hints, the leader's first: ${LOCATIONS.join(', ')}`, locationList)
    .option(
      '--shard <list>',
      'give each of these resources its own Raft group: events, leases; a change needs a suspended cluster',
      shardList,
    )
    .option('--snapshot-interval <duration>', "save snapshots to the deployment's bucket this often", daysAsHours)
    .option('--snapshot-retain <n>', 'scheduled snapshots to keep', count)
    .option(
      '--kubeconfig-secret <namespace[/name]>',
      'keep a renewed kubeconfig in this Secret of system (name: CLUSTER-kubeconfig)',
      secretRef,
    )
    .addOption(
      new Option('--kubeconfig-secret-format <name>', 'argocd also registers the cluster in Argo CD').choices(
        SECRET_FORMATS,
      ),
    )
    .optionsGroup('Limits:')
    .option('--storage-limit <size>', 'storage per replica, such as 500Mi')
    .option('--rate-limit <n>', 'requests per second', count)
    .option('--watch-limit <n>', 'open watches', count)
    .option('--policy-limit <size>', 'compiled RBAC, CRDs and admission policies')
    .option('--controller-write-limit <n>', 'writes of the built-in controllers per hour', count)
    .option('--simulated-node-limit <n>', 'simulated nodes', countOrZero)
    .option('--snapshot-storage-limit <size>', 'all scheduled snapshots together')
    .option(
      '--snapshot-rate-limit <n>',
      "scheduled snapshots per day; also bounds an owner's downloads, restores and moves",
      countOrZero,
    )
    .option('--audit-limit <size>', "audit output to the operator's log per hour")
    .option('--ingress-rate-limit <n>', 'requests to Ingresses per second', count)
    .option(
      '--allow-egress <list>',
      "all destinations it may call in the operator's network: host, *.domain, IP or CIDR, with an optional :port",
      (text: string, earlier: string[] | false | undefined) => [...(earlier || []), ...names(text)],
    )
    .optionsGroup('Cluster settings:')
    .option('--client-certificates', 'accept client certificates; on Cloudflare this needs mTLS')
    .option('--no-client-certificates', 'do not accept them');
  command.hook('preAction', () => {
    const warning = locationWarning(command.opts<SpecFlags>().locations);
    if (warning !== undefined) say(`Warning: ${warning}`);
  });
  const settingFlags = declareSettingFlags(command);
  return (current, existing) => specOf(current, command.opts<SpecFlags>(), { ...settingFlags(), existing });
}

/** Follows {@link declareSpecFlags}. */
export function declareRemovalFlags(command: Command): Command {
  return command
    .optionsGroup('Removing:')
    .option('--no-ttl', 'never expire')
    .option('--no-shard', 'move all resources of a suspended cluster back into one Raft group')
    .option('--no-snapshot-interval', 'stop scheduled snapshots')
    .option('--no-kubeconfig-secret', 'delete the Secret and revoke its credential')
    .option('--no-allow-egress', 'remove the list of destinations')
    .option('--reset-limits', 'return the limits that this run does not give to their defaults')
    .option('--reset-settings', 'the same for the cluster settings');
}

function specOf(current: ClusterSpec, flags: SpecFlags, cluster: ParsedFlags): ClusterSpec {
  const { ttl, replicas, jurisdiction, from, allowEgress, clientCertificates } = flags;
  const kept = flags.resetSettings ? undefined : current.settings;
  const earlierFlags = (kept?.flags ?? {}) as Record<string, string>;
  const { kubernetesVersion: version, ...settings } = deploySettings({ cluster, clientCertificates }, earlierFlags);
  const spec = merge(current, {
    version,
    ttl,
    replicas,
    // Fewer replicas keep the first locations.
    locations: flags.locations ?? current.locations?.slice(0, replicas),
    jurisdiction,
    from,
    nodes: flags.nodes,
    shards: flags.shard === false ? [] : flags.shard,
    egress: allowEgress && { allow: allowEgress },
    snapshots: scheduleOf(current, flags),
    kubeconfigSecret: secretOf(current, flags),
    settings: nonEmpty({
      ...kept,
      ...requestedSettings(settings, cluster, { from: from ?? current.from, settings: kept }),
    }),
  });
  // Only an explicit `false` switches it off, and an earlier release would reject the field.
  if (flags.deletionProtection !== undefined && flags.deletionProtection !== (current.deletionProtection ?? false))
    spec.deletionProtection = flags.deletionProtection;
  return merge(spec, { limits: nonEmpty(limitsOf(current, flags)) });
}

function secretOf({ kubeconfigSecret: current }: ClusterSpec, flags: SpecFlags): SpecFlags['kubeconfigSecret'] {
  const { kubeconfigSecret: secret = current, kubeconfigSecretFormat: format = current?.format } = flags;
  if (!secret && flags.kubeconfigSecretFormat)
    throw new UsageError('--kubeconfig-secret-format needs --kubeconfig-secret.');
  return secret && { ...secret, ...(format && { format }) };
}

function limitsOf({ limits = {} }: ClusterSpec, flags: SpecFlags): object {
  return merge(flags.resetLimits ? {} : limits, {
    storage: flags.storageLimit,
    requestsPerSecond: flags.rateLimit,
    watches: flags.watchLimit,
    policySize: flags.policyLimit,
    controllerWritesPerHour: flags.controllerWriteLimit,
    simulatedNodes: flags.simulatedNodeLimit,
    snapshotStorage: flags.snapshotStorageLimit,
    snapshotsPerDay: flags.snapshotRateLimit,
    auditBytesPerHour: flags.auditLimit,
    ingressRequestsPerSecond: flags.ingressRateLimit,
  });
}

function scheduleOf({ snapshots }: ClusterSpec, flags: SpecFlags): object | false {
  const { snapshotInterval: interval = snapshots?.interval ?? false, snapshotRetain: retain } = flags;
  if (interval !== false) return merge({ ...snapshots }, { interval, retain });
  if (retain !== undefined) throw new UsageError('--snapshot-retain needs --snapshot-interval.');
  return false;
}

/** In `changes`, undefined keeps a field and false removes it. */
function merge<T extends object>(current: T, changes: Partial<Record<keyof T, unknown>>): T {
  const merged = { ...current } as Record<string, unknown>;
  for (const [name, value] of Object.entries(changes)) {
    if (value === false) delete merged[name];
    else if (value !== undefined) merged[name] = value;
  }
  return merged as T;
}

const nonEmpty = (fields: object): object | false => Object.keys(fields).length > 0 && fields;

function secretRef(text: string): ClusterSpec['kubeconfigSecret'] {
  const [namespace, name, ...rest] = text.split('/');
  if (namespace && name !== '' && rest.length === 0) return { namespace, ...(name && { name }) };
  throw new InvalidArgumentError('Expected NAMESPACE or NAMESPACE/NAME.');
}

function count(text: string): number {
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('Expected a whole number above 0.');
}

const countOrZero = (text: string): number => (text === '0' ? 0 : count(text));
