/** Compares the Worker with the plan after an upload, because wrangler reports some failures only as warnings. */
import { setTimeout as sleep } from 'node:timers/promises';
import { UsageError } from '../../local/usage.ts';
import type { WranglerConfig } from '../../local/wrangler.ts';
import { type Account, LookupError } from '../shared/cloudflare-api.ts';
import { say } from '../shared/output.ts';
import type { Addresses } from './addresses.ts';
import { pick, routesIn, type WorkerSettings, type WorkerState } from './dashboard.ts';
import { readWorker, versionBindings } from './look-up.ts';
import type { Binding } from './wrangler.ts';

/** The API can fail once, or lag behind a change. */
const ATTEMPTS = 3;
const PAUSE_MS = 1_000;

type Config = WranglerConfig &
  WorkerSettings &
  Partial<Addresses['config']> & {
    durable_objects?: { bindings?: { name: string; class_name: string }[] };
    version_metadata?: { binding: string };
  };

interface Expected {
  config: Config;
  secrets: Record<string, string>;
  version: string;
  /** The bindings before the upload. */
  deployed: Binding[] | undefined;
}

/** Sets the log settings again if wrangler has not. Throws UsageError if a difference remains, or a lookup keeps failing. */
export async function verifyUpload(account: Account, expected: Expected): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const problems = await compare(account, expected).catch((error: unknown) => {
      if (!(error instanceof LookupError)) throw error;
      return [`its log settings, bindings and addresses cannot be confirmed (${error.message})`];
    });
    if (problems.length === 0) return;
    if (attempt === ATTEMPTS)
      throw new UsageError(
        `The code was uploaded, but the Worker ${expected.config.name} does not match the plan: ${problems.join('; ')}. Run the command again.`,
      );
    await sleep(PAUSE_MS);
  }
}

async function compare(account: Account, expected: Expected): Promise<string[]> {
  const { config, version } = expected;
  const [worker, bindings] = await Promise.all([
    readWorker(account, config.name),
    versionBindings(account, config.name, version),
  ]);
  return [
    ...(await settleLogSettings(account, config, worker.settings)),
    ...bindingProblems(expected, bindings),
    ...addressProblems(config, worker),
  ];
}

/** The fields of `wanted` that have another value in `actual`, with that value. */
function differences(wanted: unknown, actual: unknown, path: string[] = []): [path: string, actual: unknown][] {
  if (typeof wanted !== 'object' || wanted === null)
    return wanted === undefined || wanted === actual ? [] : [[path.join('.'), actual]];
  return Object.entries(wanted).flatMap(([key, value]) =>
    differences(value, (actual as Record<string, unknown> | null | undefined)?.[key], [...path, key]),
  );
}

async function settleLogSettings(account: Account, config: Config, found: WorkerState['settings']): Promise<string[]> {
  const wanted = pick(config, 'observability', 'logpush', 'tail_consumers');
  if (differences(wanted, found).length === 0) return [];
  await account.change('PATCH', `workers/scripts/${config.name}/script-settings`, wanted);
  const { settings } = await readWorker(account, config.name);
  const logsAreOn = settings?.observability?.logs?.enabled ?? settings?.observability?.enabled;
  // Cloudflare has accepted the change, and need not report every field. But invocation logs are on by default.
  return differences(wanted, settings)
    .filter(([path, actual]) => actual != null || (logsAreOn && path.endsWith('.invocation_logs')))
    .map(([path, actual]) => `the log setting ${path} is ${JSON.stringify(actual) ?? 'not set'}`);
}

function plannedBindings({ config, secrets, deployed = [] }: Expected): Map<string, Partial<Binding>> {
  const named = <T extends { binding: string }>(list: T[] = [], ...fields: (keyof T)[]): { name: string }[] =>
    list.map((each) => ({ name: each.binding, ...pick(each, ...fields) }));
  const all = [
    ...deployed.filter(({ type }) => type === 'secret_text').map(({ name, type }) => ({ name, type })),
    ...Object.entries(config.vars ?? {}).map(([name, text]) => ({ name, ...(typeof text === 'string' && { text }) })),
    ...Object.keys(secrets).map((name) => ({ name, type: 'secret_text' })),
    ...(config.durable_objects?.bindings ?? []).map(({ name, class_name }) => ({ name, class_name })),
    ...(config.unsafe?.bindings ?? []).map(({ name }) => ({ name })),
    ...named(config.r2_buckets, 'bucket_name'),
    ...named(config.vpc_services, 'service_id'),
    ...named(config.services),
    ...(config.assets?.binding ? [{ name: config.assets.binding }] : []),
    ...named(config.worker_loaders),
    ...named(config.version_metadata && [config.version_metadata]),
  ];
  return new Map(all.map((binding) => [binding.name, binding]));
}

function bindingProblems(expected: Expected, bindings: Binding[]): string[] {
  const planned = plannedBindings(expected);
  const wrong = [...planned].flatMap(([name, wanted]) => {
    const found = bindings.find((binding) => binding.name === name);
    if (found === undefined) return `the binding ${name} is missing`;
    return differences(wanted, { text: '', ...found }).length > 0 ? `the binding ${name} has another value` : [];
  });
  const removable = ['r2_bucket', 'vpc_service', 'service', 'worker_loader'];
  const left = bindings.filter(({ name, type }) => removable.includes(type) && !planned.has(name));
  return [...wrong, ...left.map(({ name }) => `the binding ${name} was not removed`)];
}

function addressProblems(config: Config, worker: WorkerState): string[] {
  const switches = differences(
    { 'workers.dev is': config.workers_dev, 'preview URLs are': config.preview_urls },
    { 'workers.dev is': worker.workersDev, 'preview URLs are': worker.previewUrls },
  );
  const problems = switches.map(([subject, isOn]) => `${subject} ${isOn ? 'on' : 'off'}`);
  for (const { pattern, custom_domain } of routesIn(config)) {
    const found = custom_domain ? worker.domains : worker.routes;
    if (found === undefined) say(`Warning: your login may not read whether ${pattern} leads to the Worker.`);
    else if (!found.some((route) => route.pattern === pattern)) problems.push(`${pattern} does not lead to it`);
  }
  return problems;
}
