/** Reads a Gateway, and decides which of its listeners and hosts a route attaches to. */
import { at, int, mapOf, objects, present, size, text, textOr } from '../../../machinery/api/fields.ts';
import { requirementsOf } from '../../../machinery/api/label-selector.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import { BUILT_IN_PARENT, GATEWAY_GROUP } from '../../../machinery/meta/gateway.ts';
import type { Requirement } from '../../../protocol/storage/keyspace.ts';
import { spend } from '../../../util/work-meter.ts';
import type { Problem } from '../../resources/pod-warnings.ts';
import { addUnhonored, isForController, readOwnAnnotations, type Unhonored } from '../protections.ts';
import { type Identity, identityOf, ignored, type ParentRef } from './route-spec.ts';
import * as schemas from './schemas.ts';

const { quoted } = schemas;
const LISTENER_STEPS = 200;
/** Annotations with which a cloud's load balancer is made internal, or limited to addresses. */
const FOR_LOAD_BALANCER = /load-?balancer|internal(?!\.)|source-range|service-type/i;

export interface Listener {
  name: string;
  /** Empty for any host. */
  hostname: string;
  port: number;
  isHttps: boolean;
  /** Why it is not accepted. */
  fault: Problem | undefined;
  takesHttpRoutes: boolean;
  /** It names a kind of route that the edge does not serve. */
  kindsFault: Problem | undefined;
  /** The namespaces whose routes it admits. Requirements are for their labels. */
  from: 'Same' | 'All' | Requirement[];
  certificateRefs: JsonObject[];
  options: Unhonored;
}

export interface GatewaySpec extends Identity {
  /** It stands for no object. */
  isBuiltIn: boolean;
  className: string;
  /** Why it is not accepted. */
  fault: Problem | undefined;
  listeners: Listener[];
  /** It admits the routes of other namespaces. */
  isShared: boolean;
  annotations: Unhonored;
  servesUnprotected: boolean;
  /** Why all its requests get 500. */
  refusal: string | undefined;
}

export interface Attachment {
  listener: Listener;
  /** Those that both the listener and the route cover. An empty one stands for any. */
  hosts: string[];
}

function readListener(given: JsonValue): Listener {
  const [name, protocol, faults] = [text(at(given, 'name')), text(at(given, 'protocol')), [] as string[]];
  const title = `listener ${quoted(name)}`;
  const isHttp = protocol === 'HTTP' || protocol === 'HTTPS';
  const valid = schemas.read(schemas.listener, given, '', faults);
  const kinds = objects(at(given, 'allowedRoutes', 'kinds'));
  const others = kinds.filter(
    ({ group, kind }) => textOr(group, GATEWAY_GROUP) !== GATEWAY_GROUP || kind !== 'HTTPRoute',
  );
  const { from = 'Same', selector } = valid?.allowedRoutes?.namespaces ?? {};
  const requirements = selector && requirementsOf(selector as JsonObject);
  if (from === 'Selector' && requirements === undefined) faults.push('has no valid selector for its namespaces');
  const options: Unhonored = { problems: [], protections: [] };
  for (const [key, value] of Object.entries(mapOf(at(given, 'tls', 'options'))))
    addUnhonored(options, [key.slice(0, 253), text(value)], '', ` in the tls.options of ${title}`);
  const unsupported = `${title} has the protocol ${quoted(protocol)}, but the edge serves only HTTP and HTTPS`;
  const invalid = faults.length > 0 ? { reason: 'Invalid', message: `${title} ${faults[0]}` } : undefined;
  const otherKind =
    others[0] && `${title} names the kind ${quoted(text(others[0].kind))}, but only HTTPRoutes are served`;
  return {
    name,
    hostname: valid?.hostname ?? '',
    port: int(at(given, 'port')),
    isHttps: protocol === 'HTTPS',
    fault: isHttp ? invalid : { reason: 'UnsupportedProtocol', message: unsupported },
    takesHttpRoutes: isHttp && (kinds.length === 0 || others.length < kinds.length),
    kindsFault: otherKind ? { reason: 'InvalidRouteKinds', message: otherKind } : undefined,
    from: from === 'Selector' ? (requirements ?? 'Same') : from,
    certificateRefs: objects(at(given, 'tls', 'certificateRefs')).slice(0, 64),
    options,
  };
}

export const classFaultOf = (gatewayClass: KubeObject | undefined): Problem | undefined =>
  present(at(gatewayClass, 'spec', 'parametersRef'))
    ? { reason: 'InvalidParameters', message: 'the GatewayClass has a parametersRef, but the edge takes no parameters' }
    : undefined;

function faultOf({ spec }: KubeObject, listeners: Listener[]): Problem | undefined {
  const faults: string[] = [];
  if (!schemas.read(schemas.gatewaySpec, spec, 'spec', faults))
    return { reason: 'Invalid', message: `the Gateway ${faults[0]}` };
  if (present(at(spec, 'infrastructure', 'parametersRef')))
    return {
      reason: 'InvalidParameters',
      message: 'the Gateway has a parametersRef, but the edge takes no parameters',
    };
  if (objects(at(spec, 'addresses')).some(({ value }) => value))
    return {
      reason: 'UnsupportedAddress',
      message: 'the Gateway asks for a fixed address, but its names are generated',
    };
  if (listeners.some(({ fault }) => fault === undefined)) return undefined;
  return { reason: 'ListenersNotValid', message: 'the Gateway has no valid listener for HTTP or HTTPS' };
}

