/** Builds what `wrangler deploy` would upload. */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { withLock } from '../../../src/local/build/build-lock.mjs';
import { CHECKOUT, COMPILE_CACHE } from '../../runner/execute.ts';
import type { InvocationLimits, LogSettings } from './model.ts';

export interface BundleModule {
  name: string;
  type: 'ESModule' | 'Text' | 'Data';
  contents: string | Uint8Array;
}

export interface Bundle {
  /** Name of the entry module. */
  main: string;
  modules: BundleModule[];
  compatibilityDate: string;
  compatibilityFlags: string[];
  /** Class name by binding name. */
  durableObjects: Record<string, string>;
  vars: Record<string, string>;
  /** Has the binding CLUSTER_LOADER. */
  isolatesClusters?: boolean;
  /** A release up to 0.3.0, whose quiet watches send no byte. */
  lacksPadding?: boolean;
  limits: Partial<InvocationLimits>;
  logs: LogSettings;
  /** Name of the binding that describes the version. */
  versionMetadata: string | undefined;
  assets: { directory: string; binding?: string | undefined; run_worker_first: string[] | boolean } | undefined;
}

interface UploadMetadata {
  main_module: string;
  compatibility_date: string;
  compatibility_flags?: string[];
  bindings: Record<string, string>[];
  limits?: { cpu_ms?: number; subrequests?: number };
  observability?: {
    enabled?: boolean;
    redact_query_string?: boolean;
    logs?: { enabled?: boolean; invocation_logs?: boolean };
  };
  assets?: { config: { run_worker_first?: string[] | boolean } };
}

export const CACHE = join(CHECKOUT, 'node_modules/.cache/gunwale-edge');

const ASSETS = 'build/assets';
const INPUT_FILES = ['wrangler.toml', 'package.json', 'package-lock.json', 'tsconfig.json'];
const INPUT_FOLDERS = ['src', 'durable-objects', 'migrations'];
const MODULE_TYPES: Record<string, BundleModule['type']> = {
  'application/javascript+module': 'ESModule',
  'text/plain': 'Text',
  'application/octet-stream': 'Data',
};
/** Hiding the banner also skips the update check. */
const OFFLINE = { WRANGLER_SEND_METRICS: 'false', WRANGLER_SEND_ERROR_REPORTS: 'false', WRANGLER_HIDE_BANNER: 'true' };

/** The bundle of a project folder. The last build of each folder is cached by the contents of its inputs. */
export async function buildBundle(project = CHECKOUT, isolatesClusters = false): Promise<Bundle> {
  const folder = join(CACHE, 'bundles', digest([resolve(project), String(isolatesClusters)]));
  const upload = join(folder, `${digest(inputsOf(project))}.upload`);
  const isBuilt = (): boolean => existsSync(upload) && (!assetsOf(project) || existsSync(join(project, ASSETS)));
  const build = async (): Promise<void> => {
    if (isBuilt()) return;
    for (const name of readdirSync(folder)) if (name.endsWith('.upload')) rmSync(join(folder, name), { force: true });
    await dryRun(project, upload, isolatesClusters ? ['src/isolating-worker.ts'] : []);
  };
  // Suites that start together wait for one build.
  if (!isBuilt()) await withLock(folder, 'upload', () => undefined, build);
  const body = readFileSync(upload);
  const boundary = body.subarray(2, body.indexOf('\r\n')).toString();
  const headers = { 'content-type': `multipart/form-data; boundary=${boundary}` };
  const bundle = await bundleOfUpload(await new Response(body, { headers }).formData());
  const lacksPadding = !existsSync(join(project, 'src/protocol/edge.ts'));
  return { ...bundle, isolatesClusters, lacksPadding, assets: assetsOf(project) };
}

/** A dry run leaves the assets out of its upload. */
function assetsOf(project: string): Bundle['assets'] {
  const config = readFileSync(join(project, 'wrangler.toml'), 'utf8');
  const rules = /^run_worker_first = (.*)$/m.exec(config)?.[1];
  if (rules === undefined) return undefined;
  const binding = /^binding = "(ASSETS)"$/m.exec(config)?.[1];
  return { directory: join(project, ASSETS), binding, run_worker_first: JSON.parse(rules) };
}

function logSettingsOf({ observability = {} }: UploadMetadata): LogSettings {
  const { logs = {}, redact_query_string: redactsQuery = false } = observability;
  const enabled = logs.enabled ?? observability.enabled ?? false;
  return { enabled, invocations: enabled && logs.invocation_logs !== false, redactsQuery };
}

/** Reads the form that wrangler sends to Cloudflare's API. */
export async function bundleOfUpload(form: FormData): Promise<Bundle> {
  const metadata = JSON.parse(form.get('metadata') as string) as UploadMetadata;
  const modules: BundleModule[] = [];
  for (const [name, part] of form)
    if (typeof part !== 'string' && part.type in MODULE_TYPES)
      modules.push({ name, type: MODULE_TYPES[part.type]!, contents: await part.bytes() });
  const bindings = (type: string, field: string): Record<string, string> =>
    Object.fromEntries(metadata.bindings.filter((each) => each.type === type).map((each) => [each.name, each[field]]));
  const { limits: { cpu_ms: cpuMs, subrequests } = {}, assets } = metadata;
  return {
    main: metadata.main_module,
    modules,
    compatibilityDate: metadata.compatibility_date,
    compatibilityFlags: metadata.compatibility_flags ?? [],
    durableObjects: bindings('durable_object_namespace', 'class_name'),
    vars: bindings('plain_text', 'text'),
    isolatesClusters: 'CLUSTER_LOADER' in bindings('worker_loader', 'name'),
    limits: { ...(cpuMs && { cpuMs }), ...(subrequests && { subrequests }) },
    logs: logSettingsOf(metadata),
    versionMetadata: Object.keys(bindings('version_metadata', 'name'))[0],
    assets: assets && {
      directory: join(CHECKOUT, ASSETS),
      binding: Object.keys(bindings('assets', 'name'))[0],
      run_worker_first: assets.config.run_worker_first ?? false,
    },
  };
}

async function dryRun(project: string, upload: string, entry: string[]): Promise<void> {
  const work = mkdtempSync(`${upload}-`);
  const output = join(work, 'upload');
  const wrangler = join(CHECKOUT, 'node_modules/wrangler/bin/wrangler.js');
  const env = { ...process.env, ...OFFLINE, ...COMPILE_CACHE, WRANGLER_LOG_PATH: work, NODE_ENV: undefined };
  try {
    await promisify(execFile)(
      process.execPath,
      // The rig does not read source maps, which are three quarters of an upload.
      [wrangler, 'deploy', ...entry, '--dry-run', '--upload-source-maps=false', '--outfile', output],
      { cwd: project, env },
    );
    renameSync(output, upload);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

function inputsOf(project: string): (string | Uint8Array)[] {
  const sources = INPUT_FOLDERS.flatMap((name) =>
    readdirSync(join(project, name), { recursive: true, withFileTypes: true }),
  )
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
  const files = [...INPUT_FILES.map((name) => join(project, name)).filter(existsSync), ...sources.sort()];
  return files.flatMap((file) => [file, readFileSync(file)]);
}

function digest(parts: (string | Uint8Array)[]): string {
  const hash = createHash('sha256');
  for (const part of parts) hash.update(part).update('\0');
  return hash.digest('hex').slice(0, 16);
}
