/** Admission in `system`: defaults, validation and permissions for Cluster objects, and protection of their definition. */
import { refusal } from '../../admission/chain.ts';
import { requireAny } from '../../admission/permission.ts';
import { at, int, list } from '../../api/fields.ts';
import type { UserInfo } from '../../api/identity.ts';
import { isObject, type JsonObject, type KubeObject } from '../../api/object.ts';
import { isSuperuser } from '../../authz/index.ts';
import type { Attributes, Plugin, RequestContext } from '../../context/context.ts';
import { JURISDICTIONS, LOCATIONS_WITHIN, type Placement } from '../../protocol/placement.ts';
import { forbidden, invalid } from '../../status/status.ts';
import {
  CLUSTER_FINALIZER,
  CLUSTER_KIND,
  CLUSTER_RESOURCE,
  type ClusterObject,
  isBuiltIn,
  OWNER_ANNOTATION,
  OWNER_LABEL,
  SOURCE_ANNOTATION,
  TENANCY_GROUP,
} from '../../tenants/cluster-resource.ts';
import { raisesLimits } from '../../tenants/limits.ts';
import type { Deployment } from '../../tenants/tenant.ts';
import { admitClone } from './clone-source.ts';
import { DEFINITION_NAME } from './definition.ts';
import { ownerId } from './owners.ts';
import { differs, nameErrors, specErrors } from './validation.ts';

const isServer = (user: UserInfo): boolean => user.name === 'system:apiserver' && isSuperuser(user);

export const clusterAdmission = (deployment: Deployment): Plugin => ({
  name: 'ClusterLifecycle',
  resources: [`${TENANCY_GROUP}/clusters`],
  operations: ['CREATE', 'UPDATE', 'DELETE'],
  async admit(attributes) {
    const { object, old } = attributes;
    if (object === undefined) return;
    await setMetadata(object, old, attributes.ctx.user);
    object.spec ??= {};
    if (!isObject(object.spec)) return;
    if (old === undefined) await admitClone(attributes, object.spec, deployment);
    setSpecDefaults(object.spec, old, deployment.placement);
  },
  validate,
});

/** The schema has not been checked yet, so fields may have any type. */
function setSpecDefaults(spec: JsonObject, old: KubeObject | undefined, placement: Placement): void {
  const defaults = (old?.spec ?? placement) as JsonObject;
  for (const field of ['replicas', 'jurisdiction']) if (defaults[field] !== undefined) spec[field] ??= defaults[field];
  spec.locations ??= old === undefined ? defaultLocations(spec, placement) : [...list(defaults.locations)];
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

/** Restores what a client removed rather than refusing it, because `kubectl replace` sends none of it. */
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

async function validate(attributes: Attributes): Promise<void> {
  const { ctx } = attributes;
  const cluster = attributes.object as ClusterObject | undefined;
  const old = attributes.old as ClusterObject | undefined;
  const { name } = (cluster ?? old)!.metadata;
  if (cluster === undefined) {
    if (isBuiltIn(name)) throw refusal({ ...attributes, name }, 'a built-in cluster cannot be deleted');
    return;
  }
  if (isServer(ctx.user)) return;
  const errors = [
    ...(old === undefined ? nameErrors(name) : []),
    ...(differs(cluster.spec, old?.spec) ? specErrors(cluster, old) : []),
  ];
  if (errors.length > 0) throw invalid(CLUSTER_KIND, name, errors);
  const change = privilegedChange(cluster, old, ctx.user);
  if (change !== undefined) await requireEscalate(ctx, name, change);
}

export function requireEscalate(ctx: RequestContext, name: string, action: string): Promise<void> {
  return requireAny(ctx, [{ verb: 'escalate', group: TENANCY_GROUP, resource: 'clusters', name }], () =>
    forbidden(CLUSTER_RESOURCE, name, `${action} requires the verb "escalate" on the cluster`),
  );
}

/** Describes the first change that affects the operator or other users. */
function privilegedChange(
  { metadata, spec }: ClusterObject,
  old: ClusterObject | undefined,
  user: UserInfo,
): string | undefined {
  const before = old?.spec ?? {};
  if (metadata.name === 'system' && differs(spec, before)) return 'changing "system"';
  if (metadata.annotations?.[OWNER_ANNOTATION] !== (old?.metadata.annotations?.[OWNER_ANNOTATION] ?? user.name))
    return 'setting another owner';
  if (raisesLimits(before.limits, spec.limits)) return 'raising spec.limits';
  if (spec.egress?.allow?.some((destination) => !before.egress?.allow?.includes(destination)))
    return 'adding to spec.egress';
  return undefined;
}

/** Deleting the definition would delete every cluster, and changing or shadowing it would stop the controller. */
export const definitionProtection: Plugin = {
  name: 'ClusterDefinitionProtection',
  resources: [
    'apiextensions.k8s.io/customresourcedefinitions',
    'apiextensions.k8s.io/customresourcedefinitions/status',
    'apiregistration.k8s.io/apiservices',
  ],
  operations: ['CREATE', 'UPDATE', 'DELETE'],
  validate(attributes) {
    const { name = '' } = (attributes.object ?? attributes.old)!.metadata;
    if ((name === DEFINITION_NAME || name === `v1.${TENANCY_GROUP}`) && !isServer(attributes.ctx.user))
      throw refusal({ ...attributes, name }, 'the Cluster resource is managed by the server');
  },
};