function addUnhonoredFields({ metadata, spec }: KubeObject, found: Unhonored): void {
  const { problems, protections } = found;
  // Istio and others copy a Gateway's own annotations to its load balancer too.
  for (const [key, value] of Object.entries(metadata.annotations ?? {}))
    if (!isForController(key) && FOR_LOAD_BALANCER.test(key)) addUnhonored(found, [key, value], '', ' of the Gateway');
  if (size(at(spec, 'tls', 'frontend')) > 0) protections.push('field tls.frontend of the Gateway');
  for (const [key, value] of Object.entries(mapOf(at(spec, 'infrastructure', 'annotations'))))
    if (isForController(key) || FOR_LOAD_BALANCER.test(key))
      addUnhonored(found, [key.slice(0, 317), text(value)], '', ' in the infrastructure of the Gateway');
  if (['labels', 'annotations'].some((field) => size(at(spec, 'infrastructure', field)) > 0))
    problems.push(ignored('infrastructure is ignored: the edge creates no objects for a Gateway'));
  if (objects(at(spec, 'addresses')).some(({ type }) => type !== 'Hostname'))
    problems.push(ignored('addresses is ignored: a Gateway gets only host names'));
  if (textOr(at(spec, 'allowedListeners', 'namespaces', 'from'), 'None') !== 'None')
    problems.push(ignored('allowedListeners is ignored: ListenerSets are not served'));
  if (textOr(at(spec, 'defaultScope'), 'None') !== 'None')
    problems.push(ignored('defaultScope is ignored: a route must name its parent'));
}

/** For a Gateway of one of the edge's classes. */
export function readGateway(gateway: KubeObject, gatewayClass: KubeObject | undefined): GatewaySpec {
  const listeners = objects(at(gateway, 'spec', 'listeners'))
    .slice(0, 64)
    .map(readListener);
  const own = readOwnAnnotations(gateway, ' of the Gateway');
  addUnhonoredFields(gateway, own.annotations);
  const hasClientCertificate = size(at(gateway, 'spec', 'tls', 'backend')) > 0;
  return {
    ...identityOf(gateway),
    ...own,
    isBuiltIn: false,
    className: text(at(gateway, 'spec', 'gatewayClassName')),
    fault: classFaultOf(gatewayClass) ?? faultOf(gateway, listeners),
    listeners,
    isShared: listeners.some(({ from, fault }) => from !== 'Same' && fault === undefined),
    refusal: hasClientCertificate ? 'the Gateway has tls.backend, but the edge shows pods no certificate' : undefined,
  };
}

export function builtInParent(namespace: string): GatewaySpec {
  const listeners = [
    { name: 'http', protocol: 'HTTP', port: 80 },
    { name: 'https', protocol: 'HTTPS', port: 443 },
  ];
  const object = { metadata: { namespace, name: BUILT_IN_PARENT }, spec: { gatewayClassName: 'gunwale', listeners } };
  return { ...readGateway(object, undefined), isBuiltIn: true };
}

/** A wildcard stands for one or more labels, and the empty string for any host. */
export const coversName = (general: string, host: string): boolean =>
  general === '' || general === host || (general.startsWith('*.') && host.endsWith(general.slice(1)));

function commonHosts({ hostname }: Listener, hosts: readonly string[]): string[] {
  const narrower = (host: string): string | [] =>
    coversName(hostname, host) ? host : coversName(host, hostname) ? hostname : [];
  return [...new Set(hosts.flatMap(narrower))];
}

/** The problem has the reason for the condition `Accepted`. `admits`: whether a listener admits the route's namespace. */
export function attach(
  gateway: GatewaySpec,
  { sectionName, port }: ParentRef,
  hosts: readonly string[],
  admits: (listener: Listener) => boolean,
): Attachment[] | Problem {
  spend(LISTENER_STEPS * gateway.listeners.length);
  const title = gateway.isBuiltIn ? 'the built-in parent' : `the Gateway ${quoted(gateway.name)}`;
  const named = gateway.listeners.filter(
    (one) => (sectionName ?? one.name) === one.name && (port ?? one.port) === one.port,
  );
  if (named.length === 0) {
    const advice = gateway.isBuiltIn ? '. It has "http" on port 80, and "https" on port 443' : '';
    return { reason: 'NoMatchingParent', message: `${title} has no listener with that sectionName and port${advice}` };
  }
  const allowed = named.filter((one) => one.fault === undefined && one.takesHttpRoutes && admits(one));
  if (allowed.length === 0) {
    const advice = gateway.isBuiltIn ? '. Remove the namespace from parentRefs' : '';
    return { reason: 'NotAllowedByListeners', message: `${title} admits no HTTPRoutes of this namespace${advice}` };
  }
  if (gateway.fault)
    return { reason: 'GatewayNotAccepted', message: `${title} is not served: ${gateway.fault.message}` };
  const all = allowed.map((listener) => ({ listener, hosts: commonHosts(listener, hosts) }));
  const attachments = all.filter((one) => one.hosts.length > 0);
  if (attachments.length > 0) return attachments;
  return { reason: 'NoMatchingListenerHostname', message: `no listener of ${title} covers a hostname of this route` };
}
