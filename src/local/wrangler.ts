/** Finds wrangler and reads wrangler.toml, in a checkout or an installed package. */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { projectFile } from './project.ts';

/** The fields of wrangler's configuration that the commands use. Others are passed through. */
export interface WranglerConfig {
  name: string;
  main: string;
  account_id?: string;
  build?: object;
  assets?: { directory: string };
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

/** wrangler.toml for use from another folder. The build step is dropped: its output exists by now. */
export function portableConfig(): WranglerConfig {
  const wrangler = createRequire(import.meta.url)('wrangler') as {
    experimental_readRawConfig(args: { config: string }): { rawConfig: WranglerConfig };
  };
  const { rawConfig } = wrangler.experimental_readRawConfig({ config: projectFile('wrangler.toml') });
  const assets = rawConfig.assets && { ...rawConfig.assets, directory: projectFile(rawConfig.assets.directory) };
  return { ...rawConfig, main: projectFile(rawConfig.main), assets, build: undefined };
}
