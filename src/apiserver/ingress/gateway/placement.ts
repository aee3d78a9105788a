/** Adds HTTPRoutes and Gateways to the routing table of a namespace. */

import type { KubeObject } from '../../../machinery/api/object.ts';
import { trimRight } from '../../../util/go-strings.ts';
import { spend } from '../../../util/work-meter.ts';
import type { Problem } from '../../resources/pod-warnings.ts';
import { readAnnotations } from '../annotations.ts';
import { addGuard, addGuardedServices, emptyGuards } from '../guarded-paths.ts';
import { ownerOf } from '../owners.ts';
import { MAX_RULES, protectionProblem, type Route, servicesBehind } from '../plan.ts';
import { addRedirectHosts } from '../redirect-hosts.ts';
import { addRoute, addSites, hostlessKey, type Rules, type Scope, type Site } from '../rules.ts';
import { relativeName } from '../services.ts';
import { type Attached, type AttachedRoute, tooLarge } from './attached.ts';
import { coversName, type GatewaySpec, type Listener } from './gateway-spec.ts';
import type { MatchSpec } from './matches.ts';
import { forSection } from './policies.ts';
import { planHttpRoute, type RoutePlan, refusalProblem, type Surroundings } from './route-plan.ts';
import type { Identity, RouteSpec } from './route-spec.ts';
import { quoted } from './schemas.ts';
import type { HttpRule } from './types.ts';

const [ROUTE_STEPS, LISTENER_STEPS] = [500, 5];
const { options } = readAnnotations({ metadata: {} });

/** What one parent makes of a route. */
export interface Placement {
  gateway: GatewaySpec;
  /** What a link names. Its entry in `Rules.labels` has the route's names. */
  owner: string;
  /** By host. */
  routes: Map<string, Route[]>;
  listeners: Set<Listener>;
  problems: Problem[];
}

export interface Placed {
  /** By `NAMESPACE/NAME`. */
  routes: Map<string, { spec: RouteSpec; plan: RoutePlan; placements: Placement[] }>;
  /** The protections of each Gateway. */
  gateways: Map<string, Problem[]>;
}

/** A route on one host of one listener. */
interface Seat {
  route: AttachedRoute;
  listener: Listener;
  host: string;
}

export const idOf = ({ namespace, name }: Pick<Identity, 'namespace' | 'name'>): string => `${namespace}/${name}`;

const objectOf = (kind: string, { namespace, name }: Identity): KubeObject => ({ kind, metadata: { namespace, name } });

/** Whether the rule redirects to the same host and path. */
export function redirectsInPlace(
  { filters: { redirect } }: HttpRule,
  match: Pick<MatchSpec, 'type' | 'path'>,
  host: string,
): boolean {
  if (redirect === undefined || (redirect.hostname ?? host) !== host) return false;
  const { path } = redirect;
  if (path?.replaces === 'path') return match.type === 'Exact' && path.value === match.path;
  return path === undefined || trimRight(path.value, '/') === trimRight(match.path, '/');
}

/** Every request has come over HTTPS, so such a rule would redirect forever. */
const upgradesOnly = (rule: HttpRule, match: MatchSpec, host: string): boolean =>
  rule.refusal === undefined && rule.filters.redirect?.scheme === 'https' && redirectsInPlace(rule, match, host);

/** Of two listeners on one port, only that with the more specific hostname gets a host's requests. */
function isolatedBy({ listeners }: GatewaySpec, { listener, host }: Seat): Listener | undefined {
  spend(LISTENER_STEPS * listeners.length);
  return listeners.find(
    ({ port, hostname, fault }) =>
      !fault &&
      port === listener.port &&
      hostname !== listener.hostname &&
      coversName(listener.hostname, hostname) &&
      coversName(hostname, host),
  );
}

const preference = ({ listener: a }: Seat, { listener: b }: Seat): number =>
  Number(b.isHttps) - Number(a.isHttps) || b.hostname.length - a.hostname.length || a.port - b.port;

function unserved({ listener, host }: Seat, served: Listener): Problem {
  const what = host ? `the host ${quoted(host)}` : 'routes without hostnames';
  const message = `it is not served on listener ${quoted(listener.name)}, because the name for ${what} serves listener ${quoted(served.name)}`;
  return { reason: 'ListenerNotServed', message };
}

class Placer {
  readonly placed: Placed = { routes: new Map(), gateways: new Map() };
  readonly #rules: Rules;
  readonly #uid: string;
  readonly #around: Surroundings;
  #room: number;
  #order = 0;

