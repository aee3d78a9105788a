import { at, size } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { isDeleting } from '../controlled.ts';

/** Whether it is a LoadBalancer Service with an address, whose selector chooses its pods. */
export const isExposedBalancer = (service: KubeObject): boolean =>
  at(service, 'spec', 'type') === 'LoadBalancer' &&
  size(at(service, 'spec', 'selector')) > 0 &&
  size(at(service, 'status', 'loadBalancer', 'ingress')) > 0 &&
  !isDeleting(service);
