/** Wakes the controller that publishes the status of HTTPRoutes and Gateways. It shares the queue of Ingresses. */
import { at, condition, objects, present, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import {
  GATEWAY_CONTROLLER,
  GATEWAY_GROUP,
  HONORED,
  ownParentsOf,
  policyTargetsOf,
} from '../../../machinery/meta/gateway.ts';
import { dnsLabelErrors } from '../../../machinery/meta/names.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import type { WorkItem } from '../../../protocol/storage/keyspace.ts';
import type { Config } from '../../config/index.ts';
import { type Change, differs, edited, groupKindOf, isNew, statesOf } from '../change.ts';

/** The beginnings of items. A namespace follows, and no item for an Ingress has a colon. */
export const GATEWAY_STATUS = 'gateway-status:';
const GATEWAY_INPUTS = 'gateway-inputs:';
/** As for other inputs, after a change of a Gateway or grant, which may have been the namespace's last. */
export const GATEWAY_ACCESS = 'gateway-access:';

const HAS_GATEWAY = 'gateway';
const GATEWAY = `${GATEWAY_GROUP}/Gateway`;
const SERVER = 'system:apiserver';

export const gatewayStatusWork = (namespace: string): WorkItem => controllerWork('ingress', GATEWAY_STATUS + namespace);

const inputsWork = (namespace = ''): WorkItem => controllerWork('ingress', GATEWAY_INPUTS + namespace);

/** For the classes and all namespaces. */
export const allGatewaysWork: WorkItem = inputsWork();

/** Only Gateways depend on Secrets and on the labels of namespaces, so other clusters get no item for those. */
export const gatewayTerms = (object: KubeObject): string[] => (groupKindOf(object) === GATEWAY ? [HAS_GATEWAY] : []);

const isEdited = (change: Change): boolean =>
  change.old === undefined ||
  edited(change, 'spec') ||
  ['annotations', 'labels'].some((one) => edited(change, 'metadata', one));

const namespacesIn = (change: Change, refsOf: (object: KubeObject) => ReturnType<typeof objects>): string[] => [
  ...new Set(
    statesOf(change)
      .flatMap((one) => (one ? refsOf(one).slice(0, 32) : []))
      .map(({ namespace }) => text(namespace))
      .filter((one) => one !== change.object.metadata.namespace && dnsLabelErrors(one).length === 0),
  ),
];

function routeWork(change: Change): WorkItem[] {
  const { namespace = '' } = change.object.metadata;
  const hasLost = ownParentsOf(change.object).length < ownParentsOf(change.old).length;
  const isTampered = hasLost || (change.writer !== SERVER && differs(change, ownParentsOf));
  if (!isEdited(change)) return isTampered ? [gatewayStatusWork(namespace)] : [];
  // The route may no longer lead to the parents that it had.
  return [namespace, ...namespacesIn(change, (one) => objects(at(one, 'spec', 'parentRefs')))].map(inputsWork);
}

function policyWork(change: Change): WorkItem[] {
  const targets = statesOf(change).flatMap((one) => (one ? policyTargetsOf(one) : []));
  if (targets.length === 0 || !isEdited(change)) return [];
  const { namespace } = change.object.metadata;
  const isWide =
    !namespace || targets.some((one) => one.kind === 'GatewayClass' || one.namespace || 'namespaces' in one);
  return [isWide ? allGatewaysWork : inputsWork(namespace)];
}

const hasOwnStatus = (object: KubeObject): boolean =>
  at(object, 'spec', 'controllerName') === GATEWAY_CONTROLLER ||
  ownParentsOf(object).length > 0 ||
  condition(at(object, 'status', 'conditions'), HONORED) !== undefined;

export function gatewayTrigger(change: Change, { ingress }: Config): WorkItem[] {
  const { object, writer } = change;
  const [groupKind, { namespace, name = '' }] = [groupKindOf(object), object.metadata];
  if (ingress === 'off') {
    // A restored object may have the status of another cluster.
    if (!groupKind.startsWith(GATEWAY_GROUP) || !isNew(change) || !hasOwnStatus(object)) return [];
    return [namespace ? gatewayStatusWork(namespace) : allGatewaysWork];
  }
  const isDue = (): boolean => isEdited(change) || (writer !== SERVER && edited(change, 'status'));
  switch (groupKind) {
    case `${GATEWAY_GROUP}/HTTPRoute`:
      return routeWork(change);
    case GATEWAY:
    case `${GATEWAY_GROUP}/ReferenceGrant`:
      return isDue() ? [controllerWork('ingress', GATEWAY_ACCESS + namespace)] : [];
    case `${GATEWAY_GROUP}/GatewayClass`:
      return isDue() ? [allGatewaysWork] : [];
    case 'apiextensions.k8s.io/CustomResourceDefinition':
      return name.endsWith(`.${GATEWAY_GROUP}`) ? [allGatewaysWork] : [];
    case '/Namespace':
      return edited(change, 'metadata', 'labels') ? [{ ...inputsWork(name), ifTerm: HAS_GATEWAY }] : [];
    case '/Secret': {
      const isCertificate = statesOf(change).some((one) => present(at(one, 'data', 'tls.crt')));
      return isCertificate && (change.old === undefined || edited(change, 'data'))
        ? [{ ...inputsWork(namespace), ifTerm: HAS_GATEWAY }]
        : [];
    }
    default:
      return policyWork(change);
  }
}
