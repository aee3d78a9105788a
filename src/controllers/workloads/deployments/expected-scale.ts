/** How many replicas the owners of a budget's pods want. */

import { groupKindOf } from '../../../apiserver/resources/change.ts';
import { controllerOf } from '../../../apiserver/resources/controlled.ts';
import { at, groupOf, int, objects, text } from '../../../machinery/api/fields.ts';
import type { KubeObject, OwnerReference } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { goneError } from '../../runtime/api-error.ts';
import { type ControllerClient, core } from '../../runtime/client.ts';
import { pathOf, unlessMissing } from '../../runtime/connection.ts';
import { apps } from '../adoption.ts';
import type { Tally } from './budget-status.ts';

const BUILT_IN: ReadonlyMap<string, Resource> = new Map([
  ['/ReplicationController', core('replicationcontrollers')],
  ['apps/StatefulSet', apps('statefulsets')],
  ['apps/ReplicaSet', apps('replicasets')],
  ['extensions/ReplicaSet', apps('replicasets')],
  ['apps/Deployment', apps('deployments')],
  ['extensions/Deployment', apps('deployments')],
]);

/** Goes through discovery, which knows custom resources and those of other API servers alike. */
async function readScale(
  cluster: ControllerClient,
  namespace: string,
  owner: OwnerReference,
): Promise<KubeObject | undefined> {
  const { apiVersion: groupVersion, kind, name } = owner;
  const group = groupOf(groupVersion);
  const list = /^([a-z0-9][a-z0-9.-]*\/)?[a-z0-9-]+$/.test(groupVersion)
    ? await unlessMissing(cluster.api.get(`/${group === '' ? 'api' : 'apis'}/${groupVersion}`))
    : undefined;
  const served = objects(list?.resources);
  const row = served.find((one) => one.kind === kind && !text(one.name).includes('/'));
  if (row === undefined) throw goneError(`no matches for kind "${kind}" in version "${groupVersion}"`);
  const resource = text(row.name);
  if (!served.some((one) => one.name === `${resource}/scale`))
    throw goneError(`${resource}${group && `.${group}`} does not implement the scale subresource`);
  const where = { group, version: groupVersion, groupVersion, resource, namespaced: row.namespaced === true };
  return unlessMissing(cluster.api.get(pathOf(where, namespace, name, 'scale')));
}

/** The owner or its Scale. A ReplicaSet counts as its Deployment. */
async function find(
  cluster: ControllerClient,
  namespace: string,
  owner: OwnerReference,
): Promise<KubeObject | undefined> {
  const resource = BUILT_IN.get(groupKindOf(owner));
  const found = await (resource ? cluster.get(resource, namespace, owner.name) : readScale(cluster, namespace, owner));
  if (found?.metadata.uid !== owner.uid) return undefined;
  const parent = found.kind === 'ReplicaSet' ? controllerOf(found) : undefined;
  const isDeployed = parent !== undefined && BUILT_IN.get(groupKindOf(parent))?.kind === 'Deployment';
  return (isDeployed && (await find(cluster, namespace, parent))) || found;
}

/** Throws an {@link ApiError} if an owner is missing or has no scale. */
export async function expectedScale(cluster: ControllerClient, namespace: string, { owners }: Tally): Promise<number> {
  const scales = new Map<string | undefined, number>();
  for (const { owner, pod } of owners.values()) {
    const found = await find(cluster, namespace, owner);
    if (found === undefined) throw goneError(`found no controllers for pod "${pod}"`);
    scales.set(found.metadata.uid, int(at(found, 'spec', 'replicas')));
  }
  return [...scales.values()].reduce((total, replicas) => total + replicas, 0);
}
