/** Decides where the Worker is reachable: workers.dev, preview URLs, custom domains and routes. */
import { UsageError } from '../../local/usage.ts';
import type { WranglerConfig } from '../../local/wrangler.ts';
import { REGISTER_SUBDOMAIN } from './advice.ts';
import { type Dashboard, type Route, routesIn } from './dashboard.ts';
import type { DeployFlags } from './flags.ts';
import type { DeploymentRecord } from './state.ts';

/** The addresses that were given by flags, in this run or an earlier one. */
export interface Chosen {
  domain?: string | undefined;
  server?: string | undefined;
  wildcardZone?: string | undefined;
  ingressDomain?: string | undefined;
}

export interface AddressInputs {
  flags: DeployFlags;
  config: WranglerConfig;
  record: DeploymentRecord;
  /** Undefined in a dry run. */
  dashboard?: Dashboard | undefined;
  /** Whether wrangler can ask questions. */
  interactive?: boolean;
}

export interface Addresses {
  /** Undefined: the first that wrangler reports, which is workers.dev if that is on. */
  url: string | undefined;
  config: Pick<WranglerConfig, 'routes'> & { workers_dev: boolean; preview_urls: boolean | undefined };
}

const GIVE_ADDRESS = 'pass --domain HOST or --server URL';

export function planAddresses(inputs: AddressInputs, chosen: Chosen, before: Chosen): Addresses {
  const { flags, config, dashboard } = inputs;
  const own = config as Partial<Addresses['config']>;
  const routes = routesOf(inputs, chosen, before);
  const given = chosen.server ?? (chosen.domain && `https://${chosen.domain}`);
  const attached = flags.domain === false ? undefined : dashboard?.worker?.domains?.find((d) => d.enabled !== false);
  const hasOther = Boolean(given || attached || config.routes?.length);
  const workersDev = flags.workersDev ?? (own.workers_dev !== false && keepsWorkersDev(inputs, hasOther));
  // In a terminal, wrangler offers to register a subdomain.
  if (workersDev && dashboard?.hasSubdomain === false && !inputs.interactive)
    throw new UsageError(
      `This account has no workers.dev subdomain: ${REGISTER_SUBDOMAIN}. You can also ${hasOther ? 'omit --workers-dev' : GIVE_ADDRESS}, but Cloudflare may refuse Durable Objects without one.`,
    );
  // A dry run cannot see the address of an earlier deploy.
  if (!workersDev && !hasOther && (dashboard !== undefined || flags.domain === false))
    throw new UsageError(
      flags.workersDev === false
        ? `--no-workers-dev would leave the Worker without an address: ${GIVE_ADDRESS}.`
        : `workers.dev is switched off for the Worker ${config.name}, which would have no address: ${GIVE_ADDRESS}, or --workers-dev to switch it on.`,
    );
  const closes = flags.workersDev === false || dashboard?.hasSubdomain === false;
  const previewUrls = flags.previewUrls ?? (closes ? false : (own.preview_urls ?? dashboard?.worker?.previewUrls));
  return {
    url: given || (!workersDev && attached ? `https://${attached.pattern}` : undefined),
    config: { routes, workers_dev: workersDev, preview_urls: previewUrls },
  };
}

function keepsWorkersDev({ dashboard, record }: AddressInputs, hasOther: boolean): boolean {
  if (dashboard?.hasSubdomain === false) return !hasOther;
  if (dashboard?.worker === undefined) return true;
  // A first deploy that ended right after the upload has not switched it on yet.
  return dashboard.worker.workersDev || (record.creating === true && !hasOther);
}

/** A custom domain cannot be a wildcard, so the subdomains need a route. */
function chosenRoutes({ domain, wildcardZone }: Chosen): Route[] {
  if (!domain) return [];
  const wildcard = wildcardZone ? [{ pattern: `*.${domain}/*`, zone_name: wildcardZone }] : [];
  return [{ pattern: domain, custom_domain: true }, ...wildcard];
}

/** wrangler replaces all custom domains if it is given one, and likewise all routes. So the dashboard's are repeated. */
function routesOf({ config, dashboard }: AddressInputs, chosen: Chosen, before: Chosen): WranglerConfig['routes'] {
  const { domain, wildcardZone, ingressDomain } = chosen;
  if (wildcardZone && !`.${domain}`.endsWith(`.${wildcardZone}`))
    throw new UsageError(
      `--wildcard-zone ${wildcardZone} needs a --domain in that zone: give one, or pass --no-wildcard-zone.`,
    );
  const own = routesIn(config);
  const { worker } = dashboard ?? {};
  const ingress = ingressDomain && `*.${ingressDomain}/*`;
  // It is in place if the routes are unreadable, and publishing it alone would delete the others.
  const isSafe = worker === undefined || worker.routes || wildcardZone || own.some((route) => !route.custom_domain);
  const hasIngress = Boolean(ingress && isSafe);
  if (!domain && !hasIngress) return config.routes;
  // Cloudflare finds the zone of a bare pattern.
  const added = hasIngress && !own.some(({ pattern }) => pattern === ingress) ? [ingress] : [];
  const published = { ...config, routes: [...(config.routes ?? []), ...chosenRoutes(chosen), ...added] };
  const earlier = chosenRoutes(wildcardZone ? before : { domain: before.domain });
  const managed = [...routesIn(published), ...earlier].map(({ pattern }) => pattern);
  const { domains = [], routes = [] } = worker ?? {};
  const replaced = [...(domain ? domains : []), ...(wildcardZone || hasIngress ? routes : [])];
  return [...published.routes, ...replaced.filter(({ pattern }) => !managed.includes(pattern))];
}
