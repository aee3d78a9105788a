import type { UserInfo } from '../api/identity.ts';
import type { Config } from '../config.ts';
import type { TokenDeps } from './index.ts';
import type { TokenIdentity } from './token.ts';

/** A field and what ends it; quoted ones may hold commas, line ends and doubled quotes. */
const FIELD = /(?:"((?:[^"]|"")*)"|([^",\n]*?))(,|\r?\n|$)/y;

/** The records of a CSV text (RFC 4180), without empty lines. Throws Error with the line of a stray quotation mark. */
function csvRecords(text: string): string[][] {
  const records: string[][] = [];
  let record: string[] = [];
  for (let at = 0, more = true; more || at < text.length; ) {
    FIELD.lastIndex = at;
    const match = FIELD.exec(text);
    if (match === null) throw new Error(`line ${text.slice(0, at).split('\n').length}: stray quotation mark`);
    const [whole, quoted, plain = '', end] = match;
    at += whole.length;
    record.push(quoted?.replaceAll('""', '"') ?? plain);
    more = end === ',';
    if (more) continue;
    if (record.length > 1 || quoted !== undefined || plain !== '') records.push(record);
    record = [];
  }
  return records;
}

/**
 * Reads a token file: CSV records `token,user,uid` with an optional fourth field of groups, joined by commas. Of several
 * for one token the last counts. Throws Error with the reason for what is wrong.
 */
export function parseTokenFile(text: string): { token: string; user: UserInfo }[] {
  const users = new Map<string, UserInfo>();
  for (const [i, record] of csvRecords(text).entries()) {
    const [token = '', name = '', uid = '', groups] = record;
    if (record.length < 3)
      throw new Error(
        `record ${i + 1} must have at least 3 columns (token, user name, user uid), found ${record.length}`,
      );
    if (token === '') continue;
    users.set(token, { name, ...(uid === '' ? {} : { uid }), groups: groups?.split(',') ?? [], extra: {} });
  }
  return [...users].map(([token, user]) => ({ token, user }));
}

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
