/** Runs wrangler for logins and uploads. Its configuration alone names the Worker and the account. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { stripVTControlCharacters } from 'node:util';
import { writePrivately } from '../../local/files/files.ts';
import { removeFolder } from '../../local/platform/files.ts';
import { signalChild } from '../../local/platform/system.mjs';
import { buildFolder } from '../../local/project.ts';
import { UsageError } from '../../local/usage.ts';
import { type WranglerConfig, wranglerScript } from '../../local/wrangler.ts';
import { advice } from './advice.ts';
import { activeProfile } from './folder-login.ts';

/** A binding of a deployed Worker. Secrets have no `text`. */
export interface Binding {
  name: string;
  type: string;
  text?: string;
}

/** A line of wrangler's structured output file. */
interface OutputEntry {
  type: string;
  code?: number;
  message?: string;
  version_id?: string | null;
  targets?: string[];
}

interface Outcome {
  stdout: string;
  last: OutputEntry | undefined;
}

export interface Upload {
  version: string;
  /** The addresses that wrangler reports. */
  targets: string[];
}

/** Uploads code, variables and secrets as one version. */
export async function upload(config: WranglerConfig, secrets: Record<string, string>, args: string[]): Promise<Upload> {
  const { last } = await run(config, ['deploy', ...args], secrets);
  if (!last?.version_id) throw new UsageError('The upload was cancelled. Nothing was changed.');
  return { version: last.version_id, targets: last.targets ?? [] };
}

export async function bundleOnly(config: WranglerConfig, args: string[]): Promise<void> {
  await run(config, ['deploy', '--dry-run', ...args]);
}

/** An installed package does not put wrangler on PATH, and `npx wrangler` does not run on Node.js 20. */
export async function login(args: string[]): Promise<number> {
  const [status] = await once(
    spawn(process.execPath, [wranglerScript(), 'login', ...args], { stdio: 'inherit' }),
    'exit',
  );
  return status ?? 1;
}

export async function query<T>(config: WranglerConfig, args: string[]): Promise<T> {
  const { stdout } = await run(config, [...args, '--json']);
  // Notices may precede the document.
  return JSON.parse(stdout.slice(stdout.search(/^[[{]/m))) as T;
}

/** wrangler writes beside its configuration and the package may be read-only, so each run gets a private folder. */
async function run(config: WranglerConfig, args: string[], secrets: Record<string, string> = {}): Promise<Outcome> {
  // The bundler looks for Yarn's Plug'n'Play manifest above that folder.
  const folder = mkdtempSync(join(process.versions.pnp ? buildFolder : tmpdir(), 'gunwale-deploy-'));
  const remove = (): void => removeFolder(folder);
  const file = (flag: string, content: object): string => {
    writePrivately(join(folder, `${flag}.json`), JSON.stringify(content));
    return `--${flag}=${join(folder, `${flag}.json`)}`;
  };
  process.once('exit', remove);
  try {
    const secretsFlag = Object.keys(secrets).length > 0 ? [file('secrets-file', secrets)] : [];
    return await runIn(folder, [...args, file('config', config), ...secretsFlag]);
  } finally {
    process.off('exit', remove);
    remove();
  }
}

async function runIn(folder: string, args: string[]): Promise<Outcome> {
  const output = join(folder, 'output.ndjson');
  // It replaces the .env files, which `chooseWorker` has read and which would set the variables below again.
  const noVariables = join(folder, 'empty.env');
  for (const path of [output, noVariables]) writeFileSync(path, '');
  const captured = args.includes('--json');
  const child = spawn(process.execPath, [wranglerScript(), ...args, `--env-file=${noVariables}`], {
    // A deploy keeps the terminal: wrangler asks before it takes over a DNS record.
    stdio: captured ? ['ignore', 'pipe', 'pipe'] : ['inherit', 2, 2],
    env: {
      ...process.env,
      GUNWALE_ROOT_KEY: undefined,
      GUNWALE_NEW_ROOT_KEY: undefined,
      // Either would redirect the upload to a Worker whose key was not checked.
      CLOUDFLARE_ENV: undefined,
      WRANGLER_CI_OVERRIDE_NAME: undefined,
      CLOUDFLARE_AUTH_PROFILE: activeProfile(),
      WRANGLER_OUTPUT_FILE_PATH: output,
      WRANGLER_CACHE_DIR: folder,
      ...(captured && { WRANGLER_LOG: 'log' }),
    },
  });
  const stop = (): void => signalChild(child, 'SIGTERM');
  process.prependOnceListener('exit', stop);
  const [stdout, stderr] = [child.stdout, child.stderr].map((stream) => (stream === null ? '' : text(stream)));
  const [status] = await once(child, 'close');
  process.off('exit', stop);
  const entries = readFileSync(output, 'utf8')
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line) as OutputEntry);
  const last = entries.findLast(({ type }) => type === 'deploy' || type === 'command-failed');
  if (status === 0) return { stdout: await stdout!, last };
  const message = stripVTControlCharacters(await stderr!).trim() || (last?.message ?? `exit status ${status}`);
  throw new UsageError(advice(last?.code, message) ?? `wrangler failed: ${message}`);
}
