/** `--help-all`, `--version` and `/flagz`. */
import type { Release } from '../../machinery/api/releases.ts';
import { versionInfo } from '../../machinery/api/version.ts';
import type { Flag, ParsedFlags } from './group.ts';
import { canonicalName, flagTable, sections } from './table.ts';
import type { SniFiles } from './tls.ts';

/** Where descriptions begin; a longer flag has its description on the next line. */
const HELP_COLUMN = 36;

export const IGNORED_TITLE = 'Accepted without effect';
export const REFUSED_TITLE = 'Refused';

/** The implemented flags by section, then the ignored and the refused ones. */
export function flagsByTitle(): [title: string, flags: [string, Flag][]][] {
  const withStatus = (flags: [string, Flag][], status?: Flag['status']): [string, Flag][] =>
    flags.filter(([, flag]) => flag.status === status);
  const all: ReturnType<typeof flagsByTitle> = [
    ...Object.entries(sections).map(([title, groups]): [string, [string, Flag][]] => [
      title,
      withStatus(groups.flatMap(({ flags }) => Object.entries(flags))),
    ]),
    [IGNORED_TITLE, withStatus([...flagTable], 'ignored')],
    [REFUSED_TITLE, withStatus([...flagTable], 'refused')],
  ];
  return all.filter(([, flags]) => flags.length > 0);
}

export function helpOf({ help, default: fallback, status }: Flag): string {
  if (!fallback) return help;
  return status === 'refused' ? `${help} (${fallback} is accepted)` : `${help} (${fallback})`;
}

function helpLine([name, flag]: [string, Flag]): string {
  const head = `  --${name} ${flag.type.placeholder}`;
  return (head.length < HELP_COLUMN ? head.padEnd(HELP_COLUMN) : `${head}\n${' '.repeat(HELP_COLUMN)}`) + helpOf(flag);
}

export const flagList = (): string =>
  flagsByTitle()
    .flatMap(([title, flags]) => ['', `${title}:`, ...flags.map(helpLine)])
    .join('\n');

export const usage = (): string => `usage: npm start -- [flags]\n       gunwale start [flags]\n${flagList()}`;

export function versionText(release: Release, raw: boolean): string {
  if (!raw) return `Kubernetes ${versionInfo(release).gitVersion}`;
  const fields = Object.entries(versionInfo(release)).map(
    ([name, value]) => `${name[0]!.toUpperCase()}${name.slice(1)}:"${value}"`,
  );
  return `version.Info{${fields.join(', ')}}`;
}

const sortedPairs = (pairs: Iterable<[string, string]>): string =>
  [...new Map(pairs)]
    .map(([key, value]) => `${key}=${value}`)
    .sort()
    .join();

const sniText = ({ cert, key, names }: SniFiles): string => `${cert},${key}${names.length > 0 ? `:${names}` : ''}`;

/** Flags for which kube-apiserver prints the parsed value in a form of its own. */
const FLAGZ_FORMS: Readonly<Record<string, (value: never, text: string) => string>> = {
  'feature-gates': (_, text) => text.replace(/(?<=^|,)(?=[^:,]+(,|$))/g, ':'),
  'oidc-required-claim': sortedPairs,
  'runtime-config': (apis: Record<string, string>) => sortedPairs(Object.entries(apis)),
  'service-node-port-range': String,
  'tls-sni-cert-key': (files: SniFiles[]) => `[${files.map(sniText).join(';')}]`,
};

/** Every flag with its given or default value. */
export function flagzOf({ given, values }: ParsedFlags): Record<string, string> {
  const entries = [...flagTable].map(([name, { type }]) => {
    const canonical = canonicalName(name);
    const text = given[canonical] ?? flagTable.get(canonical)?.default ?? '';
    const value = values[canonical];
    const form = FLAGZ_FORMS[name] ?? (/^(N|NUMBER)$/.test(type.placeholder) ? String : undefined);
    return [name, form && value !== undefined ? form(value as never, text) : (type.show?.(text) ?? text)];
  });
  return Object.fromEntries(entries);
}
