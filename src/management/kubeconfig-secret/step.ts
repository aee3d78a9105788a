/** Keeps a working kubeconfig in the Secret that `spec.kubeconfigSecret` names. */

import {
  type ClusterObject,
  kubeconfigSecretOf,
  type SecretRef,
  secretFormatOf,
} from '../../apiserver/tenants/cluster-resource.ts';
import { conditionOf, isSettled } from '../../apiserver/tenants/conditions.ts';
import type { NewCredential } from '../../apiserver/tenants/credentials.ts';
import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import { StatusError } from '../../machinery/status/status.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import { StorageLostError } from '../../protocol/storage/keyspace.ts';
import { SupersededError } from '../../protocol/storage/operation-record.ts';
import { readCluster } from '../lifecycle/objects.ts';
import { type Condition, reportRun, unmet } from '../lifecycle/status.ts';
import type { ClusterRun, ManagedCluster, StepResult } from '../operations.ts';
import { APPROVAL_ANNOTATION, approvalOf } from './approval.ts';
import { contentsOf, hasContents, storedFormat, tokenTextIn } from './contents.ts';
import { credentialIn, issue, renewalOf, revokeAllBut } from './credentials.ts';
import { deleteSecrets, type Secret, secretsOf, writeSecret } from './secrets.ts';

const READY: Condition = { type: 'KubeconfigReady', status: 'True', reason: 'Ready', message: '' };
const PENDING = unmet(READY, 'Pending', 'the Secret is being written');
const REMOVED = unmet(READY, 'Removed', 'spec.kubeconfigSecret is not set');
const SUSPENDED = unmet(READY, 'Suspended', 'the kubeconfig is renewed when the cluster is resumed');
const NOT_APPROVED =
  'spec.kubeconfigSecret or the owner was set through a release that does not authorize it: remove the field and set it again';
/** Shorter than a token, and longer than the names that messages usually have. */
const MAX_WORD_LENGTH = 100;

/** The condition is stored before the first Secret or credential, so a cluster without it has neither. */
const mayHaveSecret = (cluster: ClusterObject): boolean =>
  (conditionOf(cluster, READY.type) ?? REMOVED).reason !== REMOVED.reason;

export async function reconcileKubeconfigSecret(managed: ClusterRun): Promise<StepResult> {
  const { deployment, cluster } = managed;
  const ref = kubeconfigSecretOf(cluster);
  if (ref === undefined && !mayHaveSecret(cluster)) return {};
  try {
    if (!mayHaveSecret(cluster)) await reportRun(deployment, cluster, {}, [PENDING]);
    return await converge(managed, ref);
  } catch (error) {
    if (error instanceof StorageLostError || error instanceof SupersededError) throw error;
    const message = describe(error, ref);
    return { conditions: [unmet(READY, 'Failed', message)], error: message };
  }
}

/** A webhook or policy that refuses the Secret may quote it. */
function describe(error: unknown, ref: SecretRef | undefined): string {
  if (ref !== undefined && error instanceof StatusError && error.status.reason === 'AlreadyExists')
    return `the Secret ${ref.namespace}/${ref.name} exists and is not this cluster's: delete it, or name another`;
  const message = error instanceof Error ? error.message : String(error);
  return message.replace(/[\w+/=-]+/g, (word) => (word.length > MAX_WORD_LENGTH ? '[redacted]' : word));
}

async function converge(managed: ClusterRun, ref: SecretRef | undefined): Promise<StepResult> {
  const { deployment, cluster } = managed;
  const approval = cluster.metadata.annotations?.[APPROVAL_ANNOTATION];
  const isWanted = ref !== undefined && approval === (await approvalOf(deployment, cluster));
  const secrets = await secretsOf(deployment, cluster);
  // An immutable Secret cannot be renewed, so it is replaced.
  const current = secrets
    .filter((secret) => storedFormat(secret) === secretFormatOf(cluster))
    .find(
      ({ metadata, immutable }) =>
        isWanted && metadata.namespace === ref.namespace && metadata.name === ref.name && !immutable,
    );
  if (current === undefined && mayHaveSecret(cluster)) await revokeAllBut(managed);
  const surplus = secrets.filter((secret) => secret !== current);
  // A later run may have written these.
  if (surplus.length > 0) await managed.run.confirm();
  await deleteSecrets(deployment, surplus);
  if (ref === undefined) return { conditions: [REMOVED] };
  if (!isWanted) throw new Error(NOT_APPROVED);
  if (cluster.spec.suspended) return { conditions: [SUSPENDED] };
  const credential = (await unchanged(managed, current)) ?? (await refresh(managed, ref, current));
  const message = `the token in the Secret ${ref.namespace}/${ref.name} is valid until ${credential.expiresAt}`;
  return { conditions: [{ ...READY, message }], dueAt: renewalOf(credential) };
}

const isFresh = ({ deployment }: ManagedCluster, credential: NewCredential): boolean =>
  deployment.now().getTime() < renewalOf(credential);

/** The credential of a Secret that needs no change. A run that a TTL or a schedule causes must not wake the cluster. */
async function unchanged(managed: ManagedCluster, current: Secret | undefined): Promise<NewCredential | undefined> {
  const { cluster, tenant } = managed;
  if (!isSettled(cluster)) return undefined;
  const credential = await credentialIn(tokenTextIn(current), managed, tenant.view().passive.records);
  if (credential === undefined || !isFresh(managed, credential)) return undefined;
  const { serverCA } = tenant.source.load(tenant.ref, await tenant.settings('passive'));
  return hasContents(current, await contentsOf(managed, serverCA, credential.token)) ? credential : undefined;
}

/** Leaves at most two credentials, whichever call fails: the one that readers have, and the new one. */
async function refresh(managed: ClusterRun, ref: SecretRef, current: Secret | undefined): Promise<NewCredential> {
  const { deployment, cluster, tenant } = managed;
  let credential = await credentialIn(tokenTextIn(current), managed, tenant.keyspace());
  if (credential === undefined || !isFresh(managed, credential)) {
    if (current !== undefined) await revokeAllBut(managed, credential);
    // Retries for a Secret that cannot be written then issue nothing.
    const { labels } = await contentsOf(managed, '', '');
    await writeSecret(deployment, cluster, { ref, current, contents: { labels, data: { value: '' } } }, '?dryRun=All');
    credential = await issue(managed);
  }
  const contents = await contentsOf(managed, (await tenant.config()).serverCA, credential.token);
  if (!hasContents(current, contents)) await writeSecret(deployment, cluster, { ref, current, contents });
  return credential;
}

/** For a deleted cluster, whose credentials are erased with it. After a failure, the garbage collector takes over. */
export async function removeKubeconfigSecret(deployment: Deployment, cluster: ClusterObject): Promise<void> {
  if (!mayHaveSecret(cluster)) return;
  try {
    await deleteSecrets(deployment, await secretsOf(deployment, cluster));
  } catch (error) {
    logPlatformError('deleting a kubeconfig Secret', new Error(describe(error, undefined)));
  }
}

/** A revocation is a write to the cluster, which the controller does not see. */
export async function replaceRevokedKubeconfig(deployment: Deployment, name: string): Promise<void> {
  const cluster = await readCluster(deployment.system.keyspace(), name);
  if (cluster?.spec.kubeconfigSecret !== undefined) await deployment.requestReconcile(name);
}
