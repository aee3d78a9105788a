/** Admission in `system`: defaults, validation and permissions for Cluster objects, and protection of their definition. */

import { refusal } from '../../../apiserver/admission/chain.ts';
import { isSuperuser } from '../../../apiserver/authz/index.ts';
import type { Attributes, Plugin, RequestContext } from '../../../apiserver/context/context.ts';
import {
  CLUSTER_FINALIZER,
  CLUSTER_KIND,
  type ClusterObject,
  isBuiltIn,
  OWNER_ANNOTATION,
  OWNER_LABEL,
  SOURCE_ANNOTATION,
  TENANCY_GROUP,
} from '../../../apiserver/tenants/cluster-resource.ts';
import { nodesWarning } from '../../../apiserver/tenants/node-hosts.ts';
import type { Deployment } from '../../../apiserver/tenants/tenant.ts';
import { expiryWarning } from '../../../apiserver/tenants/ttl.ts';
import { at, int, list } from '../../../machinery/api/fields.ts';
import type { UserInfo } from '../../../machinery/api/identity.ts';
import { isObject, type JsonObject, type KubeObject } from '../../../machinery/api/object.ts';
import { DEFAULT_RELEASE } from '../../../machinery/api/releases.ts';
import { invalid } from '../../../machinery/status/status.ts';
import { JURISDICTIONS, LOCATIONS_WITHIN, type Placement } from '../../../protocol/groups/placement.ts';
import { isRecreation } from '../../backup/recreated.ts';
import { admitNodes } from '../../nodes/privilege.ts';
import { admitBulkChange } from '../../quotas/operations.ts';
import { admitLimits, haveSameOwner } from '../../quotas/operator-limits.ts';
import { retainRestrictions } from '../../quotas/retained.ts';
import { admitProtections } from '../../settings/guards.ts';
import { inheritanceOf, privilegedClone } from '../clone/limits.ts';
import { recordCloneRequest, validateCloneChange } from '../clone/permission.ts';
import { admitClone } from '../clone/source.ts';
import { DEFINITION_NAME } from '../definition.ts';
import { protectionOf } from './definition-protection.ts';
import { deletionProtectionErrors, keepDeletionProtection, requireUnprotected } from './deletion-protection.ts';
import { overruleFinalizers } from './finalizers.ts';
import { isChanged, setMarks } from './marks.ts';
import { isServer, ownerId } from './owners.ts';
import { costlyChange, mayEscalate, privilegedChange, requireEscalate, requireUnfrozen } from './privileges.ts';
import { differs, jurisdictionErrors, lostReplicaErrors, nameErrors, specErrors } from './validation.ts';
import { checkVersion, takeVersionSetting } from './version.ts';

export const clusterAdmission = (deployment: Deployment): Plugin => ({
  name: 'ClusterLifecycle',
  resources: [`${TENANCY_GROUP}/clusters`],
  operations: ['CREATE', 'UPDATE', 'DELETE'],
  async admit(attributes) {
    const { object, old } = attributes;
    if (object === undefined || isRecreation(attributes)) return;
    await setMetadata(object, old, attributes.ctx.user);
    object.spec ??= {};
    if (!isObject(object.spec)) return;
    takeVersionSetting(object.spec, old);
    keepDeletionProtection(attributes, object.spec);
    const source = old === undefined ? await admitClone(attributes, object.spec, deployment) : undefined;
    await admitLimits(attributes.ctx, object as unknown as ClusterObject, old as ClusterObject | undefined, source);
    const version = old === undefined ? DEFAULT_RELEASE : at(old, 'spec', 'version');
    if (version !== undefined && !isServer(attributes.ctx.user)) object.spec.version ??= version;
    setSpecDefaults(object.spec, old, deployment.placement);
    admitProtections(object.spec, old as ClusterObject | undefined, attributes.ctx.warnings);
    await recordCloneRequest(attributes, deployment);
    await admitNodes(attributes);
    await setMarks(attributes.ctx, object, old);
  },
  validate: (attributes) => validate(attributes, deployment),
});

/** The schema has not been checked yet, so fields may have any type. */
function setSpecDefaults(spec: JsonObject, old: KubeObject | undefined, placement: Placement): void {
  const defaults = (old?.spec ?? placement) as JsonObject;
  for (const field of ['replicas', 'jurisdiction', 'nodes'])
    if (defaults[field] !== undefined) spec[field] ??= defaults[field];
  spec.locations ??= old === undefined ? defaultLocations(spec, placement) : [...list(defaults.locations)];
  // The empty list records that the deletion must look for shards.
  if (defaults.shards !== undefined) spec.shards ??= [];
  const range = at(defaults, 'settings', 'serviceClusterIPRange');
  if (range === undefined) return;
  spec.settings ??= {};
  if (isObject(spec.settings)) spec.settings.serviceClusterIPRange ??= range;
}

function defaultLocations(spec: JsonObject, { locations }: Placement): string[] {
  const jurisdiction = JURISDICTIONS.find((known) => known === spec.jurisdiction);
  const allowed = jurisdiction === undefined ? locations : LOCATIONS_WITHIN[jurisdiction];
  const preferred = locations.every((location) => allowed.includes(location)) ? locations : allowed;
  return preferred.slice(0, Math.max(1, int(spec.replicas)));
}

