/** Reads the matches of a rule. A part that cannot be honored is left out, so the rule refuses more requests, never fewer. */
import { at, list, text } from '../../../machinery/api/fields.ts';
import type { JsonValue } from '../../../machinery/api/object.ts';
import { asciiLowerCase } from '../../../machinery/meta/ingress.ts';
import { firstByKey } from '../../../util/lists.ts';
import { userRegex } from '../../../util/user-regex.ts';
import { utf8Bytes } from '../../../util/utf8-bytes.ts';
import { spend, type WorkMeter } from '../../../util/work-meter.ts';
import { meterPatterns, requiredStartOf, wholePatternOf } from '../patterns.ts';
import type { Route } from '../plan.ts';
import { isHiddenFromRules } from '../pod-request.ts';
import { hasOneReading, mergeSlashes, unescaped } from '../target.ts';
import * as schemas from './schemas.ts';
import type { Condition, HttpMatch } from './types.ts';

const MATCH_STEPS = 500;

export type MatchSpec = Pick<Route, 'type' | 'path'> & Pick<HttpMatch, 'conditions' | 'specificity'>;

/** What is wrong with a rule, as clauses about it. */
export interface Remarks {
  /** The rule is refused. */
  faults: string[];
  /** It is served regardless. */
  notes: string[];
  /** Bounds the work on patterns for a whole table. */
  meter: WorkMeter;
}

function isValidPattern(pattern: string, what: string, { faults, meter }: Remarks): boolean {
  // It must be valid by itself too, or it could close the group that anchors it.
  const isValid = (): boolean => [userRegex, wholePatternOf].every((compile) => typeof compile(pattern) !== 'string');
  const check = (): string | undefined => (isValid() ? undefined : 'is not in RE2 syntax');
  const fault = meterPatterns(check, () => 'is too large, or one of too many', meter);
  if (fault !== undefined) faults.push(`has a regular expression for ${what} that ${fault}`);
  return fault === undefined;
}

function pathOf(given: JsonValue | undefined, remarks: Remarks): Pick<Route, 'type' | 'path'> {
  const { type, value = '' } = schemas.read(schemas.pathMatch, given ?? {}, 'matches.path', remarks.faults) ?? {};
  const path = utf8Bytes(value);
  if (type === 'RegularExpression') {
    if (isValidPattern(path, `the path ${schemas.quoted(value)}`, remarks)) return { type, path };
    return { type, path: `${requiredStartOf(path)}.*` };
  }
  if (type !== undefined && path.startsWith('/') && hasOneReading(path))
    return { type: type === 'Exact' ? type : 'Prefix', path: mergeSlashes(unescaped(path)) };
  if (type !== undefined) remarks.faults.push(`has the invalid path ${schemas.quoted(value)}`);
  return { type: 'RegularExpression', path: '.*' };
}

/** Of entries with the same name, the first counts. */
function conditionsOf(source: 'header' | 'query', given: JsonValue | undefined, remarks: Remarks): (Condition | [])[] {
  const nameOf = (one: JsonValue): string => (source === 'header' ? asciiLowerCase : String)(text(at(one, 'name')));
  const field = source === 'header' ? 'matches.headers' : 'matches.queryParams';
  return [...firstByKey(list(given), nameOf)].map(([name, one]) => {
    const entry = schemas.read(schemas.valueMatch, one, field, remarks.faults);
    const [isPattern, what] = [entry?.type === 'RegularExpression', `the ${source} ${schemas.quoted(name)}`];
    if (entry === undefined || (isPattern && !isValidPattern(entry.value, what, remarks))) return [];
    if (source === 'header' && isHiddenFromRules(name))
      remarks.notes.push(`has a match that no request meets, because the edge removes ${what}`);
    return { key: `${source} ${name}`, value: entry.value, isPattern };
  });
}

export function readMatch(given: JsonValue, remarks: Remarks): MatchSpec {
  spend(MATCH_STEPS);
  schemas.read(schemas.match, given, 'matches', remarks.faults);
  const methods = [at(given, 'method') ?? []].flat().map((one): Condition | [] => {
    const value = schemas.read(schemas.method, one, 'matches.method', remarks.faults);
    return value === undefined ? [] : { key: 'method', value, isPattern: false };
  });
  const headers = conditionsOf('header', at(given, 'headers'), remarks);
  const query = conditionsOf('query', at(given, 'queryParams'), remarks);
  return {
    ...pathOf(at(given, 'path'), remarks),
    conditions: [...methods, ...headers, ...query].flat(),
    specificity: [methods.length, headers.length, query.length],
  };
}
