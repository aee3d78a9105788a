/** The Gateway API as the edge serves it, for the Worker, the CLI and the console. */

import { at, objects, text } from '../api/fields.ts';
import type { JsonObject, KubeObject } from '../api/object.ts';
import type { Problem } from './problem.ts';

export const GATEWAY_GROUP = 'gateway.networking.k8s.io';
export const GATEWAY_RESOURCES = ['gatewayclasses', 'gateways', 'httproutes', 'referencegrants'] as const;
export const GATEWAY_CLASS = 'gunwale';
export const GATEWAY_CONTROLLER = 'gunwale.dev/gateway';
/** A route's parent of this name needs no Gateway object. */
export const BUILT_IN_PARENT = 'gunwale';
/** The release whose CRDs `--gateway-api` installs, and whose fields the edge knows. */
export const GATEWAY_API_RELEASE = 'v1.6.1';
export const BUNDLE_VERSION = 'gateway.networking.k8s.io/bundle-version';

/** A condition that is false if anything is ignored or refused. Its message lists the problems. */
export const HONORED = 'gunwale.dev/Honored';

/** Takes `namespace` in its query, and gives a {@link RouteReport}. */
export const ROUTE_REPORT_PATH = '/gunwale/ingress/routes';

/** What the edge makes of one object. */
export interface RouteEntry {
  /** An Ingress is listed only with the problems that HTTPRoutes cause for it. */
  kind: 'HTTPRoute' | 'Gateway' | 'Ingress';
  name: string;
  /** `host` is empty for a route without hostnames. `url` ends in a slash. */
  names: { host: string; url: string }[];
  /** All that is not honored. */
  problems: Problem[];
  /** Why a backend that gets requests is invalid, or why no rule works. A missing Service or port is not among them. */
  failures: Problem[];
  /** The Services that can get its requests. They may be missing. */
  backends: { namespace: string; name: string; port: number }[];
}

export interface RouteReport {
  /** The namespace's HTTPRoutes and Gateways that are served or have a problem. */
  entries: RouteEntry[];
}

/** `object`: the GatewayClass of that name, if there is one. */
export const isEdgeGatewayClass = (name: string, object: KubeObject | undefined): boolean =>
  object === undefined ? name === GATEWAY_CLASS : at(object, 'spec', 'controllerName') === GATEWAY_CONTROLLER;

/** The fields of a spec by which a policy attaches to an object. */
export const TARGET_FIELDS = ['targetRef', 'targetRefs', 'targetSelectors'] as const;

const TARGET_GROUPS = new Map([
  ['HTTPRoute', [GATEWAY_GROUP, '']],
  ['Gateway', [GATEWAY_GROUP, '']],
  ['GatewayClass', [GATEWAY_GROUP, '']],
  ['Service', ['', 'core', 'v1']],
]);

/** The references and selectors with which an object attaches to something that the edge serves. */
export const policyTargetsOf = ({ spec }: KubeObject): JsonObject[] =>
  TARGET_FIELDS.flatMap((field) => objects(field === 'targetRef' ? [at(spec, field) ?? null] : at(spec, field))).filter(
    ({ group, kind }) => TARGET_GROUPS.get(text(kind))?.includes(text(group)),
  );

/** The entries of a route's status that the edge has written. */
export const ownParentsOf = (route: KubeObject | undefined): JsonObject[] =>
  objects(at(route, 'status', 'parents')).filter(({ controllerName }) => controllerName === GATEWAY_CONTROLLER);