/** Restores what a client removed rather than rejecting it, because `kubectl replace` sends none of it. */
async function setMetadata({ metadata }: KubeObject, old: KubeObject | undefined, user: UserInfo): Promise<void> {
  const before = old?.metadata.annotations ?? {};
  const { [SOURCE_ANNOTATION]: _, ...annotations } = metadata.annotations ?? {};
  const owner = annotations[OWNER_ANNOTATION] ?? before[OWNER_ANNOTATION] ?? user.name;
  const source = before[SOURCE_ANNOTATION];
  metadata.annotations = { ...annotations, [OWNER_ANNOTATION]: owner, ...(source && { [SOURCE_ANNOTATION]: source }) };
  metadata.labels = { ...metadata.labels, [OWNER_LABEL]: await ownerId(owner) };
  const needsFinalizer = old === undefined || (old.metadata.finalizers?.includes(CLUSTER_FINALIZER) && !isServer(user));
  if (needsFinalizer && !metadata.finalizers?.includes(CLUSTER_FINALIZER))
    metadata.finalizers = [...(metadata.finalizers ?? []), CLUSTER_FINALIZER];
}

async function validate(attributes: Attributes, deployment: Deployment): Promise<void> {
  const { ctx } = attributes;
  const cluster = attributes.object as ClusterObject | undefined;
  const old = attributes.old as ClusterObject | undefined;
  const { name } = (cluster ?? old)!.metadata;
  if (cluster === undefined) {
    if (isBuiltIn(name)) throw refusal({ ...attributes, name }, 'a built-in cluster cannot be deleted');
    await requireUnfrozen(ctx, old!, 'deleting it');
    await requireUnprotected(attributes);
    await retainRestrictions(attributes, deployment);
    return overruleFinalizers(attributes);
  }
  if (isServer(ctx.user)) return;
  const errors = [
    ...(old === undefined ? nameErrors(name) : []),
    ...lostReplicaErrors(cluster),
    ...deletionProtectionErrors(cluster, old),
    ...jurisdictionErrors(deployment, cluster, old),
    ...(differs(cluster.spec, old?.spec) ? specErrors(cluster, old) : []),
  ];
  if (errors.length > 0) throw invalid(CLUSTER_KIND, name, errors);
  if (!isSuperuser(ctx.user)) await requirePrivileges(ctx, deployment, cluster, old);
  if (old !== undefined && isChanged(cluster, old)) await requireUnfrozen(ctx, old, 'changing it');
  const warnings = old ? [expiryWarning(old, cluster.spec, deployment.now()), nodesWarning(old, cluster.spec)] : [];
  ctx.warnings.push(...warnings.filter((warning) => warning !== undefined));
  if (old !== undefined && !haveSameOwner(cluster, old) && cluster.metadata.ownerReferences?.length)
    ctx.warnings.push('the cluster keeps its ownerReferences: whoever can delete those objects can delete it');
  if (cluster.spec.nodes && !old?.spec.nodes && old?.status?.settings?.simulatedNodes)
    ctx.warnings.push('spec.nodes replaces the simulated nodes');
  await validateCloneChange(attributes, deployment);
  await admitBulkChange(attributes, deployment);
  // Last, because it reads the cluster's objects and names them.
  await checkVersion(attributes, deployment);
}

async function requirePrivileges(
  ctx: RequestContext,
  deployment: Deployment,
  cluster: ClusterObject,
  old: ClusterObject | undefined,
): Promise<void> {
  const { name } = cluster.metadata;
  const change =
    (name === 'system' && differs(cluster.spec, old?.spec) ? 'changing "system"' : undefined) ??
    privilegedChange(cluster, old, ctx.user.name) ??
    (await specChange(ctx, deployment, cluster, old));
  if (change !== undefined) return requireEscalate(ctx, name, change);
}

/** A clone is judged with the settings that it inherits, which come into force when an override is removed. */
async function specChange(
  ctx: RequestContext,
  deployment: Deployment,
  cluster: ClusterObject,
  old: ClusterObject | undefined,
): Promise<string | undefined> {
  const { metadata, spec } = cluster;
  const isSame = old !== undefined && !differs([spec.settings, spec.limits], [old.spec.settings, old.spec.limits]);
  if (spec.from === undefined || isSame) return costlyChange(metadata.name, old?.spec ?? {}, spec);
  // The operator must not depend on a read of the clone.
  if (await mayEscalate(ctx, metadata.name)) return undefined;
  const merged = await inheritanceOf(deployment, old ?? cluster);
  if (old !== undefined) return costlyChange(metadata.name, merged(old.spec), merged(spec));
  return costlyChange(metadata.name, {}, merged(spec)) ?? privilegedClone(deployment, cluster);
}

/** Deleting the definition would delete every cluster, and changing or shadowing it would stop the controller. */
export const definitionProtection: Plugin = protectionOf(
  'Cluster',
  [DEFINITION_NAME, `v1.${TENANCY_GROUP}`],
  ['apiregistration.k8s.io/apiservices'],
);
