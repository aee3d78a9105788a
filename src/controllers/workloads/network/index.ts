import { controllerUser } from '../../../apiserver/authn/loopback.ts';
import {
  ENDPOINTS_ACCOUNT,
  MIRRORING_ACCOUNT,
  SLICE_ACCOUNT,
} from '../../../apiserver/resources/workload-triggers/network.ts';
import { type Controllers, managed, optimistic } from '../../runtime/controller.ts';
import { mirrorEndpoints, syncEndpointSlices, syncEndpoints } from './endpoints.ts';
import { assignLoadBalancers } from './load-balancers.ts';

export const networkControllers = {
  endpoints: optimistic(managed(ENDPOINTS_ACCOUNT, syncEndpoints)),
  endpointslice: optimistic(managed(SLICE_ACCOUNT, syncEndpointSlices)),
  'endpointslice-mirroring': managed(MIRRORING_ACCOUNT, mirrorEndpoints),
  'simulated-load-balancer': { user: controllerUser('service-controller'), run: assignLoadBalancers },
} satisfies Controllers;
