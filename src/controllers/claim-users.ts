/** The pods that use each claim. */

import { nameOf } from '../apiserver/resources/change.ts';
import { isShutDown, nodeNameOf, owningPod } from '../apiserver/resources/controlled.ts';
import { ephemeralClaimsOf, hasStopped, namedClaimsOf } from '../apiserver/resources/workload-triggers/attachments.ts';
import type { KubeObject } from '../machinery/api/object.ts';
import { type ControllerClient, core } from './runtime/client.ts';
import { readView } from './runtime/views.ts';

export interface ClaimUser {
  /** Enough for an event. */
  pod: KubeObject;
  node: string;
  named: string[];
  ephemeral: string[];
  hasStopped: boolean;
  isShutDown: boolean;
}

function summarize(pod: KubeObject): ClaimUser | undefined {
  const [named, ephemeral] = [namedClaimsOf(pod), ephemeralClaimsOf(pod)];
  if (named.length + ephemeral.length === 0) return undefined;
  const { namespace, uid } = pod.metadata;
  return {
    pod: { apiVersion: 'v1', kind: 'Pod', metadata: { name: nameOf(pod), namespace, uid } } as KubeObject,
    node: nodeNameOf(pod),
    named,
    ephemeral,
    hasStopped: hasStopped(pod),
    isShutDown: isShutDown(pod),
  };
}

/** An ephemeral volume does not use a claim of its name that belongs to something else. Pass the claim if it exists. */
export async function usersOf(
  cluster: ControllerClient,
  namespace: string,
  name: string,
  claim: KubeObject | undefined,
): Promise<ClaimUser[]> {
  const all = await readView(cluster, {
    name: 'claim users',
    resource: core('pods'),
    filter: { namespace },
    summarize,
  });
  const owns = ({ pod }: ClaimUser): boolean => claim === undefined || owningPod(claim)?.uid === pod.metadata.uid;
  return [...all.values()].filter((user) => user.named.includes(name) || (user.ephemeral.includes(name) && owns(user)));
}
