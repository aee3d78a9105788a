import { type Controllers, managed } from '../controller.ts';
import { allocatePodRanges } from './ipam.ts';
import { syncNodeLifecycle } from './lifecycle.ts';
import { KUBELET } from './objects.ts';
import { syncSimulatedNodes } from './simulated-nodes.ts';
import { syncSimulatedPods } from './simulated-pods.ts';
import { evictFromTaintedNode } from './taint-eviction.ts';

export const nodeControllers: Controllers = {
  'node-lifecycle': managed('node-controller', syncNodeLifecycle),
  'taint-eviction': managed('node-controller', evictFromTaintedNode),
  'node-ipam': managed('node-controller', allocatePodRanges),
  'simulated-nodes': { agent: KUBELET, run: syncSimulatedNodes },
  'simulated-pod': { agent: KUBELET, run: syncSimulatedPods },
};
