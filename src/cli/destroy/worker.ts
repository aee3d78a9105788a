/** What Cloudflare knows of the Worker, and its deletion. */
import * as v from 'valibot';
import { UsageError } from '../../local/usage.ts';
import { PERMISSIONS, permissionAdvice } from '../deploy/advice.ts';
import { deployedBindings, isNotFound } from '../deploy/look-up.ts';
import type { Binding } from '../deploy/wrangler.ts';
import { type Account, LookupError } from '../shared/cloudflare-api.ts';
import { say } from '../shared/output.ts';

/** Not every `GUNWALE_` name: a Worker that only calls a deployment may have its URL or a key. */
const OWN_VARIABLES = ['GUNWALE_DEPLOYMENT', 'GUNWALE_PLACEMENT', 'GUNWALE_CONFIG'];

const optionalText = v.fallback(v.optional(v.string()), undefined);
const metadataSchema = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({
    keyId: optionalText,
    domain: optionalText,
    server: optionalText,
    wildcardZone: optionalText,
    ingressDomain: optionalText,
  }),
);
const subdomainSchema = v.object({ subdomain: v.object({ enabled: v.nullish(v.boolean()), url: optionalText }) });
const domainsSchema = v.array(v.object({ hostname: v.string(), service: optionalText }));
const routesSchema = v.array(v.object({ pattern: v.string() }));
const callers = v.nullish(v.array(v.object({ service: optionalText, script: optionalText })), []);
const referencesSchema = v.object({
  services: v.nullish(v.object({ incoming: callers, pages_function: v.nullish(v.boolean()) }), {}),
  durable_objects: callers,
  dispatch_outbounds: callers,
});
const tailsSchema = v.array(v.object({ producer: v.object({ service: optionalText, script: optionalText }) }));

export interface WorkerBinding extends Binding {
  class_name?: string;
  script_name?: string;
  bucket_name?: string;
  service_id?: string;
  service?: string;
}

/** The last four fields are undefined if the login may not read them. */
export interface Worker {
  name: string;
  accountId: string;
  bindings: WorkerBinding[];
  /** GUNWALE_DEPLOYMENT; empty if it is missing or damaged. */
  metadata: v.InferOutput<typeof metadataSchema>;
  /** Without `url` in an account that has no subdomain. */
  workersDev?: { url?: string; enabled: boolean } | undefined;
  domains?: string[] | undefined;
  routes?: string[] | undefined;
  /** The Workers that are bound to this one. */
  dependants?: string[] | undefined;
}

export const bindingOf = ({ bindings }: Pick<Worker, 'bindings'>, name: string): WorkerBinding | undefined =>
  bindings.find((binding) => binding.name === name);

export const ownClasses = ({ name, bindings }: Pick<Worker, 'name' | 'bindings'>): string[] =>
  bindings.flatMap(({ class_name, script_name }) => (class_name && (script_name ?? name) === name ? class_name : []));

export function isGunwale(worker: Pick<Worker, 'name' | 'bindings'>): boolean {
  const classes = ownClasses(worker);
  return (
    OWN_VARIABLES.some((name) => bindingOf(worker, name)) ||
    (classes.includes('Replica') && classes.includes('ControlLoops'))
  );
}

/** Undefined if there is no such Worker. Throws UsageError if it is not Gunwale, or a lookup fails. */
export async function findWorker(account: Account, name: string, force: boolean): Promise<Worker | undefined> {
  const bindings = await deployedBindings(account, name);
  if (bindings === undefined) return undefined;
  if (!isGunwale({ name, bindings }))
    throw new UsageError(`The Worker ${name} is not Gunwale: check --name and --account-id. Nothing was changed.`);
  const metadata = v.safeParse(metadataSchema, bindingOf({ bindings }, 'GUNWALE_DEPLOYMENT')?.text);
  const worker = { name, accountId: account.id, bindings, metadata: metadata.success ? metadata.output : {} };
  return { ...worker, ...(await lookUp(account, worker, force)) };
}

