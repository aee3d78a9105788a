import type { UserInfo } from '../api/identity.ts';
import { parseTokenFile } from '../config/authn/token-file.ts';
import type { Config } from '../config/index.ts';
import { hex } from '../util/cache.ts';
import type { TokenIdentity } from './token.ts';
import type { TokenDeps } from './types.ts';

async function digest(text: string): Promise<string> {
  return hex(await crypto.subtle.digest('SHA-256', new TextEncoder().encode(text)));
}

/** Compares digests, so that the time taken reveals nothing about the secret. */
export async function isSameSecret(a: string, b: string): Promise<boolean> {
  return (await digest(a)) === (await digest(b));
}

/** The users of a configuration's token file, by the digest of their token. */
const parsed = new WeakMap<Config, Map<string, UserInfo>>();

async function indexTokens(config: Config): Promise<Map<string, UserInfo>> {
  const users = new Map<string, UserInfo>();
  for (const { token, user } of parseTokenFile(config.staticTokens)) users.set(await digest(token), user);
  parsed.set(config, users);
  return users;
}

/** Tokens of the static token file, compared by digest so that the time taken tells nothing of their bytes. */
export async function staticToken(
  token: string,
  _audiences: readonly string[],
  { config }: TokenDeps,
): Promise<TokenIdentity | undefined> {
  if (config.staticTokens === '') return undefined;
  const users = parsed.get(config) ?? (await indexTokens(config));
  const found = users.get(await digest(token));
  return found === undefined ? undefined : { user: found };
}
