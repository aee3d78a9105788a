/** What Warning events add to the report. */
import { inNamespace } from '../../apiserver/resources/change.ts';
import { timeOf } from '../../apiserver/resources/health/pods.ts';
import { RESOLVED, WORKLOAD } from '../../apiserver/resources/pod-warnings.ts';
import { describeProblem, withoutPodName } from '../../apiserver/resources/readiness.ts';
import { at, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { type Get, listAll } from './read.ts';
import type { Warnings } from './warnings.ts';

export const MAX_CAUSES = 5;
const EVENTS = '/api/v1/events';
/** With these reasons a kubelet cannot start a pod, or a controller cannot create one. */
const BLOCKING: readonly string[] = [
  'FailedCreate',
  'FailedMount',
  'FailedMapVolume',
  'FailedAttachVolume',
  'FailedCreatePodSandBox',
  'FailedCreatePodContainer',
  'FailedPrepareDynamicResources',
  'NetworkNotReady',
];

/** The reasons with which a kubelet rejects a pod. */
const REJECTION =
  /^(?:OutOf|PodOS|PodFeature|SupplementalGroups|NodeAffinity|NodePorts|SysctlForbidden|TaintToleration|UnexpectedAdmissionError)/;

type Latest = Map<string, { at: number; line: string }>;

/** By the uid of their object, unless stated. */
export interface Events {
  causes: Map<string, string[]>;
  /** The latest event that says so, unless a pull has begun since. */
  blocked: Latest;
  /** By `NAMESPACE/NAME` of the pod's owner. */
  rejected: Latest;
  /** By workload. They tell of pods that are gone, such as a chart's hooks. */
  warnings: Warnings;
}

export const noEvents = (): Events => ({
  causes: new Map(),
  blocked: new Map(),
  rejected: new Map(),
  warnings: new Map(),
});

const uidOf = (event: KubeObject): string => text(at(event, 'involvedObject', 'uid'));

const lastTimeOf = (event: KubeObject): number =>
  Math.max(...[event.lastTimestamp, event.eventTime, at(event, 'series', 'lastObservedTime')].map(timeOf));

/** Of a pod of a StatefulSet or DaemonSet, which is named after it. */
const ownerOf = (event: KubeObject): string =>
  inNamespace(event, text(at(event, 'involvedObject', 'name')).replace(/-[a-z0-9]{1,10}$/, ''));

async function dropPulling(get: Get, blocked: Latest): Promise<void> {
  for await (const event of listAll(get, EVENTS, 'reason=Pulling'))
    if (lastTimeOf(event) >= (blocked.get(uidOf(event))?.at ?? 0)) blocked.delete(uidOf(event));
}

/** `isWanted` chooses among the keys, to bound the result. */
export async function readEvents(get: Get, isWanted: (key: string) => boolean = () => true): Promise<Events> {
  const resolved = new Set(
    await Array.fromAsync(listAll(get, EVENTS, `reason=${RESOLVED}`), (one) => `${uidOf(one)} ${one.message}`),
  );
  const { causes, blocked, rejected, warnings } = noEvents();
  for await (const event of listAll(get, EVENTS, 'type=Warning')) {
    const [uid, line, workload] = [uidOf(event), describeProblem(event), event.metadata.annotations?.[WORKLOAD]];
    const note = (latest: Latest, key: string): void => {
      if (isWanted(key) && lastTimeOf(event) >= (latest.get(key)?.at ?? 0))
        latest.set(key, { at: lastTimeOf(event), line });
    };
    if (workload === undefined && REJECTION.test(text(event.reason))) note(rejected, ownerOf(event));
    // A pod's status says whether it is still unschedulable.
    if (!isWanted(uid) || event.reason === 'FailedScheduling' || resolved.has(`${uid} ${line}`)) continue;
    if (workload !== undefined) {
      const id = inNamespace(event, workload);
      warnings.set(id, (warnings.get(id) ?? new Set()).add(withoutPodName(line)));
      continue;
    }
    causes.set(uid, [line, ...(causes.get(uid) ?? [])].slice(0, MAX_CAUSES));
    if (BLOCKING.includes(text(event.reason))) note(blocked, uid);
  }
  if (blocked.size > 0) await dropPulling(get, blocked);
  return { causes, blocked, rejected, warnings };
}