/** Every failure stops the command, except that the login may lack the permission for an optional lookup. */
function checked<T>(subject: string, isOptional: boolean, lookup: Promise<T>): Promise<T | undefined> {
  return lookup.catch((error: unknown) => {
    if (!(error instanceof LookupError)) throw error;
    const problem = `Worker's ${subject} could not be looked up (${error.message})`;
    const advice = error.isDenied ? 'use a login that may, or check the dashboard and pass --force' : 'try again';
    if (!error.isDenied || !isOptional) throw new UsageError(`The ${problem}: ${advice}. Nothing was changed.`);
    say(`Warning: the ${problem}.`);
    return undefined;
  });
}

async function lookUp(account: Account, { name, metadata }: Worker, force: boolean): Promise<Partial<Worker>> {
  const [workersDev, domains, routes, dependants] = await Promise.all([
    checked('workers.dev address', force, workersDevOf(account, name)),
    // A backup through a domain that has moved would be of another deployment.
    checked('custom domains', force || !metadata.domain, account.get(`workers/domains?service=${name}`, domainsSchema)),
    // They are only listed.
    checked('routes', true, account.get(`workers/services/${name}/environments/production/routes`, routesSchema)),
    checked('dependants', force, dependantsOf(account, name)),
  ]);
  return {
    workersDev,
    domains: domains?.filter(({ service = name }) => service === name).map(({ hostname }) => hostname),
    routes: routes?.map(({ pattern }) => pattern),
    dependants,
  };
}

async function workersDevOf(account: Account, name: string): Promise<Worker['workersDev']> {
  const { enabled, url } = (await account.get(`workers/workers/${name}`, subdomainSchema)).subdomain;
  if (url) return { url: url.replace(/\/$/, ''), enabled: enabled === true };
  try {
    const { subdomain } = await account.get('workers/subdomain', v.object({ subdomain: v.string() }));
    return { url: `https://${name}.${subdomain}.workers.dev`, enabled: enabled === true };
  } catch (error) {
    if (isNotFound(error)) return { enabled: false };
    throw error;
  }
}

async function dependantsOf(account: Account, name: string): Promise<string[]> {
  const [{ services, durable_objects, dispatch_outbounds }, tails] = await Promise.all([
    account.get(`workers/scripts/${name}/references`, referencesSchema),
    account.get(`workers/tails/by-consumer/${name}`, tailsSchema),
  ]);
  const all = [...services.incoming, ...durable_objects, ...dispatch_outbounds, ...tails.map((tail) => tail.producer)];
  const names = all.map(({ service, script }) => service ?? script ?? 'a Worker').filter((other) => other !== name);
  return [...new Set(names), ...(services.pages_function ? ['a Pages project'] : [])];
}

/** Without `force`, Cloudflare also protects the Workers that were bound to this one since the lookup. */
export async function deleteWorker(account: Account, worker: Worker, force: boolean): Promise<void> {
  const { name } = worker;
  // The confirmation and the backup can take long.
  const bindings = await deployedBindings(account, name);
  if (bindings === undefined) return;
  const [before, now] = [worker, { bindings }].map((each) => bindingOf(each, 'GUNWALE_DEPLOYMENT')?.text);
  if (before !== now || !isGunwale({ name, bindings }))
    throw new UsageError(`The Worker ${name} has changed since it was checked, so it was not deleted.`);
  // The response can be lost after the deletion.
  const failure = await account.change('DELETE', `workers/services/${name}?force=${force}`).then(
    () => undefined,
    (error: Error) => error,
  );
  // A token that is limited to this Worker may not look it up any more.
  const exists = await deployedBindings(account, name).then(
    (bindings) => bindings !== undefined,
    () => failure !== undefined,
  );
  if (!exists) return;
  if (failure instanceof LookupError && failure.isDenied)
    throw new UsageError(`${permissionAdvice(PERMISSIONS.deletion)} The Worker ${name} was not deleted.`);
  const cause = failure?.message ?? 'Cloudflare accepted the deletion, but still lists the Worker.';
  throw new UsageError(`${cause}\nThe Worker ${name} may still exist. It is safe to run destroy again.`);
}
