import type { UserInfo } from '../../../machinery/api/identity.ts';
import { normalizeLines } from '../text.ts';

/** A field and what ends it; quoted ones may hold commas, line ends and doubled quotes. */
const FIELD = /(?:"([^"]*(?:""[^"]*)*)"|([^",\n]*))(,|\n|$)/y;

interface CsvRecord {
  line: number;
  fields: string[];
}

/** The records of a CSV text (RFC 4180), without empty lines. Throws Error with the line of a stray quotation mark. */
function csvRecords(file: string): CsvRecord[] {
  const text = normalizeLines(file);
  const records: CsvRecord[] = [];
  let line = 1;
  let record: CsvRecord = { line, fields: [] };
  for (let at = 0, more = true; more || at < text.length;) {
    FIELD.lastIndex = at;
    const match = FIELD.exec(text);
    if (match === null)
      throw new Error(`line ${line}: stray quotation mark; quotes must enclose a whole field, spaces included`);
    const [whole, quoted, plain = '', end] = match;
    at += whole.length;
    line += whole.split('\n').length - 1;
    record.fields.push(quoted?.replaceAll('""', '"') ?? plain);
    more = end === ',';
    if (more) continue;
    if (record.fields.length > 1 || quoted !== undefined || plain !== '') records.push(record);
    record = { line, fields: [] };
  }
  return records;
}

/**
 * Reads a token file: CSV records `token,user,uid` with an optional fourth field of groups, joined by commas. Of several
 * for one token the last counts. Throws Error with the reason for what is wrong.
 */
export function parseTokenFile(text: string): { token: string; user: UserInfo }[] {
  const users = new Map<string, UserInfo>();
  for (const [i, { line, fields }] of csvRecords(text).entries()) {
    const [token = '', name = '', uid = '', groups] = fields;
    if (fields.length < 3)
      throw new Error(
        `line ${line}: record ${i + 1} must have at least 3 columns (token, user name, user uid), found ${fields.length}${hint(token)}`,
      );
    if (token === '') continue;
    users.set(token, { name, ...(uid === '' ? {} : { uid }), groups: groups?.split(',') ?? [], extra: {} });
  }
  return [...users].map(([token, user]) => ({ token, user }));
}

function hint(first: string): string {
  if (first.trim() === '') return '; a line with only spaces is not empty';
  if (first.startsWith('#')) return '; the format has no comments';
  return /[;\t|]/.test(first) ? '; columns are separated by commas' : '';
}

/** Likely mistakes in a valid token file, each as `line 3: …`. They never quote the file. */
export function tokenFileWarnings(text: string): string[] {
  const lineOf = new Map<string, number>();
  return csvRecords(text).flatMap(({ line, fields }) => {
    const [token = ''] = fields;
    if (token === '') return [`line ${line}: the token is empty, so the line is skipped`];
    const found = mistakes(fields);
    if (lineOf.has(token)) found.push(`the token repeats that of line ${lineOf.get(token)}, which is ignored`);
    lineOf.set(token, line);
    return found.map((mistake) => `line ${line}: ${mistake}`);
  });
}

const STRAY_SPACE = /^\s|\s$|\p{Cf}/u;

function mistakes([token = '', name = '', uid = '', groups = '', ...rest]: string[]): string[] {
  const found: string[] = [];
  if (/[\s\p{Cf}]/u.test(token))
    found.push('the token contains a space or invisible character, which counts as part of it');
  if (name === '') found.push('the user name is empty');
  const parts = { 'the user name': [name], 'the uid': [uid], 'a group': groups.split(',') };
  for (const [part, values] of Object.entries(parts)) {
    if (values.some((value) => STRAY_SPACE.test(value)))
      found.push(`${part} has a stray space or invisible character, which counts as part of it`);
  }
  if (token.startsWith('#') || /^token$/i.test(token))
    found.push('the format has no comments or header, so this line defines a credential');
  if (rest.some((field) => field !== ''))
    found.push('columns after the fourth are ignored; put several groups in one pair of double quotes');
  return found;
}
