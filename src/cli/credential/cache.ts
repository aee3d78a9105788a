/** Tokens that outlive one run of the plugin, in files that only their owner can read. */

import { createHash } from 'node:crypto';
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import * as v from 'valibot';
import { lockFolder } from '../../local/data/folder-lock.ts';
import { writePrivately } from '../../local/files/files.ts';
import { userCacheFolder } from '../../local/platform/system.mjs';
import { UsageError } from '../../local/usage.ts';
import { say } from '../shared/output.ts';

const POLL_MS = 100;
const QUIET_POLLS = 30;
const MAX_MARGIN_MS = 5 * 60_000;

const tokenSchema = v.object({
  token: v.string(),
  /** On this machine's clock, which may differ from the issuer's. */
  renewAt: v.number(),
  refreshToken: v.optional(v.string()),
});

export type Token = v.InferOutput<typeof tokenSchema>;

const HINTS = 'hints';
const hintsSchema = v.object({ needsConsent: v.optional(v.boolean()), unfinishedDeviceCodes: v.optional(v.number()) });

/** What earlier sign-ins have shown about the provider. */
export type Hints = v.InferOutput<typeof hintsSchema>;

/** A damaged file counts as a missing one. */
function readFile<T>(path: string, schema: v.GenericSchema<unknown, T>): T | undefined {
  try {
    return v.parse(schema, JSON.parse(readFileSync(path, 'utf8')));
  } catch {
    return undefined;
  }
}

/** For a token that was just issued. */
export const renewalTime = (lifetimeMs: number): number =>
  Date.now() + lifetimeMs - Math.min(lifetimeMs / 5, MAX_MARGIN_MS);

export const isFresh = (token: Token | undefined): token is Token => token !== undefined && Date.now() < token.renewAt;

const digest = (key: unknown): string => createHash('sha256').update(JSON.stringify(key)).digest('hex').slice(0, 24);

function cacheRoot(): string {
  const { GUNWALE_CACHE_DIR, RUNNER_TEMP } = process.env;
  // A runner empties its temporary folder after each job.
  return GUNWALE_CACHE_DIR || join(RUNNER_TEMP || userCacheFolder(), 'gunwale');
}

/** Of every account. The folder may hold other things too. */
export function removeAllTokens(): void {
  const root = cacheRoot();
  const named = (folder: string, pattern: RegExp): string[] =>
    readdirSync(folder).flatMap((name) => (pattern.test(name) ? join(folder, name) : []));
  for (const account of existsSync(root) ? named(root, /^[0-9a-f]{24}$/) : [])
    for (const file of named(account, /^[0-9a-f]{24}\.json/)) rmSync(file, { force: true });
}

/** The tokens of one account. */
export class TokenCache {
  readonly folder: string;

  constructor(account: unknown) {
    this.folder = join(cacheRoot(), digest(account));
    try {
      mkdirSync(this.folder, { recursive: true, mode: 0o700 });
      // Fails if another user created the folder.
      chmodSync(this.folder, 0o700);
    } catch (error) {
      throw new UsageError(`Tokens cannot be cached (${(error as Error).message}): set GUNWALE_CACHE_DIR.`);
    }
  }

  read(key: unknown): Token | undefined {
    return readFile(this.#path(key), tokenSchema);
  }

  readHints(): Hints {
    return readFile(join(this.folder, HINTS), hintsSchema) ?? {};
  }

  writeHints(hints: Hints): void {
    writePrivately(join(this.folder, HINTS), JSON.stringify(hints));
  }

  write(key: unknown, token: Token): Token {
    writePrivately(this.#path(key), JSON.stringify(token));
    return token;
  }

  /** Concurrent commands must open one browser, and use a refresh token once. */
  async locked<T>(work: () => Promise<T>): Promise<T> {
    for (let polls = 0; ; polls++) {
      const lock = await lockFolder(this.folder).catch((error: unknown) => {
        if (!(error instanceof UsageError)) throw error;
        if (polls === QUIET_POLLS) say(`Waiting for another sign-in: ${error.message}`);
      });
      if (lock) return work().finally(() => lock.close());
      await sleep(POLL_MS);
    }
  }

  #path(key: unknown): string {
    return join(this.folder, `${digest(key)}.json`);
  }
}
