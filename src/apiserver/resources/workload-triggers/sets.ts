/** What wakes StatefulSets and DaemonSets, besides their own pods and revisions. */
import type { KubeObject } from '../../../machinery/api/object.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import { edited, inNamespace, nameOf } from '../change.ts';
import type { Triggers } from './types.ts';

/** The item of the `daemonset` queue that stands for every DaemonSet. */
export const ALL_DAEMON_SETS = '*';

/** The StatefulSets whose scaled-down pod owns the claim. They create no pod of that name until it is gone. */
const waitingFor = (claim: KubeObject): string[] =>
  (claim.metadata.ownerReferences ?? [])
    .filter(({ kind, name }) => kind === 'Pod' && /-\d+$/.test(name) && nameOf(claim).endsWith(`-${name}`))
    .map(({ name }) => inNamespace(claim, name.replace(/-\d+$/, '')));

export const setTriggers: Triggers = {
  '/Node': (change) => [
    (change.old === undefined || edited(change, 'metadata', 'labels') || edited(change, 'spec', 'taints')) &&
      controllerWork('daemonset', ALL_DAEMON_SETS),
  ],
  '/PersistentVolumeClaim': (change) =>
    change.gone || edited(change, 'metadata', 'ownerReferences')
      ? waitingFor(change.old ?? change.object).map((set) => controllerWork('statefulset', set))
      : [],
};
