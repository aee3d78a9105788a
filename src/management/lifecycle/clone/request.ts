/**
 * Who asked for a clone. The controller copies in that user's name, so the request is stored with the Cluster. It is signed,
 * because during a deploy the previous release stores any annotation unchecked.
 */

import {
  CLUSTERS_PATH,
  type ClusterObject,
  SOURCE_ANNOTATION,
  TENANCY_GROUP,
} from '../../../apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../../../apiserver/tenants/tenant.ts';
import type { UserInfo } from '../../../machinery/api/identity.ts';
import type { ReconcileStep } from '../../operations.ts';
import { signatureOf } from '../guards/signature.ts';
import { annotatedOwner, callSystem } from '../objects.ts';

/** `SIGNATURE JSON`. Only the server sets it. */
export const REQUEST_ANNOTATION: string = `${TENANCY_GROUP}/clone-request`;

export interface CloneRequest {
  user: UserInfo;
  /** Only a request shows that a user is in a group. The groups count until this time, in ms since the epoch. */
  groupsUntil: number;
}

const signature = (deployment: Deployment, { metadata }: ClusterObject, json: string): Promise<string> =>
  signatureOf(deployment, [REQUEST_ANNOTATION, metadata.name, metadata.annotations?.[SOURCE_ANNOTATION], json]);

/** `clone` has its name and annotations. */
export async function storeRequest(deployment: Deployment, clone: ClusterObject, request: CloneRequest): Promise<void> {
  const json = JSON.stringify(request);
  clone.metadata.annotations![REQUEST_ANNOTATION] = `${await signature(deployment, clone, json)} ${json}`;
}

/** Undefined for the operator's own clones, and for those that an earlier release admitted. */
export async function storedRequest(deployment: Deployment, clone: ClusterObject): Promise<CloneRequest | undefined> {
  const text = clone.metadata.annotations?.[REQUEST_ANNOTATION];
  if (text === undefined) return undefined;
  const json = text.slice(text.indexOf(' ') + 1);
  return text === `${await signature(deployment, clone, json)} ${json}` ? JSON.parse(json) : undefined;
}

export const ownerName = (cluster: ClusterObject): string => annotatedOwner(cluster) ?? '';

/** Once the copy is complete, the user's groups and claims need not stay in an object that others can read. */
export const forgetRequest: ReconcileStep = async ({ deployment, cluster: { metadata } }) => {
  if (metadata.annotations?.[REQUEST_ANNOTATION] === undefined) return {};
  const patch = { metadata: { uid: metadata.uid, annotations: { [REQUEST_ANNOTATION]: null } } };
  await callSystem(deployment, 'PATCH', `${CLUSTERS_PATH}/${metadata.name}`, patch);
  return {};
};
