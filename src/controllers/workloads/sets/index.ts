import { type Controllers, managed } from '../../runtime/controller.ts';
import { syncDaemonSet } from './daemon-sets.ts';
import { syncStatefulSet } from './stateful-sets.ts';

export const setControllers = {
  statefulset: managed('statefulset-controller', syncStatefulSet),
  daemonset: managed('daemon-set-controller', syncDaemonSet),
} satisfies Controllers;
