/** The hosts that a namespace's Ingresses stand for, so that a redirect to one of them stays in the cluster. */
import { asciiLowerCase, isGeneratedHost } from '../../machinery/meta/ingress.ts';
import { spend } from '../../util/work-meter.ts';
import type { Problem } from '../resources/pod-warnings.ts';
import { type Plan, routesOf } from './plan.ts';
import { NGINX } from './protections.ts';

/** The start of a URL that names a host. */
export const AUTHORITY: RegExp = /^(?:https?:)?\/\/([^/?#\\@:]*)(?::\d*)?(?=[/?#]|$)/i;

const HOST_STEPS = 100;

/** By host. The lowest `rank` serves the host best. */
export type RedirectHosts = Map<string, { label: string; rank: number }>;

const twinOf = (host: string): string => (host.startsWith('www.') ? host.slice(4) : `www.${host}`);

/** `labels`: the generated names of the Ingress, by the host of their rule. */
export function addRedirectHosts(
  hosts: RedirectHosts,
  plan: Pick<Plan, 'protection' | 'role' | 'defaultRoute' | 'options'>,
  labels: ReadonlyMap<string, string>,
): void {
  const add = (host: string, label: string, rank: number): void => {
    if (rank < (hosts.get(host)?.rank ?? Infinity)) hosts.set(host, { label, rank });
  };
  // The name of a protected Ingress is closed for all paths, and only an Ingress's own name has its default backend.
  const rank =
    4 * Number(plan.protection !== undefined) + 2 * Number(plan.role === 'canary') + Number(!plan.defaultRoute);
  for (const [host, label] of labels) {
    if (host === '' || host.startsWith('*')) continue;
    add(host, label, rank);
    if (plan.options.hasWwwTwin) add(twinOf(host), label, 8 + rank);
  }
}

/** A guess at the registered domain, which has three labels in `example.co.uk`. */
function domainOf(host: string): string {
  const labels = host.split('.');
  return labels.slice(labels.at(-1)!.length === 2 && (labels.at(-2) ?? '').length <= 3 ? -3 : -2).join('.');
}

function targetOf(template: string, host: string): string {
  const url = template
    .replace(/^\$(?:scheme|\{scheme\}):/, 'https:')
    .replace(/\$\{?(?:(?:best_)?http_)?host\b\}?/, host);
  return asciiLowerCase(AUTHORITY.exec(url.split('$', 1)[0]!)?.[1] ?? '');
}

/** A redirect to another domain is meant to leave. One within the rule's own domain probably is not. */
export const leavesCluster = (hosts: RedirectHosts, host: string, target: string): boolean =>
  !hosts.has(target) && !isGeneratedHost(target) && domainOf(target) === domainOf(host);

export function redirectProblems(hosts: RedirectHosts, plan: Plan): Problem[] {
  const { redirect, rewriteTarget, proxyRedirect } = plan.options;
  const templates = [
    [redirect?.annotation, redirect?.location],
    ['rewrite-target', rewriteTarget],
    ['proxy-redirect-to', proxyRedirect?.to],
  ];
  const own = new Set(routesOf(plan).flatMap(({ host }) => host || []));
  return templates.flatMap(([annotation, template]) => {
    for (const host of template === undefined ? [] : own) {
      spend(HOST_STEPS + template!.length);
      const target = targetOf(template!, host);
      if (own.has(target) || !leavesCluster(hosts, host, target)) continue;
      const cause = `annotation "${NGINX}${annotation}" sends visitors out of the cluster to ${JSON.stringify(target.slice(0, 253))}`;
      return {
        reason: 'RedirectLeavesCluster',
        message: `${cause}, because no Ingress of this namespace has that host`,
      };
    }
    return [];
  });
}
