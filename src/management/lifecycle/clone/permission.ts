/**
 * Whether a clone may be copied now. Its requester can delay the copy at will, so this is decided for each request that can
 * start it, and again by the controller before each slice.
 */

import { refusal } from '../../../apiserver/admission/chain.ts';
import { AuthorizerError, isSuperuser } from '../../../apiserver/authz/index.ts';
import type { Attributes } from '../../../apiserver/context/context.ts';
import { generatedName } from '../../../apiserver/resources/names.ts';
import { type ClusterObject, isReady, TENANCY_GROUP } from '../../../apiserver/tenants/cluster-resource.ts';
import { failureOf } from '../../../apiserver/tenants/conditions.ts';
import type { Deployment } from '../../../apiserver/tenants/tenant.ts';
import type { UserInfo } from '../../../machinery/api/identity.ts';
import { SupersededError } from '../../../protocol/storage/operation-record.ts';
import { PermanentError } from '../../operations.ts';
import { haveSameOwner, imposeLimits, operatorLimits } from '../../quotas/operator-limits.ts';
import { isServer } from '../guards/owners.ts';
import { differs } from '../guards/validation.ts';
import { callSystem, OPERATOR, readCluster } from '../objects.ts';
import { privilegedCopy } from './limits.ts';
import { ownerName, REQUEST_ANNOTATION, storedRequest, storeRequest } from './request.ts';

/** Longer than the largest copy takes. */
const GROUPS_MS = 6 * 3_600_000;
/** For how long an earlier release's admission stands for a copy that nothing has interrupted. */
const EARLIER_ADMISSION_MS = 600_000;

interface Requester {
  user: UserInfo;
  /** `stale`: they still make the user an owner, but give no access to another's cluster. */
  groups: 'current' | 'stale' | 'unknown';
}

const withoutGroups = ({ name }: Pick<UserInfo, 'name'>): UserInfo => ({
  name,
  groups: ['system:authenticated'],
  extra: {},
});

const trusted = ({ user, groups }: Requester): UserInfo => (groups === 'current' ? user : withoutGroups(user));

async function isAllowed(
  deployment: Deployment,
  { name: user, ...identity }: UserInfo,
  request: { verb: string; name: string; subresource?: string },
): Promise<boolean> {
  const resourceAttributes = { group: TENANCY_GROUP, version: 'v1', resource: 'clusters', ...request };
  const { status } = await callSystem<{ status: { allowed: boolean; evaluationError?: string } }>(
    deployment,
    'POST',
    '/apis/authorization.k8s.io/v1/subjectaccessreviews',
    { spec: { user, ...identity, resourceAttributes } },
  );
  // Not a rejection, so the controller retries.
  if (!status.allowed && status.evaluationError) throw new AuthorizerError(status.evaluationError);
  return status.allowed;
}

const mayEscalate = (deployment: Deployment, requester: Requester, { metadata }: ClusterObject): Promise<boolean> =>
  isAllowed(deployment, trusted(requester), { verb: 'escalate', name: metadata.name });

async function missingPermission(
  deployment: Deployment,
  requester: Requester,
  clone: ClusterObject,
  source: ClusterObject,
): Promise<string | undefined> {
  const { user, groups } = requester;
  const { name } = source.metadata;
  const create = { verb: 'create', name: clone.metadata.name };
  if (groups !== 'unknown' && !(await isAllowed(deployment, user, create)))
    return `cloning "${name}" requires "create" on clusters`;
  if (ownerName(source) === user.name) return undefined;
  if (await isAllowed(deployment, trusted(requester), { verb: 'get', subresource: 'snapshot', name })) return undefined;
  const hint = groups === 'current' ? '' : ", and a group's permission counts only after a new request";
  return `cloning "${name}" requires "get" on its clusters/snapshot${hint}`;
}

async function missingPrivilege(
  deployment: Deployment,
  requester: Requester,
  clone: ClusterObject,
): Promise<string | undefined> {
  const action = await privilegedCopy(deployment, clone);
  if (action === undefined || (await mayEscalate(deployment, requester, clone))) return undefined;
  return `${action} requires the verb "escalate" on the cluster`;
}

/** Every change of the spec runs the controller. An owner who may not copy can still make the clone deletable. */
function mayStartCopy({ spec }: ClusterObject, old: ClusterObject): boolean {
  if (old.spec.from === undefined || isReady(old) || old.metadata.deletionTimestamp || spec.suspended) return false;
  const isUnprotecting = old.spec.deletionProtection === true && !spec.deletionProtection;
  return differs(isUnprotecting ? { ...spec, deletionProtection: true } : spec, old.spec);
}

