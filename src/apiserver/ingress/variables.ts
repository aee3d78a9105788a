/** The nginx variables that annotations may use, as in `https://example.com$request_uri`. */
import { ownValue } from '../../util/own.ts';
import { spend } from '../../util/work-meter.ts';
import { cookieValues } from './cookies.ts';
import { Page } from './page.ts';
import { escapePath, MAX_TARGET_LENGTH, type PodRequest, printable } from './target.ts';

/** The steps for each character that a variable is read from. */
const READ_STEPS = 10;

type Read = (request: PodRequest, captures: readonly string[]) => string | undefined;

const VARIABLE = /\$(?:\{(\w+)\}|(\d)|(\w+))/g;

const host: Read = (request) => request.host;
const address: Read = ({ headers }) => headers['x-real-ip'];
const args: Read = ({ target }) => target.query.slice(1);

/** Their values are short, whatever the request. */
const SHORT: Readonly<Record<string, Read>> = {
  scheme: () => 'https',
  host,
  http_host: host,
  best_http_host: host,
  is_args: ({ target }) => (target.query.length > 1 ? '?' : ''),
  remote_addr: address,
  binary_remote_addr: address,
};

const LONG: Readonly<Record<string, Read>> = {
  request_uri: ({ target }) => target.path + target.query,
  uri: ({ target }) => escapePath(target.matched),
  args,
  query_string: args,
};

function searched(text = ''): string {
  spend(READ_STEPS * text.length);
  return text;
}

function readerOf(name: string): Read | undefined {
  const known = ownValue(SHORT, name) ?? ownValue(LONG, name);
  if (known !== undefined) return known;
  if (/^[1-9]$/.test(name)) return (_, captures) => captures[Number(name) - 1];
  const [, kind, key = ''] = /^(http|cookie|arg)_(\w+)$/.exec(name) ?? [];
  if (kind === 'http') return ({ headers }) => ownValue(headers, key.toLowerCase().replaceAll('_', '-'));
  if (kind === 'cookie') return ({ headers }) => cookieValues(searched(headers.cookie), key)[0];
  if (kind !== 'arg') return undefined;
  return ({ target }) =>
    searched(target.query)
      .slice(1)
      .split('&')
      .find((pair) => pair.startsWith(`${key}=`))
      ?.slice(key.length + 1);
}

/** The names of the variables in a template. */
export const variablesIn = (template: string): string[] =>
  [...template.matchAll(VARIABLE)].map(([, braced, digit, name]) => (braced ?? digit ?? name)!);

export const isKnownVariable = (name: string): boolean => readerOf(name) !== undefined;

/** The variable of any length that a template uses most often. */
export function mostRepeatedIn(template: string): { name: string; count: number } | undefined {
  const names = variablesIn(template).filter((name) => !Object.hasOwn(SHORT, name));
  const counts = [...Map.groupBy(names, (name) => name)].map(([name, { length }]) => ({ name, count: length }));
  return counts.sort((a, b) => b.count - a.count)[0];
}

/** Throws a page that names the annotation. */
export function requireWithinLimit(annotation: string, length: number): void {
  if (length <= MAX_TARGET_LENGTH) return;
  const cause = `The annotation "${annotation}" of this Ingress expands to more than ${MAX_TARGET_LENGTH} characters`;
  throw new Page(414, `${cause} for this request.`);
}

/** Gives printable ASCII. It adds up the length first, so it never builds a text beyond the limit. */
export function expand(
  annotation: string,
  template: string,
  request: PodRequest,
  captures: readonly string[] = [],
): string {
  const [text, values] = [printable(template), new Map<string, string>()];
  let length = text.replace(VARIABLE, '').length;
  for (const name of variablesIn(text)) {
    if (!values.has(name)) values.set(name, printable(searched(readerOf(name)?.(request, captures))));
    length += values.get(name)!.length;
    requireWithinLimit(annotation, length);
  }
  spend(READ_STEPS * text.length + length);
  return text.replace(
    VARIABLE,
    (_, braced?: string, digit?: string, name?: string) => values.get((braced ?? digit ?? name)!)!,
  );
}
