/** The nginx variables that annotations may use, as in `https://example.com$request_uri`. */
import { ownValue } from '../../util/own.ts';
import { cookieValues } from './cookies.ts';
import { escapePath, type Target } from './target.ts';

export interface Variables {
  host: string;
  target: Target;
  headers: Pick<Headers, 'get'>;
  /** The escaped captures of the path's regular expression, from `$1`. */
  captures?: readonly string[];
}

type Read = (variables: Variables) => string | null | undefined;

const VARIABLE = /\$(?:\{(\w+)\}|(\d)|(\w+))/g;

const host: Read = (variables) => variables.host;
const address: Read = ({ headers }) => headers.get('cf-connecting-ip');
const args: Read = ({ target }) => target.query.slice(1);

const KNOWN: Readonly<Record<string, Read>> = {
  scheme: () => 'https',
  host,
  http_host: host,
  best_http_host: host,
  request_uri: ({ target }) => target.path + target.query,
  uri: ({ target }) => escapePath(target.matched),
  args,
  query_string: args,
  is_args: ({ target }) => (target.query.length > 1 ? '?' : ''),
  remote_addr: address,
  binary_remote_addr: address,
  http_x_forwarded_for: address,
  http_x_real_ip: address,
};

function readerOf(name: string): Read | undefined {
  const known = ownValue(KNOWN, name);
  if (known !== undefined) return known;
  if (/^[1-9]$/.test(name)) return ({ captures }) => captures?.[Number(name) - 1];
  const [, kind, key = ''] = /^(http|cookie|arg)_(\w+)$/.exec(name) ?? [];
  if (kind === 'http') return ({ headers }) => headers.get(key.replaceAll('_', '-'));
  if (kind === 'cookie') return ({ headers }) => cookieValues(headers, key)[0];
  if (kind !== 'arg') return undefined;
  return ({ target }) =>
    target.query
      .slice(1)
      .split('&')
      .find((pair) => pair.startsWith(`${key}=`))
      ?.slice(key.length + 1);
}

/** The names of the variables in a template. */
export const variablesIn = (template: string): string[] =>
  [...template.matchAll(VARIABLE)].map(([, braced, digit, name]) => (braced ?? digit ?? name)!);

export const isKnownVariable = (name: string): boolean => readerOf(name) !== undefined;

export const expand = (template: string, variables: Variables): string =>
  template.replace(
    VARIABLE,
    (_, braced?: string, digit?: string, name?: string) => readerOf((braced ?? digit ?? name)!)?.(variables) ?? '',
  );
