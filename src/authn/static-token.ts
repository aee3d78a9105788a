import type { UserInfo } from '../api/identity.ts';
import { parseTokenFile } from '../config/authn/token-file.ts';
import type { Config } from '../config/index.ts';
import type { TokenIdentity } from './token.ts';
import type { TokenDeps } from './types.ts';

async function digest(text: string): Promise<Uint8Array> {
  return new Uint8Array(await crypto.subtle.digest('SHA-256', new TextEncoder().encode(text)));
}

function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  let difference = a.length ^ b.length;
  for (let i = 0; i < a.length; i++) difference |= a[i]! ^ (b[i] ?? 0);
  return difference === 0;
}

/** The entries of a configuration's token file, which is parsed once. */
const parsed = new WeakMap<Config, { token: string; user: UserInfo }[]>();

/** Tokens of the static token file, compared by digest so that the time taken tells nothing of their bytes. */
export async function staticToken(
  token: string,
  _audiences: readonly string[],
  { config }: TokenDeps,
): Promise<TokenIdentity | undefined> {
  if (config.staticTokens === '') return undefined;
  const entries = parsed.get(config) ?? parseTokenFile(config.staticTokens);
  parsed.set(config, entries);
  const presented = await digest(token);
  let found: UserInfo | undefined;
  for (const entry of entries) if (equalBytes(await digest(entry.token), presented)) found ??= entry.user;
  return found === undefined ? undefined : { user: found };
}
