/** Whether a request goes to the canary of its route. */
import { ownValue } from '../../util/own.ts';
import { hasMatch, userRegex } from '../../util/user-regex.ts';
import { spend } from '../../util/work-meter.ts';
import { hasSessionAt } from './affinity.ts';
import type { Canary } from './annotations.ts';
import { cookieValues } from './cookies.ts';
import { endpointsOf, Page } from './page.ts';
import type { Route } from './plan.ts';
import { isIdle } from './reachable.ts';
import type { Rules } from './rules.ts';
import { backendKey, type Services } from './services.ts';
import type { PodRequest } from './target.ts';

const WORDS: Readonly<Record<string, boolean>> = { always: true, never: false };

/** The route with its canary's backend, if it has a canary that can get requests. */
export function viaCanary(
  { canaries }: Rules,
  route: Route,
): { ingress: string; rules: Canary; route: Route } | undefined {
  const canary = canaries.get(backendKey(route.backend));
  if (canary === undefined || isIdle(canary.options.canary)) return undefined;
  const { ingress, backend, options, role } = canary;
  const protection = route.protection ?? canary.protection;
  const own = { ...route, backend, protection, role, options: { ...route.options, hashBy: options.hashBy } };
  return { ingress, rules: options.canary!, route: own };
}

function byHeader({ header, headerValue, headerPattern }: Canary, { headers }: PodRequest): boolean | undefined {
  const value = header && (ownValue(headers, header.replaceAll('_', '-')) ?? ownValue(headers, header));
  if (value === undefined) return undefined;
  if (headerValue !== undefined) return value === headerValue || undefined;
  if (headerPattern === undefined) return ownValue(WORDS, value);
  const pattern = userRegex(headerPattern);
  return (typeof pattern !== 'string' && hasMatch(pattern, value)) || undefined;
}

function byCookie({ cookie }: Canary, { headers }: PodRequest): boolean | undefined {
  if (cookie === undefined) return undefined;
  spend(headers.cookie?.length ?? 0);
  return ownValue(WORDS, cookieValues(headers.cookie, cookie)[0] ?? '');
}

/** In ingress-nginx's order: ready pods on both sides, a session, the header, the cookie, the weight. */
export function choosesCanary(
  primary: Route,
  { rules, route }: { rules: Canary; route: Route },
  services: Services,
  request: PodRequest,
): boolean {
  const [stable, next] = [endpointsOf(services, primary.backend), endpointsOf(services, route.backend)];
  if (stable instanceof Page || next instanceof Page || hasSessionAt(primary, stable, request)) return false;
  if (hasSessionAt(primary, next, request)) return true;
  return byHeader(rules, request) ?? byCookie(rules, request) ?? Math.random() < rules.weight;
}
