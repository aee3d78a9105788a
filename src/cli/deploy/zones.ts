/** Checks the zones of new addresses. wrangler would do so only after the upload, which has then stored the addresses. */
import { UsageError } from '../../local/usage.ts';
import type { WranglerConfig } from '../../local/wrangler.ts';
import { BlockedError } from '../shared/client.ts';
import { type Account, LookupError, type Zone } from '../shared/cloudflare-api.ts';
import { IngressError, requireIngressPage, unknownHostPage } from '../shared/ingress-probe.ts';
import { say } from '../shared/output.ts';
import { retry } from '../shared/retry.ts';
import { PERMISSIONS } from './advice.ts';
import { routesIn } from './dashboard.ts';
import { type Inputs, metadataOf } from './plan.ts';

/** For a new route to reach the nearest data center. */
const ROUTE_MS = 5_000;

/** Undefined if the account has none. */
async function zoneOf(account: Account, host: string): Promise<Zone | undefined> {
  for (let labels = host.split('.'); labels.length > 1; labels = labels.slice(1)) {
    const [zone] = await account.zones(labels.join('.'));
    if (zone !== undefined) return zone;
  }
  return undefined;
}

/** Throws UsageError if an address that does not lead to the Worker yet has no zone in the account. */
export async function requireZones(account: Account, inputs: Inputs, planned: WranglerConfig): Promise<void> {
  const { domain, wildcardZone, ingressDomain } = metadataOf(inputs);
  const { domains = [], routes = [] } = inputs.dashboard?.worker ?? {};
  const isNew = (pattern: string | undefined): boolean =>
    routesIn(planned).some((route) => route.pattern === pattern) &&
    ![...domains, ...routes].some((route) => route.pattern === pattern);
  const addresses = [
    { flag: 'domain', host: domain, pattern: domain },
    { flag: 'wildcard-zone', host: wildcardZone, pattern: `*.${domain}/*` },
    { flag: 'ingress-domain', host: ingressDomain, pattern: `*.${ingressDomain}/*` },
  ];
  for (const { flag, host, pattern } of addresses)
    if (host !== undefined && isNew(pattern)) await requireZone(account, flag, host);
}

async function requireZone(account: Account, flag: string, host: string): Promise<void> {
  let zone: Zone | undefined;
  try {
    zone = flag === 'wildcard-zone' ? (await account.zones(host))[0] : await zoneOf(account, host);
  } catch (error) {
    if (!(error instanceof LookupError)) throw error;
    say(`Warning: the zone of ${host} cannot be looked up (${error.message}).`);
    return;
  }
  if (zone === undefined)
    throw new UsageError(
      `This account has no zone for ${host}, so nothing was uploaded: correct --${flag}, pass --no-${flag}, or add the domain to the account in the Cloudflare dashboard. A token sees a zone only with ${PERMISSIONS.addresses}.`,
    );
  if ((zone.status ?? 'active') !== 'active')
    say(`Warning: the zone of ${host} is ${zone.status}, so it serves nothing yet: finish its setup in the dashboard.`);
}

/** Why no Ingress would be reachable, if so. That fails no deploy, because the DNS record and the certificate may follow. */
export async function ingressProblem(domain: string): Promise<string | undefined> {
  const probe = { domain };
  const mayPass = (error: unknown): boolean =>
    error instanceof IngressError && error.step === 'page' && !(error.cause instanceof BlockedError);
  try {
    await retry(ROUTE_MS, () => requireIngressPage(probe, unknownHostPage(probe)), mayPass);
    return undefined;
  } catch (error) {
    if (!(error instanceof IngressError)) throw error;
    return error.message;
  }
}
