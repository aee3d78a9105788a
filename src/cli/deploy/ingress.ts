/** Keeps the hosts of applications apart from those of the API and the console. */
import { UsageError } from '../../local/usage.ts';
import type { WranglerConfig } from '../../local/wrangler.ts';
import { labelBelow } from '../../machinery/meta/ingress.ts';
import type { AddressInputs } from './addresses.ts';
import { routesIn } from './dashboard.ts';
import type { Binding } from './wrangler.ts';

const VARIABLE = 'GUNWALE_INGRESS_DOMAIN';
/** The common public suffixes of two labels. A full list is not worth it for a warning. */
const COUNTRY_SUFFIX = /^(ac|co|com|edu|gov|net|org)\.[a-z]{2}$/;

type Inputs = AddressInputs & { deployed: Binding[] | undefined };

const deployedValue = ({ deployed }: Inputs, name: string): string | undefined =>
  deployed?.find((binding) => binding.name === name)?.text;

/** An upload keeps the variables that it omits. */
const valueAfter = (inputs: Inputs, planned: WranglerConfig, name: string): unknown =>
  planned.vars?.[name] ?? deployedValue(inputs, name);

/** Of a URL, a route's pattern or a variable. A pattern's host may begin with `*`. */
const hostOf = (address: unknown): string =>
  /^(?:https?:\/\/)?([^/:]*)/
    .exec(
      String(address ?? '')
        .trim()
        .toLowerCase(),
    )![1]!
    .replace(/\.$/, '');

const isBelow = (host: string, domain: string): boolean => labelBelow(host, domain) !== undefined;

/** The variable may also have been set by hand. Empty if there is none. */
const domainAfter = (inputs: Inputs, planned: WranglerConfig): string => hostOf(valueAfter(inputs, planned, VARIABLE));

/** Adds the variable for the `chosen` domain, and what it needs. Throws UsageError. */
export function withIngress(inputs: Inputs, base: WranglerConfig, chosen: string | undefined): WranglerConfig {
  const { flags } = inputs;
  const isRemoved = flags.ingressDomain === false && valueAfter(inputs, base, VARIABLE) !== undefined;
  const config = chosen || isRemoved ? { ...base, vars: { ...base.vars, [VARIABLE]: chosen ?? '' } } : base;
  const [before, domain] = [hostOf(deployedValue(inputs, VARIABLE)), domainAfter(inputs, config)];
  if (before !== domain) checkChange(inputs, config, before, domain);
  if (domain !== '') {
    checkOverlap(inputs, config, domain);
    // Otherwise Cloudflare would serve the console on every host.
    return { ...config, assets: config.assets && { ...config.assets, binding: 'ASSETS', run_worker_first: true } };
  }
  const { ingress = 'off' } = flags.cluster.values;
  // A dry run cannot see the domain of an earlier deploy.
  if (ingress !== 'off' && (!flags.dryRun || flags.ingressDomain === false))
    throw new UsageError(`--ingress ${ingress} needs a domain for the applications: pass --ingress-domain DOMAIN.`);
  return config;
}

/** The patterns that lead to the Worker now or after the upload, other than those of the ingress domain. */
function otherPatterns({ dashboard }: Inputs, planned: WranglerConfig, domain: string): string[] {
  const { domains = [], routes = [] } = dashboard?.worker ?? {};
  const patterns = [...routesIn(planned), ...domains, ...routes].map(({ pattern }) => pattern);
  return [...new Set(patterns)].filter((pattern) => hostOf(pattern) !== `*.${domain}`);
}

function apiHosts(inputs: Inputs, planned: WranglerConfig, domain: string): string[] {
  const variables = ['GUNWALE_URL', 'GUNWALE_HOST'].map((name) => valueAfter(inputs, planned, name));
  return [...variables, ...otherPatterns(inputs, planned, domain)].map(hostOf).filter(Boolean);
}

function checkOverlap(inputs: Inputs, planned: WranglerConfig, domain: string): void {
  const base = hostOf(valueAfter(inputs, planned, 'GUNWALE_HOST'));
  const host = isBelow(domain, base)
    ? `NAME.${base}`
    : apiHosts(inputs, planned, domain).find((each) => each === domain || isBelow(each, domain));
  if (host === undefined) return;
  throw new UsageError(
    `The ingress domain ${domain} overlaps ${host}, where the API is served, so nothing was uploaded: choose another --ingress-domain, or move the API.`,
  );
}

/** wrangler changes routes only after the upload, and by then an old one would serve the API on the applications' origins. */
function checkChange(inputs: Inputs, planned: WranglerConfig, before: string, domain: string): void {
  const worker = inputs.dashboard?.worker;
  if (worker !== undefined && (worker.routes === undefined || worker.domains === undefined))
    throw new UsageError(
      "Your login may not read the Worker's routes and custom domains, so the ingress domain cannot be changed safely: use one that may. Nothing was uploaded.",
    );
  const left = otherPatterns(inputs, planned, domain).filter((pattern) => before && reaches(hostOf(pattern), before));
  if (left.length === 0) return;
  throw new UsageError(
    `${left.join(', ')} would serve the API and the console on the applications' hosts below ${before}, so nothing was uploaded: delete it under the Worker's Domains & Routes in the dashboard (and in wrangler.toml, if it is there), then repeat this command.`,
  );
}

/** Whether a pattern's host matches any host below the domain. */
const reaches = (host: string, domain: string): boolean =>
  isBelow(host, domain) || (host.startsWith('*') && `.${domain}`.endsWith(host.slice(1)));

/** For a run that gives one of the two addresses. */
export function sharedParentWarning(inputs: Inputs, planned: WranglerConfig): string | undefined {
  const { flags } = inputs;
  if (!flags.ingressDomain && !flags.domain && !flags.server) return undefined;
  const domain = domainAfter(inputs, planned);
  const labels = domain.split('.');
  const parent = labels.slice(COUNTRY_SUFFIX.test(labels.slice(-2).join('.')) ? -3 : -2).join('.');
  const host = apiHosts(inputs, planned, domain).find((each) => each === parent || isBelow(each, parent));
  return (
    host &&
    `${domain} and the API's host ${host} share the domain ${parent}, so browsers treat applications and the console as one site. A separate registrable domain is safer.`
  );
}
