import { controllerUser } from '../../../apiserver/authn/loopback.ts';
import { KUBELET } from '../../../apiserver/resources/pod-warnings.ts';
import { type Controllers, managed, optimistic, retryingConflicts } from '../../runtime/controller.ts';
import { syncSimulatedPods } from '../kubelet/sync.ts';
import { allocatePodRanges } from './ipam.ts';
import { syncNodeLifecycle } from './lifecycle.ts';
import { evictPod } from './pod-eviction.ts';
import { markPodNotReady } from './pod-readiness.ts';
import { syncSimulatedNodes } from './simulated-nodes.ts';
import { syncEvictionTimers } from './taint-eviction.ts';

/** For the handlers that read the leader lease themselves, as part of a check that may fail, and drop their notes. */
const user = controllerUser('node-controller');

export const nodeControllers = {
  'node-lifecycle': { user, run: retryingConflicts(syncNodeLifecycle) },
  'pod-readiness': managed('node-controller', retryingConflicts(markPodNotReady)),
  'taint-eviction': { user, run: syncEvictionTimers },
  'pod-eviction': managed('node-controller', retryingConflicts(evictPod)),
  'node-ipam': managed('node-controller', allocatePodRanges),
  'simulated-nodes': { agent: KUBELET, run: retryingConflicts(syncSimulatedNodes) },
  'simulated-pod': optimistic({ agent: KUBELET, run: retryingConflicts(syncSimulatedPods) }),
} satisfies Controllers;
