/**
 * Ends what a node host has obtained once its credential no longer covers the cluster. The host's credential is in `system`
 * and its nodes' are in their clusters, so no single write can end both. Whether a node's credential is an orphan therefore
 * follows from stored state alone, and both a repeated request and the Cluster controller finish an interrupted revocation.
 */
import { Buffer } from 'node:buffer';
import { Tunnels } from '../../apiserver/nodes/tunnel.ts';
import { currentPolicy, type PolicyBundle, passivePolicy } from '../../apiserver/policy/bundle.ts';
import { type CredentialFields, nodeCredentials, remainingMs } from '../../apiserver/policy/issued-credentials.ts';
import { CLUSTERS_PREFIX, type ClusterObject, isReady } from '../../apiserver/tenants/cluster-resource.ts';
import { conditionOf, NODES_READY } from '../../apiserver/tenants/conditions.ts';
import type { Revocation } from '../../apiserver/tenants/credentials.ts';
import { hostUser } from '../../apiserver/tenants/node-hosts.ts';
import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { CONTAINER_NODE_GROUP, containerNodeNumber } from '../../machinery/meta/container-nodes.ts';
import { serviceUnavailable } from '../../machinery/status/status.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import { enqueue } from '../../protocol/services/controller-work.ts';
import { touch } from '../../protocol/storage/json-record.ts';
import type { Operation } from '../../protocol/storage/keyspace.ts';
import { someNames } from '../../util/some-names.ts';
import { revokeCredentials, type Selector } from '../credentials/store.ts';
import { eachRecord, publishedTenant } from '../lifecycle/objects.ts';
import type { ManagedCluster } from '../operations.ts';
import { serves } from './placement.ts';

const CLUSTERS_AT_ONCE = 6;
const MAX_NAMES = 10;
/** Only a node that the previous release joins or renews meanwhile needs a second round. */
const ROUNDS = 4;

/** In `system`. It exists once any credential of this host has been revoked. */
const revokedHostKey = (user: string): string => `/gunwale/revoked-hosts/${user}`;

const isHostUser = (user: string): boolean => user.startsWith(hostUser(''));

const isFromHost = ({ issuedBy, groups, join }: CredentialFields): boolean =>
  isHostUser(issuedBy) && (join?.groups ?? groups).includes(CONTAINER_NODE_GROUP);

export const hasHadNodes = (cluster: ClusterObject): boolean =>
  Boolean(cluster.spec.nodes) || conditionOf(cluster, NODES_READY) !== undefined;

/**
 * Release 0.4.0 recorded only the name of the host. Such a credential lasts while that host has a credential that is older
 * than the node, and none has been revoked, because any of them may be its parent.
 */
async function orphansIn(bundle: PolicyBundle, { deployment, cluster }: ManagedCluster): Promise<CredentialFields[]> {
  const { system } = deployment;
  const isValid = (one: CredentialFields): boolean => remainingMs(one, deployment.now()) > 0;
  const obtained = [...bundle.credentials.values()].filter((one) => isFromHost(one) && isValid(one));
  if (obtained.length === 0) return [];
  // Read after the cluster's credentials, so that it has the parent of each unless that is revoked.
  const { credentials } = await currentPolicy(system.ref.uid, system.view());
  const hosts = [...credentials.values()].filter((one) => one.host && isValid(one) && serves(one.host, cluster));
  const keys = [...new Set(obtained.map(({ issuedBy }) => revokedHostKey(issuedBy)))];
  const { records } = await system.keyspace().get(keys, { type: 'linearizable' });
  return obtained.filter(({ parent, issuedBy, issuedAt, node = '' }) => {
    if (parent !== undefined) return !hosts.some(({ id }) => id === parent.id);
    if (records.some((record) => record?.key === revokedHostKey(issuedBy))) return true;
    const obtainedAt = bundle.agents.get(node)?.joinedAt ?? issuedAt;
    return !hosts.some((host) => host.user === issuedBy && host.issuedAt <= obtainedAt);
  });
}

