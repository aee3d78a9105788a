/** Wakes the controller that publishes the names and problems of Ingresses. It does not depend on `--workload-controllers`. */
import type { KubeObject } from '../../../machinery/api/object.ts';
import { ingressUrls } from '../../../machinery/meta/ingress.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import type { WorkItem } from '../../../protocol/storage/keyspace.ts';
import type { Config } from '../../config/index.ts';
import { type Change, edited, groupKindOf, inNamespace, isNew } from '../change.ts';
import { gatewayTrigger } from './gateways.ts';

export const ingressWork = (ingress: KubeObject): WorkItem => controllerWork('ingress', inNamespace(ingress));

/** In place of a name: the problems that the namespace's Ingresses cause for each other. */
export const ALL_INGRESSES = '*';

export const sharedIngressWork = (object: KubeObject): WorkItem =>
  controllerWork('ingress', inNamespace(object, ALL_INGRESSES));

export const hasEdgeNames = (ingress: KubeObject): boolean => ingressUrls(ingress).length > 0;

const isEdited = (change: Change): boolean => edited(change, 'spec') || edited(change, 'metadata', 'annotations');

export const ingressTrigger = (change: Change, config: Config): WorkItem[] => [
  ...ownWork(change, config),
  ...gatewayTrigger(change, config),
];

function ownWork(change: Change, { ingress }: Config): WorkItem[] {
  const { object, old } = change;
  const groupKind = groupKindOf(object);
  if (groupKind === 'networking.k8s.io/IngressClass')
    return ingress !== 'off' && old === undefined ? [controllerWork('ingress')] : [];
  // A copied Service needs none, because its Ingresses are copied too.
  if (
    groupKind === '/Service' &&
    ingress !== 'off' &&
    change.now !== undefined &&
    (old === undefined || isEdited(change) || edited(change, 'metadata', 'labels'))
  )
    return [controllerWork('ingress', inNamespace(object, ''))];
  if (groupKind !== 'networking.k8s.io/Ingress') return [];
  // A restored object may have the names of another cluster.
  if (ingress === 'off') return isNew(change) && hasEdgeNames(object) ? [ingressWork(object)] : [];
  const lostNames = old !== undefined && hasEdgeNames(old) && edited(change, 'status');
  const own = isNew(change) || isEdited(change) || lostNames ? [ingressWork(object)] : [];
  return old === undefined || isEdited(change) ? [...own, sharedIngressWork(object)] : own;
}
