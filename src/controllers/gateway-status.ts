/** The status of HTTPRoutes, Gateways and GatewayClasses. The edge reads none of it. */
import type { GatewayReview, ListenerReview } from '../apiserver/ingress/gateway/gateway-review.ts';
import { classFaultOf } from '../apiserver/ingress/gateway/gateway-spec.ts';
import type { Name } from '../apiserver/ingress/gateway/review-source.ts';
import type { ParentReview, RouteReview } from '../apiserver/ingress/gateway/route-review.ts';
import { sentenceOf } from '../apiserver/ingress/page.ts';
import { bounded } from '../apiserver/ingress/plan.ts';
import type { Problem } from '../apiserver/resources/pod-warnings.ts';
import { at, condition, mapOf, objects } from '../machinery/api/fields.ts';
import type { JsonObject, JsonValue, KubeObject } from '../machinery/api/object.ts';
import {
  GATEWAY_API_RELEASE,
  GATEWAY_CONTROLLER,
  GATEWAY_GROUP,
  HONORED,
  ownParentsOf,
} from '../machinery/meta/gateway.ts';

const [MAX_ADDRESSES, MAX_PARENTS, MAX_MESSAGE_LENGTH] = [16, 32, 8_192];

/** Those whose tests in upstream's suite pass, in the order that the API asks for. */
const FEATURES = [
  'Gateway',
  'GatewayAddressEmpty',
  'HTTPRoute',
  'HTTPRoute303RedirectStatusCode',
  'HTTPRoute307RedirectStatusCode',
  'HTTPRoute308RedirectStatusCode',
  'HTTPRouteBackendProtocolWebSocket',
  'HTTPRouteBackendRequestHeaderModification',
  'HTTPRouteBackendTimeout',
  'HTTPRouteCORS',
  'HTTPRouteDestinationPortMatching',
  'HTTPRouteMethodMatching',
  'HTTPRouteNamedRouteRule',
  'HTTPRoutePathRedirect',
  'HTTPRoutePathRewrite',
  'HTTPRouteQueryParamMatching',
  'HTTPRouteRequestTimeout',
  'HTTPRouteResponseHeaderModification',
  'ReferenceGrant',
];

/** The specification's reasons for `ResolvedRefs`, where ours are more exact. */
const NOT_FOUND = ['ServiceNotFound', 'PortNotFound', 'InvalidName', 'InvalidPort'];

interface State extends Problem {
  type: string;
  isTrue: boolean;
}

/** True unless there is a fault. */
const unless = (type: string, fault: Problem | undefined, message: string): State =>
  fault
    ? { type, isTrue: false, reason: fault.reason, message: sentenceOf(fault.message) }
    : { type, isTrue: true, reason: type.split('/').at(-1)!, message };

const honored = (problems: Problem[]): State =>
  unless(
    HONORED,
    problems[0] && { ...problems[0], message: problems.map(({ message }) => message).join('; ') },
    'The edge honors all of it.',
  );

const servedAt = (names: Name[]): string =>
  `Served at ${names
    .slice(0, MAX_ADDRESSES)
    .map(({ url }) => url)
    .join(' and ')}`;

/** Replaces the conditions in `owned`, and keeps the time of those whose status stays. */
function conditionsOf(
  old: JsonValue | undefined,
  states: State[],
  { metadata }: KubeObject,
  now: string,
  owned: string[] = [],
): JsonObject[] {
  const own = states.map(({ type, isTrue, reason, message }): JsonObject => {
    const [before, status] = [condition(old, type), isTrue ? 'True' : 'False'];
    const lastTransitionTime = (before?.status === status && before.lastTransitionTime) || now;
    const shown = message.slice(0, MAX_MESSAGE_LENGTH).toWellFormed();
    return { type, status, reason, message: shown, lastTransitionTime, observedGeneration: metadata.generation ?? 0 };
  });
  const replaced = new Set<unknown>([...owned, ...states.map(({ type }) => type)]);
  return [...own, ...objects(old).filter(({ type }) => !replaced.has(type))];
}

function parentStates(
  { unresolved, refused, general }: RouteReview,
  { rejection, names, problems }: ParentReview,
): State[] {
  const [invalid] = refused.problems;
  const fault = rejection ?? (refused.isAll ? invalid : undefined);
  const withoutNames =
    problems.length > 0 ? `It has no URL: see ${HONORED}.` : 'The edge redirects HTTP to HTTPS by itself.';
  const reference = unresolved && {
    ...unresolved,
    reason: NOT_FOUND.includes(unresolved.reason) ? 'BackendNotFound' : unresolved.reason,
  };
  const message = `Dropped Rule: ${refused.problems.map((one) => one.message).join('; ')}.`;
  return [
    unless('Accepted', fault, names.length > 0 ? servedAt(names) : withoutNames),
    unless('ResolvedRefs', reference, 'All backends exist.'),
    ...(invalid && !fault ? [{ type: 'PartiallyInvalid', isTrue: true, reason: invalid.reason, message }] : []),
    honored(bounded([...problems, ...general])),
  ];
}

const idOf = (ref: JsonValue | undefined): string =>
  JSON.stringify(['namespace', 'name', 'sectionName', 'port'].map((field) => at(ref, field)));

