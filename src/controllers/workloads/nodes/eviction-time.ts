/** When NoExecute taints evict a pod. */

import { isReady, noExecuteTaints } from '../../../apiserver/resources/controlled.ts';
import type { Features } from '../../../machinery/api/features.ts';
import { at, int, objects } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { tolerationFinder } from '../placement.ts';
import type { Uptime } from '../uptime.ts';
import { isHealthTaint } from './health.ts';

/** No alarm is set further ahead. */
const FOREVER_MS = 20 * 365 * 86_400_000;

export interface Timer {
  /** When the pod was first seen under a taint that it does not tolerate forever. */
  startedAt: number;
  duration: number;
}

/** What has been observed of a tainted node. */
export interface TaintNote {
  uid: string;
  timers: [podUid: string, timer: Timer][];
  uptime: Uptime | undefined;
  /** While it has a not-ready or unreachable taint. */
  health: HealthHold | undefined;
}

export interface HealthHold {
  /** The last one of an Unknown node, until another is seen. */
  heartbeat: string | undefined;
  /** The node has until then to report its status. */
  until: number;
  /** Its heartbeats have returned, which extends `until` only once. */
  isBack?: true;
}

export const taintNoteKey = (node: string): string => `taints ${node}`;

export const tolerationsOf = (pod: KubeObject): JsonObject[] => objects(at(pod, 'spec', 'tolerations'));

/** The not-ready or unreachable taint of a Ready node is about to be removed, and evicts nothing. */
export const evictingTaints = (node: KubeObject): JsonObject[] =>
  noExecuteTaints(node).filter((taint) => !(isHealthTaint(taint) && isReady(node)));

/** In milliseconds; Infinity if the pod may stay. */
export function toleratedFor(
  tolerations: readonly JsonObject[],
  taints: readonly JsonObject[],
  features: Features | undefined,
): number {
  const tolerationOf = tolerationFinder(tolerations, features);
  const shortest = taints.reduce((least, taint) => {
    const toleration = tolerationOf(taint);
    if (toleration === undefined) return 0;
    const { tolerationSeconds } = toleration;
    return tolerationSeconds === undefined ? least : Math.min(least, Math.max(0, int(tolerationSeconds) * 1000));
  }, Infinity);
  return shortest < FOREVER_MS ? shortest : Infinity;
}

/** Whether the node's health, and no other taint, limits the pod's stay. */
export function isLimitedByHealth(
  tolerations: readonly JsonObject[],
  taints: readonly JsonObject[],
  features: Features | undefined,
): boolean {
  const others = taints.filter((taint) => !isHealthTaint(taint));
  return toleratedFor(tolerations, taints, features) < toleratedFor(tolerations, others, features);
}

export interface Eviction {
  /** From then on the cluster must be seen to be up. */
  watchFrom: number;
  at: number;
}

/**
 * Downtime does not restart a timer. But the cluster must have been up for its last part, so that whoever could remove the
 * taint had the chance. `hold` is given if the node's health is the cause.
 */
export function evictionOf(timer: Timer, hold: HealthHold | undefined, upSince: number, grace: number): Eviction {
  const end = Math.max(timer.startedAt + timer.duration, hold?.until ?? 0);
  const watched = hold === undefined ? Math.min(timer.duration, grace) : grace;
  return { watchFrom: end - watched, at: upSince <= timer.startedAt ? end : Math.max(end, upSince + watched) };
}