/** Follows `admitClone`. `object` has annotations and a spec, whose fields may have any type. */
export async function recordCloneRequest(
  { ctx, object, old: before }: Attributes,
  deployment: Deployment,
): Promise<void> {
  const [clone, old] = [object, before] as unknown as [ClusterObject, ClusterObject | undefined];
  const { metadata } = clone;
  if (isServer(ctx.user) && old !== undefined) return;
  const kept = old?.metadata.annotations?.[REQUEST_ANNOTATION];
  if (kept === undefined) delete metadata.annotations![REQUEST_ANNOTATION];
  else metadata.annotations![REQUEST_ANNOTATION] = kept;
  if (isServer(ctx.user) || !(old === undefined ? clone.spec.from !== undefined : mayStartCopy(clone, old))) return;
  const earlier = old && (await storedRequest(deployment, old));
  const { user } = ctx;
  if (old !== undefined && ![ownerName(clone), earlier?.user.name].includes(user.name)) {
    // Whoever continues another user's clone cannot vouch for that user's groups.
    const hadStopped = old.spec.suspended === true || failureOf(old) !== undefined;
    if (earlier !== undefined && hadStopped) await storeRequest(deployment, clone, { ...earlier, groupsUntil: 0 });
  } else if (user.name === OPERATOR && ownerName(clone) === OPERATOR) delete metadata.annotations![REQUEST_ANNOTATION];
  else {
    // The signature covers the name.
    if (!metadata.name && metadata.generateName) metadata.name = generatedName(metadata.generateName);
    await storeRequest(deployment, clone, { user, groupsUntil: deployment.now().getTime() + GROUPS_MS });
  }
}

/** Throws 403 for an update that could start a copy which the writer could not ask for now. */
export async function validateCloneChange(attributes: Attributes, deployment: Deployment): Promise<void> {
  const { ctx, object, old } = attributes;
  const clone = object as unknown as ClusterObject;
  if (old === undefined || isSuperuser(ctx.user) || !mayStartCopy(clone, old as unknown as ClusterObject)) return;
  const source = await readCluster(deployment.system.keyspace(), clone.spec.from!);
  // The controller reports that.
  if (source === undefined) return;
  const writer: Requester = { user: ctx.user, groups: 'current' };
  const why =
    (await missingPermission(deployment, writer, clone, source)) ?? (await missingPrivilege(deployment, writer, clone));
  if (why !== undefined) throw refusal(attributes, `the clone has not been copied yet, and ${why}`);
}

/** Undefined for the operator. Without a stored request, the clone counts as its owner's. */
async function requesterOf(deployment: Deployment, clone: ClusterObject): Promise<Requester | undefined> {
  const request = await storedRequest(deployment, clone);
  if (request === undefined) {
    const name = ownerName(clone);
    return name === OPERATOR ? undefined : { user: withoutGroups({ name }), groups: 'unknown' };
  }
  const { user, groupsUntil } = request;
  if (isSuperuser(user)) return undefined;
  return { user, groups: deployment.now().getTime() < groupsUntil ? 'current' : 'stale' };
}

function isJustAdmitted(deployment: Deployment, clone: ClusterObject): boolean {
  const { generation, creationTimestamp } = clone.metadata;
  const age = deployment.now().getTime() - Date.parse(creationTimestamp!);
  return generation === 1 && failureOf(clone) === undefined && age < EARLIER_ADMISSION_MS;
}

/** Throws unless the requester may copy the source now, and the clone has the operator's limits on it. */
export async function requireCopyAllowed(deployment: Deployment, clone: ClusterObject): Promise<void> {
  const requester = await requesterOf(deployment, clone);
  if (requester === undefined) return;
  const source = await readCluster(deployment.system.keyspace(), clone.spec.from!);
  if (source === undefined) throw new Error(`cluster "${clone.spec.from}" has no Cluster object`);
  const isAdmitted = requester.groups === 'unknown' && isJustAdmitted(deployment, clone);
  const why =
    (isAdmitted ? undefined : await missingPermission(deployment, requester, clone, source)) ??
    (await missingPrivilege(deployment, requester, clone));
  if (why !== undefined)
    throw new PermanentError(
      `the copy is refused for ${JSON.stringify(requester.user.name)}: ${why}. To ask again, that user suspends and resumes this cluster; otherwise delete it`,
    );
  const limits = haveSameOwner(source, clone) ? operatorLimits(source) : {};
  if (Object.keys(limits).length === 0 || (await mayEscalate(deployment, requester, clone))) return;
  // The run for the new spec applies them before it copies.
  if ((await imposeLimits(deployment, clone, limits, Object.keys(limits))) !== '') throw new SupersededError();
}
