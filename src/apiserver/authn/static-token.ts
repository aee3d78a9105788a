import type { UserInfo } from '../../machinery/api/identity.ts';
import { hex } from '../../util/cache.ts';
import { parseTokenFile } from '../config/authn/token-file.ts';
import type { Config } from '../config/index.ts';
import { perConfig } from './per-config.ts';
import type { TokenIdentity } from './token.ts';
import { TokenTable } from './token-table.ts';
import type { TokenDeps } from './types.ts';

export async function digest(text: string): Promise<string> {
  return hex(await crypto.subtle.digest('SHA-256', new TextEncoder().encode(text)));
}

/** Compares digests, so that the time taken reveals nothing about the secret. */
export async function isSameSecret(a: string, b: string): Promise<boolean> {
  return (await digest(a)) === (await digest(b));
}

const usersOf = perConfig(
  ({ staticTokens }: Config) =>
    new TokenTable<UserInfo>(parseTokenFile(staticTokens).map(({ token, user }) => [token, user])),
);

/** Tokens of the static token file. */
export async function staticToken(
  token: string,
  _audiences: readonly string[],
  { config }: TokenDeps,
): Promise<TokenIdentity | undefined> {
  if (config.staticTokens === '') return undefined;
  const found = usersOf(config).get(token);
  return found === undefined ? undefined : { user: found };
}