/** Returns how many credentials it has ended. Throws if one may remain, or a tunnel. `passive` wakes no idle cluster. */
export async function revokeOrphans(managed: ManagedCluster, freshness?: 'passive'): Promise<number> {
  const { deployment, tenant } = managed;
  const tunnels = new Tunnels(deployment.env, tenant.ref.uid);
  for (let [round, count] = [0, 0]; round < ROUNDS; round++) {
    const bundle = await (freshness && round === 0 ? passivePolicy : currentPolicy)(tenant.ref.uid, tenant.view());
    const orphans = await orphansIn(bundle, managed);
    if (orphans.length === 0) {
      if (deployment.env.TUNNEL !== undefined) await closeTunnels(bundle, tunnels, deployment.now());
      return count;
    }
    const selects: Selector = ({ id }) => orphans.some((one) => one.id === id);
    count += (await revokeCredentials(tenant, selects, deployment.now(), tunnels)).items.length;
  }
  throw new Error('the credentials of its nodes keep changing');
}

/** An earlier attempt may have ended a node's credentials, and missed its tunnel. */
async function closeTunnels({ agents, credentials }: PolicyBundle, tunnels: Tunnels, now: Date): Promise<void> {
  const ended = [...agents.values()].filter(
    ({ name }) => containerNodeNumber(name) !== undefined && nodeCredentials(credentials, name, now).length === 0,
  );
  const missed = await tunnels.disconnect(ended);
  if (missed.length > 0) throw new Error(`the tunnels of these nodes could not be closed: ${missed.join(', ')}`);
}

async function clustersWithNodes({ system }: Deployment): Promise<ClusterObject[]> {
  const clusters: ClusterObject[] = [];
  for await (const record of eachRecord(system.keyspace(), { prefix: CLUSTERS_PREFIX })) {
    const bytes = Buffer.from(record.value.buffer, record.value.byteOffset, record.value.length);
    if (!bytes.includes('"nodes"') && !bytes.includes(NODES_READY)) continue;
    const cluster = decodeStored(record) as unknown as ClusterObject;
    // The settings can be large.
    const { settings: _, ...spec } = cluster.spec;
    if (hasHadNodes(cluster) && isReady(cluster)) clusters.push({ ...cluster, spec, status: {} });
  }
  return clusters;
}

/** One cluster that fails does not hold up the others. */
async function revokeAllOrphans(deployment: Deployment): Promise<number> {
  const queue = await clustersWithNodes(deployment);
  const failed: string[] = [];
  let count = 0;
  const revokeIn = async (cluster: ClusterObject): Promise<void> => {
    try {
      const tenant = await publishedTenant(deployment, cluster, 'asLastRead');
      const ended = tenant === undefined ? 0 : await revokeOrphans({ deployment, cluster, tenant });
      count += ended;
    } catch (error) {
      logPlatformError("revoking the credentials of a host's nodes", error);
      failed.push(cluster.metadata.name);
    }
  };
  while (queue.length > 0) await Promise.all(queue.splice(0, CLUSTERS_AT_ONCE).map(revokeIn));
  if (failed.length === 0) return count;
  throw serviceUnavailable(
    `The credentials are revoked, but the nodes of a revoked host may still have access to these clusters, so repeat this request: ${someNames(failed, MAX_NAMES)}`,
  );
}

/** Commits with the revocation, so that the controller finishes it if the request does not. */
async function recordRevocation(deployment: Deployment, revoked: readonly CredentialFields[]): Promise<Operation[]> {
  const users = new Set(revoked.filter(({ host }) => host !== undefined).map(({ user }) => user));
  if (users.size === 0) return [];
  const clusters = await clustersWithNodes(deployment);
  const work = enqueue(clusters.map(({ metadata }) => ({ loop: 'cluster', item: metadata.name })));
  return [...[...users].map((user) => touch(revokedHostKey(user))), work];
}

/** As `revokeCredentials`, for `system`. A request that finds no credential may repeat one that has revoked a host. */
export async function revokeInSystem(
  { deployment, tenant: system }: Pick<ManagedCluster, 'deployment' | 'tenant'>,
  selects: Selector,
  isAll: boolean,
): Promise<Revocation> {
  const tunnels = new Tunnels(deployment.env, system.ref.uid);
  const revocation = await revokeCredentials(system, selects, deployment.now(), tunnels, (revoked) =>
    recordRevocation(deployment, revoked),
  );
  const { items } = revocation;
  if (!isAll && items.length > 0 && !items.some(({ user }) => isHostUser(user))) return revocation;
  return { ...revocation, nodeCredentials: await revokeAllOrphans(deployment) };
}
