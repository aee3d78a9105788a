import type { RE2JS } from 're2js';
import { hasMatch, matchesOf, userRegex } from '../../../util/user-regex.ts';
import type { Definition } from '../functions.ts';
import { Fault, TextList } from '../values.ts';

function compiled(pattern: string, prefix: string): RE2JS {
  const regex = userRegex(pattern);
  if (typeof regex === 'string') throw new Fault(`${prefix}${regex}`);
  return regex;
}

const matches = (text: string, pattern: string): boolean => hasMatch(compiled(pattern, ''), text);

function find(text: string, pattern: string): string {
  const [match] = matchesOf(compiled(pattern, 'Illegal regex: '), text);
  return match?.group() ?? '';
}

/** At most `limit` matches; all of them where it is negative. */
function findAll(text: string, pattern: string, limit = -1n): TextList {
  const out = new TextList([]);
  const most = Number(limit);
  let end = -1;
  for (const match of matchesOf(compiled(pattern, 'Illegal regex: '), text)) {
    if (out.size === most) break;
    const isEmptyAfterMatch = match.start() === match.end() && match.start() === end;
    if (!isEmptyAfterMatch) out.push(match.group() ?? '');
    end = match.end();
  }
  return out;
}

export const regexes: readonly Definition[] = [
  ['matches', 'matches(string, string): bool', matches],
  ['matches_string', 'string.matches(string): bool', matches],
  ['string_find_string', 'string.find(string): string', find],
  ['string_find_all_string', 'string.findAll(string): list(string)', findAll],
  ['string_find_all_string_int', 'string.findAll(string, int): list(string)', findAll],
];
