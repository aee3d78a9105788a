/** The types of flag values, read as kube-apiserver's flag library reads them. */

import { isIP } from 'node:net';
import { resolve } from 'node:path';
import { goDuration } from '../../apiserver/audit/latency.ts';
import { parseDuration } from '../../apiserver/request/numbers.ts';
import { daysAsHours } from '../../util/days.ts';
import { parseBool } from '../../util/go-strings.ts';
import { withSuggestion } from '../suggest.ts';

export interface ValueType<T> {
  /** Stands for the value in `--help`. */
  placeholder: string;
  /** `previous`: from an earlier occurrence of the flag. Throws an Error with the reason; the parser adds flag and value. */
  read(text: string, previous?: T): T;
  /** What the flag means without a value. */
  bare?: string;
  /** Whether repeating the flag adds to its value. */
  repeatable?: true;
  /** An invalid value may hold a credential, so no error repeats it. */
  isSensitive?: true;
  /** The form in `/flagz`, if it is not the text as given. */
  show?(text: string): string;
}

export function reject(reason: string): never {
  throw new Error(reason);
}

export const bool: ValueType<boolean> = {
  placeholder: 'true|false',
  bare: 'true',
  show: (text) => String(parseBool(text) ?? false),
  read: (text) => parseBool(text) ?? reject(withSuggestion('must be true or false', text, ['true', 'false'])),
};

export const string = (placeholder = 'TEXT'): ValueType<string> => ({ placeholder, read: (text) => text });

/** An empty value unsets the flag. */
export const orEmpty = <T>(type: ValueType<T>): ValueType<T | undefined> => ({
  ...type,
  read: (text, previous) => (text === '' ? undefined : type.read(text, previous)),
});

/** An absolute path. */
export const path = (placeholder = 'FILE'): ValueType<string> => ({ placeholder, read: (text) => resolve(text) });

export const file = orEmpty(path());
export const directory = orEmpty(path('DIR'));

export const ipAddress = orEmpty({
  placeholder: 'IP',
  read: (text: string) => (isIP(text.trim()) === 0 ? reject(`${text} is no IP address`) : text.trim()),
});

export const oneOf = <const T extends string | number>(...choices: readonly T[]): ValueType<T> => ({
  placeholder: choices.join('|'),
  read: (text) =>
    choices.find((choice) => choice === (typeof choice === 'number' && text !== '' ? Number(text) : text)) ??
    reject(withSuggestion(`${text || '""'} is none of ${choices.join(', ')}`, text, choices.map(String))),
});

const GO_INTEGER = /^([+-]?)(0x(?:_?[\da-f])+|0b(?:_?[01])+|0o?(?:_?[0-7])+|\d(?:_?\d)*)$/i;
const MAX_INT64 = 2 ** 63;

function inRange(value: number, kind: string, min: number, max: number): number {
  if (value >= min && value <= max) return value;
  if (max < MAX_INT64) return reject(`must be ${kind} from ${min} to ${max}`);
  return reject(min > -MAX_INT64 ? `must be ${kind} of at least ${min}` : `must be ${kind}`);
}

/** A Go literal: `1000`, `1_000`, `0x3e8`, `01750`. */
export const integer = (min = -MAX_INT64, max = MAX_INT64): ValueType<number> => ({
  placeholder: 'N',
  read(text) {
    const [, sign, digits] = GO_INTEGER.exec(text) ?? [];
    const magnitude = Number(digits?.replaceAll('_', '').replace(/^0(?=[0-7]+$)/, '0o'));
    return inRange(sign === '-' ? 0 - magnitude : magnitude, 'a whole number', min, max);
  },
});

export const float = (min = -MAX_INT64, max = MAX_INT64): ValueType<number> => ({
  placeholder: 'NUMBER',
  read: (text) => inRange(/^[\d.e+-]+$/i.test(text) ? Number(text) : Number.NaN, 'a number', min, max),
});

/** A Go duration, or one that begins with days, in milliseconds. */
export const signedDuration: ValueType<number> = {
  placeholder: 'DURATION',
  show(text) {
    const ms = Number(parseDuration(daysAsHours(text)));
    return ms ? goDuration(ms) : '0s';
  },
  read(text) {
    const parsed = parseDuration(daysAsHours(text));
    return typeof parsed === 'number' && Math.abs(parsed) * 1e6 <= MAX_INT64
      ? parsed
      : reject('must be a duration such as 1h30m or 500ms');
  },
};

/** Adds a condition. `errorOf` returns why a value is invalid. */
export const checked = <T>(type: ValueType<T>, errorOf: (value: T) => string | false | undefined): ValueType<T> => ({
  ...type,
  read(text, previous) {
    const value = type.read(text, previous);
    const error = errorOf(value);
    return error ? reject(error) : value;
  },
});

/** For a type that is not repeatable. */
export const converted = <T, U>(type: ValueType<T>, convert: (value: T, text: string) => U): ValueType<U> => ({
  ...type,
  read: (text) => convert(type.read(text), text),
});

export const duration = checked(signedDuration, (ms) => ms < 0 && 'must not be negative');
export const positiveDuration = checked(signedDuration, (ms) => ms <= 0 && 'must be a duration above 0');

function csvFields(text: string): string[] {
  const field = /(?:"((?:[^"]|"")*)"|([^",]*?))(,|\r?\n?$)/y;
  const fields: string[] = [];
  for (let more = text !== ''; more;) {
    const [, quoted, plain = '', end] = field.exec(text) ?? reject('has a stray quotation mark');
    fields.push(quoted?.replaceAll('""', '"') ?? plain);
    more = end === ',';
  }
  return fields;
}

/** One CSV record per occurrence. Empty fields are dropped. */
export const list = <T>(item: ValueType<T>): ValueType<T[]> => ({
  placeholder: `${item.placeholder},...`,
  show: (text) => `[${text}]`,
  repeatable: true,
  read: (text, previous = []) => [
    ...previous,
    ...csvFields(text)
      .filter(Boolean)
      .map((field) => item.read(field)),
  ],
});

export const strings = list(string('NAME'));

/** One item per occurrence; commas are part of it. */
export const repeated = <T>(item: ValueType<T>): ValueType<T[]> => ({
  placeholder: item.placeholder,
  show: (text) => `[${text}]`,
  repeatable: true,
  read: (text, previous = []) => [...previous, item.read(text)],
});

/** `KEY=VALUE` with spaces trimmed. `missing`: the value of a key without `=`, which is otherwise an error. */
const pair = <T>(value: ValueType<T>, missing?: string): ValueType<[string, T]> => ({
  placeholder: `KEY=${value.placeholder}`,
  read(text) {
    const [, key = '', given = missing] = /^([^=]*)(?:=(.*))?$/s.exec(text) ?? [];
    if (given === undefined) return reject(`${JSON.stringify(text)} must be KEY=VALUE`);
    try {
      return [key.trim(), value.read(given.trim())];
    } catch (error) {
      return reject(`${key.trim()} ${(error as Error).message}`);
    }
  },
});

/** Pairs separated by commas. The last value of a key counts. */
export const map = <T>(value: ValueType<T>, missing?: string): ValueType<Record<string, T>> => ({
  placeholder: `KEY=${value.placeholder},...`,
  repeatable: true,
  read(text, previous) {
    const pairs = text
      .split(',')
      .filter(Boolean)
      .map((entry) => pair(value, missing).read(entry));
    return { ...previous, ...Object.fromEntries(pairs) };
  },
});
