/** The values of a Cluster's condition `NodesReady`. */

import { NODES_READY } from '../../apiserver/tenants/conditions.ts';
import type { NodeState } from '../../apiserver/tenants/node-hosts.ts';
import type { Condition } from '../lifecycle/status.ts';

export const OFFLINE_NODES =
  "an offline cluster gets no real nodes, because a copy's pods would act with its source's credentials: use simulated nodes, or --offline=false";

export const nodesCondition = (
  reason: NodeState | 'NoHost' | 'NoNodes' | 'Offline' | 'Suspended',
  message = '',
): Condition => ({ type: NODES_READY, status: reason === 'Ready' ? 'True' : 'False', reason, message });
