/** Runs the kubelet's checks, and decides which findings stop the pod and which only warn. */

import { isDeleting } from '../../../apiserver/resources/controlled.ts';
import { lineOf, type Problem, problemLines, WARNINGS } from '../../../apiserver/resources/pod-warnings.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { SIMULATE, SIMULATE_CONTAINER } from '../../../machinery/meta/simulation.ts';
import { firstByKey } from '../../../util/lists.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { resourceClaimChecks } from './claim-checks.ts';
import { containerChecks } from './container-checks.ts';
import { type Container, hasSandbox, podContainers } from './containers.ts';
import { evaluate, type Finding } from './findings.ts';
import { hostnameCheck, pullSecretChecks, sysctlChecks } from './pod-checks.ts';
import { isAdmitted } from './residents.ts';
import { volumeChecks } from './volume-checks.ts';

/** These bound a pod's status and its events. */
const MAX_PROBLEMS = 16;
const MAX_MESSAGE = 1_000;
const STEPS_PER_CHECK = 50;

export interface Verdict {
  rejection?: Finding | undefined;
  /** What keeps all containers from starting. */
  holds: Finding[];
  /** By container: the first finding that takes effect. */
  failures: ReadonlyMap<string | undefined, Finding>;
  /** Undefined if the earlier ones stand. */
  warnings?: Finding[];
}

export const skipsChecks = ({ metadata: { annotations } }: KubeObject): boolean =>
  annotations?.[SIMULATE] === 'run' && annotations[SIMULATE_CONTAINER] === undefined;

export const distinct = <T extends Problem>(problems: readonly T[]): T[] =>
  [...firstByKey(problems, lineOf).values()].slice(0, MAX_PROBLEMS);

const bounded = <T extends Problem>(problem: T): T => ({
  ...problem,
  message: problem.message.slice(0, MAX_MESSAGE).toWellFormed().replaceAll('\n', ' '),
});

/** What has passed a check keeps running, whatever has changed since. */
function hasPassed(
  pod: KubeObject,
  { effect }: Finding,
  container: Container | undefined,
  isMounted: boolean,
): boolean {
  if (effect === 'reject') return isAdmitted(pod);
  if (effect === 'hold-pod') return isMounted;
  return effect === 'hold-container' || effect === 'crash' ? container!.hasStarted : container!.isSettled;
}

export async function checkPod(cluster: ControllerClient, pod: KubeObject, node: KubeObject): Promise<Verdict> {
  const { config } = cluster.connection;
  const containers = podContainers(pod);
  const isSettled = containers.every((one) => one.isSettled) && problemLines(pod, WARNINGS).length === 0;
  if (isDeleting(pod) || isSettled) return { holds: [], failures: new Map() };
  const checks = skipsChecks(pod)
    ? []
    : [
        ...sysctlChecks(pod, config),
        ...volumeChecks(pod, node),
        ...resourceClaimChecks(pod),
        ...pullSecretChecks(pod),
        hostnameCheck(pod),
        ...containerChecks(pod),
      ];
  await cluster.meter.spend(STEPS_PER_CHECK * checks.length);
  const findings = (await evaluate(cluster, pod.metadata.namespace!, checks)).map(
    (one): Finding => ({
      ...bounded(one),
      ...(one.waiting && { waiting: bounded(one.waiting) }),
    }),
  );
  const [byName, isMounted] = [firstByKey(containers, ({ name }) => name), hasSandbox(pod)];
  const { effective = [], warnings = [] } = Object.groupBy(findings, (finding) => {
    if (finding.effect === 'none' || (finding.isUncertain && !config.strictSimulation)) return 'warnings';
    return hasPassed(pod, finding, byName.get(finding.container ?? ''), isMounted) ? 'warnings' : 'effective';
  });
  return {
    rejection: effective.find(({ effect }) => effect === 'reject'),
    holds: distinct(effective.filter(({ effect }) => effect === 'hold-pod')),
    failures: firstByKey(effective, ({ container }) => container),
    warnings: distinct(warnings),
  };
}
