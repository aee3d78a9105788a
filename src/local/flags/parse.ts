/** Reads a command line against the flag table. */

import { isDeepStrictEqual } from 'node:util';
import { didYouMean, sentence } from '../suggest.ts';
import { isFileContents, printableArgument, UsageError } from '../usage.ts';
import { correctionsOf } from './corrections.ts';
import { type Occurrence, withFallbacks } from './fallbacks.ts';
import { defaultOf, type Flag, type ParsedFlags } from './group.ts';
import { canonicalName, flagTable } from './table.ts';

/** Separates the table's flags from other arguments. `reserved`: names that the command reads itself. */
export function splitArguments(
  args: readonly string[],
  reserved: readonly string[] = [],
): { flags: Occurrence[]; others: string[] } {
  const flags: Occurrence[] = [];
  const others: string[] = [];
  const rest = [...args];
  while (rest.length > 0 && rest[0] !== '--') {
    const arg = rest.shift()!;
    const [, written = '', inline] = /^--([^=]+)(?:=(.*))?$/s.exec(arg) ?? /^-(v)(?:=?(.+))?$/.exec(arg) ?? [];
    const name = written.replaceAll('_', '-');
    const flag = flagTable.get(name);
    if (flag === undefined || reserved.includes(name)) others.push(arg);
    else flags.push([name, inline ?? takeValue(name, flag, rest)]);
  }
  return { flags, others: [...others, ...rest] };
}

/** Unlike kube-apiserver, a boolean also takes a separate `true` or `false`. */
function takeValue(name: string, { type }: Flag, rest: string[]): string {
  if (type.bare !== undefined && rest[0] !== 'true' && rest[0] !== 'false') return type.bare;
  if (rest.length === 0) throw new UsageError(`--${name} needs a value.`);
  return rest.shift()!;
}

/** Throws UsageError for the first flag that is unknown, invalid or refused. */
export function parseFlags(args: readonly string[]): ParsedFlags {
  const { flags, others } = splitArguments(args);
  const unknown = others.find((arg) => arg !== '' && arg !== '--');
  if (unknown === undefined) return readFlags(flags);
  const word = printableArgument(unknown);
  const known = [...flagTable.keys(), 'help', 'help-all'].map((name) => `--${name}`);
  throw new UsageError(
    `Unknown argument ${word}: npm start -- --help-all (or gunwale start --help-all) lists the flags.${didYouMean(word, known)}`,
  );
}

export function readFlags(occurrences: readonly Occurrence[]): ParsedFlags {
  const { flags, notices } = withFallbacks(occurrences);
  const { given, values }: ParsedFlags = { given: {}, values: {} };
  for (const [written, text] of flags) {
    const name = canonicalName(written);
    const { type } = flagTable.get(written)!;
    try {
      values[name] = type.read(text, values[name]);
    } catch (error) {
      const reason = sentence((error as Error).message);
      const value = type.isSensitive || isFileContents(text) ? '' : ` ${JSON.stringify(text)}`;
      throw new UsageError(`invalid argument${value} for --${written}: ${reason}`);
    }
    given[name] = type.repeatable ? [given[name], text].filter(Boolean).join() : text;
  }
  for (const [name, text] of Object.entries(given)) {
    const flag = flagTable.get(name)!;
    if (flag.status === 'refused' && text !== '' && !isDeepStrictEqual(values[name], defaultOf(flag)))
      throw new UsageError(`--${name}=${isFileContents(text) ? '…' : text} is not supported: ${flag.help}.`);
  }
  const corrections = Object.keys(given).flatMap((name) => {
    const texts = flags.filter(([written]) => canonicalName(written) === name).map(([, text]) => text);
    return notices.get(name) ?? correctionsOf(name, texts, values[name]);
  });
  return { given, values, corrections };
}

/** One line per reason why flags have no effect, or not the expected one. */
export function noticesOf(parsed: ParsedFlags): string[] {
  const names = new Map<string, string[]>();
  for (const [name, value] of Object.entries(parsed.values)) {
    const flag = flagTable.get(name)!;
    const notice =
      value !== undefined && (flag.status === 'ignored' ? `no effect; ${flag.help}` : flag.notice?.(value, parsed));
    if (notice) names.set(notice, [...(names.get(notice) ?? []), `--${name}`]);
  }
  return [
    ...(parsed.corrections ?? []),
    ...[...names].map(([notice, flags]) => sentence(`${flags.join(', ')}: ${notice}`)),
  ];
}

export function printNotices(notices: readonly string[]): void {
  for (const notice of notices) process.stderr.write(`Note: ${notice}\n`);
}
