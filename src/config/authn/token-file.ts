import type { UserInfo } from '../../api/identity.ts';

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