/** Keeps the entries of other controllers. Without a review it removes the edge's. */
export function routeStatus(route: KubeObject, review: RouteReview | undefined, now: string): JsonObject {
  const before = new Map(ownParentsOf(route).map((entry) => [idOf(entry.parentRef), entry.conditions]));
  const own = new Map(
    review?.parents.map((parent) => {
      const id = idOf(parent.ref as JsonObject);
      const conditions = conditionsOf(before.get(id), parentStates(review, parent), route, now, ['PartiallyInvalid']);
      return [id, { parentRef: parent.ref as JsonObject, controllerName: GATEWAY_CONTROLLER, conditions }];
    }),
  );
  // In place, so that two controllers never reorder each other's entries.
  const kept = objects(at(route, 'status', 'parents')).flatMap((entry): JsonObject[] => {
    if (entry.controllerName !== GATEWAY_CONTROLLER) return [entry];
    const next = own.get(idOf(entry.parentRef));
    own.delete(idOf(entry.parentRef));
    return next ? [next] : [];
  });
  return { ...mapOf(route.status), parents: [...kept, ...own.values()].slice(0, MAX_PARENTS) };
}

function listenerStatus(
  review: GatewayReview,
  { listener, attachedRoutes, certificateFault }: ListenerReview,
  now: string,
): JsonObject {
  const { name, fault, kindsFault, takesHttpRoutes } = listener;
  const old = objects(at(review.gateway, 'status', 'listeners')).find((one) => one.name === name);
  const blocker = fault ?? review.rejection ?? certificateFault ?? (takesHttpRoutes ? undefined : kindsFault);
  const states = [
    unless('Accepted', fault, 'The edge serves it over HTTPS.'),
    unless('ResolvedRefs', certificateFault ?? kindsFault, 'All references are valid.'),
    unless('Programmed', blocker && { ...blocker, reason: 'Invalid' }, 'It takes routes.'),
  ];
  return {
    name,
    attachedRoutes,
    supportedKinds: takesHttpRoutes ? [{ group: GATEWAY_GROUP, kind: 'HTTPRoute' }] : [],
    conditions: conditionsOf(old?.conditions, states, review.gateway, now),
  };
}

export function gatewayStatus(review: GatewayReview, now: string): JsonObject {
  const { gateway, listeners = [], rejection, names, problems } = review;
  const invalid = listeners.find(({ listener }) => listener.fault)?.listener.fault;
  const accepted = unless('Accepted', rejection, 'The edge serves it.');
  const noAddress = problems.find(({ reason }) => reason === 'NoAddress') ?? { message: 'it has no URL' };
  const blocker = rejection
    ? { ...rejection, reason: 'Invalid' }
    : names.length > 0
      ? undefined
      : { ...noAddress, reason: 'AddressNotAssigned' };
  const states = [
    invalid && !rejection
      ? { ...accepted, reason: 'ListenersNotValid', message: sentenceOf(invalid.message) }
      : accepted,
    unless('Programmed', blocker, servedAt(names)),
    honored(problems),
  ];
  const hostnames = [...new Set(names.map(({ url }) => new URL(url).hostname))].slice(0, MAX_ADDRESSES);
  return {
    ...mapOf(gateway.status),
    addresses: hostnames.map((value) => ({ type: 'Hostname', value })),
    conditions: conditionsOf(at(gateway, 'status', 'conditions'), states, gateway, now),
    listeners: listeners.map((one) => listenerStatus(review, one, now)),
  };
}

/** For a Gateway that the edge no longer serves. */
export function releasedStatus(gateway: KubeObject, now: string): JsonObject {
  const pending = { reason: 'Pending', message: 'waiting for a controller' };
  const states = ['Accepted', 'Programmed'].map((type) => unless(type, pending, ''));
  return { conditions: conditionsOf(at(gateway, 'status', 'conditions'), states, gateway, now, [HONORED]) };
}

/** The releases up to the pinned one have no field that the edge does not know. */
function isKnownRelease(version: string): boolean {
  const minorOf = (one: string): number => Number(/^v1\.(\d+)\.\d+$/.exec(one)?.[1]);
  return minorOf(version) <= minorOf(GATEWAY_API_RELEASE);
}

export interface Installed {
  /** Of each CRD's bundle. */
  versions: string[];
  /** The class's schema has `supportedFeatures` in today's form. */
  listsFeatures: boolean;
  whyNotServed: string | undefined;
}

export function classStatus(
  gatewayClass: KubeObject,
  { versions, listsFeatures, whyNotServed }: Installed,
  now: string,
): JsonObject {
  const unknown = versions.find((one) => !isKnownRelease(one));
  const message = `the CRDs have the version ${JSON.stringify(unknown?.slice(0, 64))}, and the edge knows v1.0 to ${GATEWAY_API_RELEASE}. It refuses rules with fields that it does not know`;
  const fault = whyNotServed ? { reason: 'Unsupported', message: whyNotServed } : classFaultOf(gatewayClass);
  const states = [
    unless('Accepted', fault, 'The edge serves its Gateways.'),
    unless(
      'SupportedVersion',
      unknown === undefined ? undefined : { reason: 'UnsupportedVersion', message },
      'The edge knows the version of the CRDs.',
    ),
  ];
  return {
    ...mapOf(gatewayClass.status),
    conditions: conditionsOf(at(gatewayClass, 'status', 'conditions'), states, gatewayClass, now),
    ...(listsFeatures && { supportedFeatures: FEATURES.map((name) => ({ name })) }),
  };
}
