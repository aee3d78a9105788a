/** Reads the deployed Worker. */
import * as v from 'valibot';
import { UsageError } from '../../local/usage.ts';
import { type Account, LookupError } from '../shared/cloudflare-api.ts';
import { advice, PERMISSIONS, permissionAdvice } from './advice.ts';
import { type Dashboard, pick, type Route, type WorkerSettings, type WorkerState } from './dashboard.ts';
import type { Binding } from './wrangler.ts';

/** Cloudflare's code for a missing Worker or workers.dev subdomain. */
const NOT_FOUND = 10007;

const flag = v.nullish(v.boolean());
const text = v.nullish(v.string());
const workerSchema = v.object({ subdomain: v.object({ enabled: flag, previews_enabled: flag, url: text }) });
const versionsSchema = v.object({
  items: v.array(v.object({ id: v.string(), metadata: v.object({ created_on: v.string() }) })),
});
const versionSchema = v.object({
  resources: v.object({ bindings: v.nullish(v.array(v.looseObject({ name: v.string(), type: v.string() })), []) }),
});
const domainsSchema = v.array(v.object({ hostname: v.string(), service: text, enabled: flag, previews_enabled: flag }));
const routesSchema = v.array(v.object({ pattern: v.string(), zone_id: text, zone_name: text }));

export interface FoundWorker {
  /** Undefined if the Worker does not exist. */
  deployed: Binding[] | undefined;
  dashboard: Dashboard;
}

export const isNotFound = (error: unknown): boolean => error instanceof LookupError && error.code === NOT_FOUND;

export async function lookUpWorker(account: Account, name: string): Promise<FoundWorker> {
  const deployed = await deployedBindings(account, name);
  return { deployed, dashboard: await readDashboard(account, deployed && name) };
}

/** The bindings of the Worker's newest version, which the next upload inherits from. Undefined if there is no Worker. */
export async function deployedBindings(account: Account, name: string): Promise<Binding[] | undefined> {
  const failed = (error: unknown): never => {
    if (!(error instanceof LookupError)) throw error;
    const { code, message } = error;
    if (error.isDenied) throw new UsageError(permissionAdvice(PERMISSIONS.upload));
    throw new UsageError(advice(code, message) ?? `The Worker ${name} cannot be looked up (${message}): try again.`);
  };
  const versions = await account
    .get(`workers/scripts/${name}/versions?deployable=true`, versionsSchema)
    .catch((error: unknown) => (isNotFound(error) ? undefined : failed(error)));
  const newest = versions?.items.sort((a, b) => a.metadata.created_on.localeCompare(b.metadata.created_on)).at(-1);
  return newest && versionBindings(account, name, newest.id).catch(failed);
}

export async function versionBindings(account: Account, name: string, version: string): Promise<Binding[]> {
  return (await account.get(`workers/scripts/${name}/versions/${version}`, versionSchema)).resources.bindings;
}

/** The Worker that has a custom domain, if any. Throws UsageError. */
export async function domainOwner(account: Account, host: string): Promise<string | undefined> {
  const domains = await account
    .get(`workers/domains?hostname=${encodeURIComponent(host)}`, domainsSchema)
    .catch(({ message }: Error) => {
      throw new UsageError(`The owner of ${host} cannot be looked up (${message}), so nothing was uploaded.`);
    });
  return domains.find(({ hostname }) => hostname === host)?.service ?? undefined;
}

/** `name` is undefined for a new Worker. */
export async function readDashboard(account: Account, name: string | undefined): Promise<Dashboard> {
  try {
    const [hasSubdomain, worker] = await Promise.all([
      readSubdomain(account),
      name === undefined ? undefined : readWorker(account, name),
    ]);
    return { hasSubdomain, worker };
  } catch (error) {
    if (!(error instanceof LookupError)) throw error;
    throw new UsageError(
      `The Worker's addresses and settings cannot be read (${error.message}). An upload could reset them, so none was made: try again.`,
    );
  }
}

/** If the login may not ask, wrangler finds out. */
async function readSubdomain(account: Account): Promise<boolean> {
  try {
    return Boolean((await account.get('workers/subdomain', v.nullable(v.object({ subdomain: text }))))?.subdomain);
  } catch (error) {
    if (isNotFound(error)) return false;
    return ifDenied(error) ?? true;
  }
}

export async function readWorker(account: Account, name: string): Promise<WorkerState> {
  const optional = <T>(path: string, schema: v.GenericSchema<unknown, T>): Promise<T | undefined> =>
    account.get(`workers/${path}`, schema).catch(ifDenied);
  const [{ subdomain }, domains, routes, settings] = await Promise.all([
    account.get(`workers/workers/${name}`, workerSchema),
    optional(`domains?service=${name}`, domainsSchema).then(
      (found) => found ?? optional(`domains/records?page=0&per_page=100&service=${name}`, domainsSchema),
    ),
    optional(`services/${name}/environments/production/routes?show_zonename=true`, routesSchema),
    optional(`scripts/${name}/settings`, v.looseObject({})),
  ]);
  return {
    workersDev: subdomain.enabled === true,
    workersDevUrl: subdomain.url?.replace(/\/$/, ''),
    previewUrls: subdomain.previews_enabled === true,
    domains: domains
      ?.filter(({ service }) => (service ?? name) === name)
      .map(
        (each) =>
          ({ pattern: each.hostname, custom_domain: true, ...pick(each, 'enabled', 'previews_enabled') }) as Route,
      ),
    routes: routes?.map((each) => pick(each, 'pattern', each.zone_name ? 'zone_name' : 'zone_id') as Route),
    settings: settings as WorkerSettings | undefined,
  };
}

/** A token that may deploy need not have every permission to read. */
function ifDenied(error: unknown): undefined {
  if (!(error instanceof LookupError && error.isDenied)) throw error;
}
