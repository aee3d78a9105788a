/** Finds wrangler and reads wrangler.toml, in a checkout or an installed package. */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { projectFile } from './project.ts';
import { say, UsageError } from './usage.ts';

/** The fields of wrangler's configuration that the commands use. Others are passed through. */
export interface WranglerConfig {
  name: string;
  main: string;
  account_id?: string;
  build?: object;
  assets?: { directory: string; binding?: string; run_worker_first?: string[] | boolean };
  dev?: { ip?: string; port?: number };
  vars?: Record<string, unknown>;
  routes?: unknown[];
  services?: { binding: string }[];
  vpc_services?: { binding: string; service_id: string }[];
  r2_buckets?: { binding: string; bucket_name?: string; jurisdiction?: string | undefined }[];
  worker_loaders?: { binding: string }[];
  unsafe?: { bindings?: { name: string; type: string }[] };
}

export const isCheckout = existsSync(projectFile('src/local/build/build.mjs'));

export function wranglerScript(): string {
  return join(createRequire(import.meta.url).resolve('wrangler/package.json'), '../bin/wrangler.js');
}

type Section = Partial<WranglerConfig>;

interface WranglerApi {
  experimental_readRawConfig(args: { config?: string }): {
    rawConfig: WranglerConfig & { env?: Record<string, Section> };
  };
  unstable_readConfig(args: { config: string; env: string }, options: { hideWarnings: true }): Record<string, unknown>;
  unstable_getVarsForDev(
    configPath: undefined,
    files: string[],
    vars: object,
    environment: undefined,
    silent: true,
  ): Record<string, { value: string }>;
}

const wrangler = (): WranglerApi => createRequire(import.meta.url)('wrangler');

/** Adds wrangler's variables from the current folder's `.env` files to this process, with wrangler's own parser. */
export function loadDotEnv(): void {
  const [api, { env }] = [wrangler(), process];
  process.env = { ...env, CLOUDFLARE_LOAD_DEV_VARS_FROM_DOT_ENV: 'true', CLOUDFLARE_INCLUDE_PROCESS_ENV: 'true' };
  try {
    const found = api.unstable_getVarsForDev(undefined, ['.env', '.env.local'], {}, undefined, true);
    for (const [name, { value }] of Object.entries(found))
      if (/^(CLOUDFLARE|CF|WRANGLER)_/.test(name) && value !== process.env[name]) env[name] = value;
  } finally {
    process.env = env;
  }
}

/** wrangler.toml for use from another folder. The build step is dropped: its output exists by now. */
export const portableConfig = (): WranglerConfig =>
  portable(wrangler().experimental_readRawConfig({ config: projectFile('wrangler.toml') }).rawConfig);

function portable(config: WranglerConfig): WranglerConfig {
  const assets = config.assets && { ...config.assets, directory: projectFile(config.assets.directory) };
  return { ...config, main: projectFile(config.main), assets, build: undefined };
}

/** As {@link portableConfig}, with the `section` of an environment merged in, except for its name. */
export function environmentConfig(
  environment?: string,
  file = projectFile('wrangler.toml'),
): { config: WranglerConfig; section: Section } {
  const { env: sections, ...top } = wrangler().experimental_readRawConfig({ config: file }).rawConfig;
  if (environment && sections && !Object.hasOwn(sections, environment))
    throw new UsageError(`CLOUDFLARE_ENV is ${JSON.stringify(environment)}, but ${file} has no such environment.`);
  const section = environment ? sections?.[environment] : undefined;
  const merged = section
    ? { main: top.main, ...inheritedBy(environment!, top, file), ...section, name: top.name }
    : top;
  return { config: portable(merged), section: section ?? {} };
}

/** The account in the wrangler configuration of the current folder or one above it, which may be another project's. */
export function folderAccountId(environment: string | undefined): string | undefined {
  try {
    const { env, account_id } = wrangler().experimental_readRawConfig({}).rawConfig;
    return (environment && env?.[environment]?.account_id) || account_id || undefined;
  } catch (error) {
    say(
      `Warning: this folder's wrangler configuration cannot be read, so it names no account (${(error as Error).message}).`,
    );
    return undefined;
  }
}

/** wrangler knows which fields an environment inherits. Bindings are not among them. */
function inheritedBy(environment: string, top: WranglerConfig, config: string): Section {
  const [base, own] = ['', environment].map((env) =>
    wrangler().unstable_readConfig({ config, env }, { hideWarnings: true }),
  );
  return Object.fromEntries(Object.entries(top).filter(([key]) => isDeepStrictEqual(base![key], own![key])));
}
