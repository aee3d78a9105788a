/** Tokens that outlive one run of the plugin, in files that only their owner can read. */

import { createHash } from 'node:crypto';
import { chmodSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import * as v from 'valibot';
import { writePrivately } from '../../local/files.ts';
import { lockFolder } from '../../local/folder-lock.ts';
import { userCacheFolder } from '../../local/platform/system.mjs';
import { UsageError } from '../../local/usage.ts';
import { say } from '../output.ts';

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

  /** A damaged file counts as a missing one. */
  read(key: unknown): Token | undefined {
    try {
      return v.parse(tokenSchema, JSON.parse(readFileSync(this.#path(key), 'utf8')));
    } catch {
      return undefined;
    }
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
