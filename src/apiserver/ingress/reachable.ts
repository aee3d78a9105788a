/** The backends to which an Ingress can send a request, as far as the Ingress alone tells. */
import type { KubeObject } from '../../machinery/api/object.ts';
import { ruleHostsOf } from '../../machinery/meta/ingress.ts';
import { type Canary, REDIRECTING_TARGET } from './annotations.ts';
import { isRewritten, planIngress, type Route } from './plan.ts';
import { type Backend, backendKey } from './services.ts';

export const isIdle = (canary: Canary | undefined): boolean =>
  canary !== undefined && canary.weight === 0 && canary.header === undefined && canary.cookie === undefined;

const onlyRedirects = ({ path, options }: Route): boolean =>
  options.redirect !== undefined || (isRewritten(path, options) && REDIRECTING_TARGET.test(options.rewriteTarget!));

/** A canary's own redirects are ignored. */
export const leadsToPods = (route: Route): boolean =>
  route.backend.service !== '' && (route.options.canary ? !isIdle(route.options.canary) : !onlyRedirects(route));

/** Each once. A default backend counts unless every host has a rule for all paths. */
export function reachableBackends(ingress: KubeObject): Backend[] {
  const { routes, defaultRoute } = planIngress(ingress, new Map());
  const covered = new Set(routes.filter(({ path, type }) => path === '/' && type !== 'Exact').map(({ host }) => host));
  const isCovered = covered.has('') || ruleHostsOf(ingress).every((host) => covered.has(host));
  const reached = (defaultRoute && !isCovered ? [...routes, defaultRoute] : routes).filter(leadsToPods);
  return [...new Map(reached.map(({ backend }) => [backendKey(backend), backend])).values()];
}
