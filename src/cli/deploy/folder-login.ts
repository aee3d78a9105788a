/**
 * The login that wrangler would use in the current folder. wrangler finds it from its configuration's
 * folder, which is a temporary one when Gunwale runs it. It has no API for this, so these are the rules of its source.
 */
import { existsSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import * as v from 'valibot';
import { xdgConfigFolder } from '../../local/platform/files.ts';

export const DEFAULT_PROFILE = 'default';

const bindingsSchema = v.pipe(v.string(), v.parseJson(), v.record(v.string(), v.string()));

/** As wrangler does, it takes a damaged file for a missing one. */
function profilesByFolder(): Record<string, string> {
  const file = join(settingsFolder(), 'profiles', 'directory-bindings.json');
  const parsed = v.safeParse(bindingsSchema, existsSync(file) && readFileSync(file, 'utf8'));
  return parsed.success ? parsed.output : {};
}

function settingsFolder(): string {
  const legacy = join(homedir(), '.wrangler');
  return existsSync(legacy) ? legacy : join(xdgConfigFolder(), '.wrangler');
}

/** The current folder and those above it, nearest first. */
function ancestors(folder: string = process.cwd()): string[] {
  return dirname(folder) === folder ? [folder] : [folder, ...ancestors(dirname(folder))];
}

/** `wrangler auth activate` binds a profile to a folder and all below it. */
export function activeProfile(): string {
  if (process.env.CLOUDFLARE_AUTH_PROFILE) return process.env.CLOUDFLARE_AUTH_PROFILE;
  const bindings = profilesByFolder();
  return (
    ancestors()
      .map((folder) => bindings[folder])
      .find(Boolean) ?? DEFAULT_PROFILE
  );
}

/** Undefined for the default login, and if a token or key in the environment takes the place of any login. */
export function namedProfile(): string | undefined {
  const { CLOUDFLARE_API_TOKEN, CF_API_TOKEN, CLOUDFLARE_API_KEY, CF_API_KEY } = process.env;
  const profile = activeProfile();
  const isReplaced = CLOUDFLARE_API_TOKEN || CF_API_TOKEN || CLOUDFLARE_API_KEY || CF_API_KEY;
  return isReplaced || profile === DEFAULT_PROFILE ? undefined : profile;
}