  constructor(rules: Rules, uid: string, around: Surroundings, room: number) {
    [this.#rules, this.#uid, this.#around, this.#room] = [rules, uid, around, room];
  }

  #take(count: number): void {
    spend(ROUTE_STEPS * count);
    this.#room -= count;
    if (this.#room < 0) throw tooLarge(`they exceed ${MAX_RULES} hosts, paths and matches`);
  }

  #entryOf({ spec }: AttachedRoute): { plan: RoutePlan; placements: Placement[] } {
    const entry = this.placed.routes.get(idOf(spec)) ?? {
      spec,
      plan: planHttpRoute(spec, this.#around),
      placements: [],
    };
    this.placed.routes.set(idOf(spec), entry);
    return entry;
  }

  #ownerOf({ spec }: AttachedRoute): string {
    return ownerOf('HTTPRoute', relativeName(this.#around.home, spec.namespace, spec.name));
  }

  #placementOf(route: AttachedRoute, gateway: GatewaySpec): Placement {
    const { placements } = this.#entryOf(route);
    if (placements.at(-1)?.gateway !== gateway) {
      const owner = `${gateway.isBuiltIn ? '' : `${ownerOf('Gateway', gateway.name)}/`}${this.#ownerOf(route)}`;
      placements.push({ gateway, owner, routes: new Map(), listeners: new Set(), problems: [] });
    }
    return placements.at(-1)!;
  }

  #isEmpty({ route, host }: Seat): boolean {
    return this.#entryOf(route).plan.rules.every(({ rule, matches }) =>
      matches.every((one) => upgradesOnly(rule, one, host)),
    );
  }

  /** `inherited`: a protection of the parent. `label`: the route's own name for the host. */
  #add(scope: Scope, { route, host }: Seat, label?: string, inherited?: string): Route[] {
    const [{ plan }, ingress] = [this.#entryOf(route), this.#ownerOf(route)];
    const routes = plan.rules.flatMap(({ rule, matches, protection = inherited }) =>
      matches
        .filter((match) => !upgradesOnly(rule, match, host))
        .map(({ type, path, conditions, specificity }): Route => {
          this.#take(1);
          const [http, backend] = [
            { rule, conditions, specificity, order: this.#order++ },
            { service: '', port: 0 },
          ];
          return { ingress, host, path, type, usesRegex: false, backend, options, protection, role: undefined, http };
        }),
    );
    const { guards } = scope;
    for (const one of routes) {
      const [{ protection }, { refusal }] = [one, one.http!.rule];
      addRoute(scope, host || (guards.isListener ? '' : hostlessKey(ingress)), one);
      if (protection) addGuard(guards, host, label, { ingress, protection, route: one });
      if (refusal) addGuard(guards, host, label, { ingress, protection: refusal, route: one, isRefusal: true });
      if (host === '' && (protection ?? refusal)) addGuardedServices(guards, ingress, servicesBehind(one));
    }
    if (plan.hostProtection)
      addGuard(guards, host, label, { ingress, protection: plan.hostProtection, route: undefined });
    return routes;
  }

  #protectionsOf(gateway: GatewaySpec, listener: Listener): string[] {
    const { policies } = this.#around;
    const sections = gateway.listeners.map(({ name }) => name);
    const attached = [
      ...forSection(policies.of('Gateway', gateway), listener.name, sections),
      ...policies.of('GatewayClass', { namespace: gateway.namespace, name: gateway.className, labels: {} }),
    ];
    const { annotations } = gateway;
    return [
      ...annotations.protections,
      ...listener.options.protections,
      ...attached.map(({ title }) => `${title} of the Gateway`),
    ];
  }

  /** The listener that each host's name serves, and the seats that can get requests. Notes the others. */
  #choose(gateway: GatewaySpec, all: Seat[]): { chosen: Map<string, Listener>; seats: Seat[] } {
    const keyOf = ({ route, host }: Seat): string => (gateway.isBuiltIn && !host ? hostlessKey(route.spec.name) : host);
    const filled = all.filter((seat) => !this.#isEmpty(seat));
    const isolations = new Map(filled.map((seat) => [seat, isolatedBy(gateway, seat)]));
    const seats = filled.filter((seat) => isolations.get(seat) === undefined);
    const chosen = new Map(
      [...Map.groupBy(seats, keyOf)].map(([key, same]) => [key, same.sort(preference)[0]!.listener]),
    );
    const idOfSeat = ({ route, host }: Seat): string => `${idOf(route.spec)} ${host}`;
    const served = new Set(seats.filter((seat) => chosen.get(keyOf(seat)) === seat.listener).map(idOfSeat));
    for (const seat of filled.filter((one) => !served.has(idOfSeat(one))))
      this.#placementOf(seat.route, gateway).problems.push(
        unserved(seat, isolations.get(seat) ?? chosen.get(keyOf(seat))!),
      );
    return {
      chosen,
      seats: gateway.isBuiltIn ? seats.filter((seat) => chosen.get(keyOf(seat)) === seat.listener) : seats,
    };
  }

  /** Each route has names of its own, and shares its hosts with the namespace's Ingresses. */
  #placeBuiltIn(gateway: GatewaySpec, routes: AttachedRoute[], seats: Seat[]): void {
    const inherited = [...new Set(gateway.listeners.flatMap((one) => this.#protectionsOf(gateway, one)))];
    const seatsOf = Map.groupBy(seats, ({ route }) => route);
    for (const route of routes) {
      const [{ spec }, placement] = [route, this.#placementOf(route, gateway)];
      const sites = spec.hosts.map((host) => ({
        ingress: placement.owner,
        host,
        defaultRoute: undefined,
        protection: undefined,
      }));
      const labels = addSites(this.#rules, this.#uid, objectOf('HTTPRoute', spec), sites);
      spend(ROUTE_STEPS * inherited.length);
      for (const subject of inherited)
        placement.problems.push(protectionProblem(subject, spec.servesUnprotected, 'HTTPRoute'));
      const protection = spec.servesUnprotected ? undefined : inherited[0];
      for (const seat of seatsOf.get(route) ?? [])
        placement.routes.set(seat.host, this.#add(this.#rules, seat, labels.get(seat.host), protection));
      addRedirectHosts(
        this.#rules.redirectHosts,
        { options, protection: undefined, role: undefined, defaultRoute: undefined },
        labels,
      );
    }
  }

  /** The names are the Gateway's, and each serves one listener. */
  #placeOn(gateway: GatewaySpec, chosen: Map<string, Listener>, seats: Seat[]): void {
    const { name, isShared, refusal, servesUnprotected } = gateway;
    const protections = new Map(gateway.listeners.map((one) => [one, this.#protectionsOf(gateway, one)]));
    const problemsOf = (subjects: string[], kind: string, holder?: string): Problem[] =>
      subjects.slice(0, 17).map((subject) => protectionProblem(subject, servesUnprotected, kind, holder));
    this.placed.gateways.set(name, problemsOf([...new Set([...protections.values()].flat())], 'Gateway'));
    if (gateway.fault !== undefined) return;
    const newScope = (): Scope => ({ paths: new Map(), guards: emptyGuards(true) });
    const scopes = new Map([...new Set(chosen.values())].map((listener) => [listener, newScope()]));
    this.#rules.listeners.push(...scopes.values());
    const sites = [...new Set(['', ...chosen.keys()])].map((host): Omit<Site, 'isClaimed'> => {
      const listener = chosen.get(host);
      const protection = servesUnprotected ? undefined : listener && protections.get(listener)![0];
      const scope = (listener && scopes.get(listener)) ?? newScope();
      return {
        ingress: ownerOf('Gateway', name),
        host,
        defaultRoute: undefined,
        protection,
        listener: scope,
        isShared,
        refusal,
      };
    });
    this.#take(1);
    const labels = addSites(this.#rules, this.#uid, objectOf('Gateway', gateway), sites);
    if (!isShared)
      addRedirectHosts(
        this.#rules.redirectHosts,
        { options, protection: '', role: undefined, defaultRoute: undefined },
        labels,
      );
    for (const seat of seats) {
      const [{ route, listener, host }, scope] = [seat, scopes.get(seat.listener)];
      const routes = scope && this.#add(scope, seat);
      if (routes === undefined || chosen.get(host) !== listener) continue;
      const placement = this.#placementOf(route, gateway);
      placement.routes.set(host, routes);
      placement.problems.push(...problemsOf(protections.get(listener)!, 'HTTPRoute', 'its Gateway'));
      if (refusal !== undefined) placement.problems.push(refusalProblem(refusal));
      const own = this.#rules.labels.get(placement.owner) ?? new Map<string, string>();
      this.#rules.labels.set(placement.owner, own.set(host, labels.get(host)!));
    }
  }

  place(gateway: GatewaySpec, routes: AttachedRoute[]): void {
    const all = routes.flatMap((route) => {
      const own = route.parents.filter((one) => one.gateway === gateway);
      this.#take(new Set(own.flatMap(({ hosts }) => hosts)).size);
      for (const { listener } of own) this.#placementOf(route, gateway).listeners.add(listener);
      spend(ROUTE_STEPS * own.length * route.spec.hosts.length);
      return own.flatMap(({ listener, hosts }) => hosts.map((host) => ({ route, listener, host })));
    });
    const { chosen, seats } = this.#choose(gateway, all);
    if (gateway.isBuiltIn) this.#placeBuiltIn(gateway, routes, seats);
    else this.#placeOn(gateway, chosen, seats);
  }
}

/** `room`: for this many further hosts and matches. Throws `TooLarge`. */
export function placeRoutes(rules: Rules, uid: string, attached: Attached, around: Surroundings, room: number): Placed {
  const placer = new Placer(rules, uid, around, room);
  const routesOf = new Map([...attached.gateways.values()].map((gateway) => [gateway, [] as AttachedRoute[]]));
  for (const route of attached.routes)
    for (const gateway of new Set(route.parents.map((one) => one.gateway))) {
      if (!routesOf.has(gateway)) routesOf.set(gateway, []);
      routesOf.get(gateway)!.push(route);
    }
  for (const [gateway, routes] of routesOf) placer.place(gateway, routes);
  return placer.placed;
}
