/** Values that the first release accepted, and that kube-apiserver would refuse or read as admitting more. They keep their meaning. */

import { attempt } from '../attempt.ts';
import { names } from '../usage.ts';
import { readModes } from './readers/authorization.ts';
import { strings } from './values.ts';

export type Occurrence = [name: string, text: string];

/** `texts`: every occurrence of the flag. Returns the ones to read instead, or false. */
type Fallback = (
  texts: readonly string[],
  isGiven: (flag: string) => boolean,
) => { texts: string[]; notice: string } | false;

/** The most hours that a Go duration holds. */
const MAX_HOURS = 2_562_047;

const lastModes: Fallback = (texts, isGiven) => {
  const last = texts.at(-1)!;
  if (texts.length === 1) return false;
  const all = attempt(() => texts.reduce<string[]>((modes, text) => readModes(text, modes), []));
  const adds = (mode: string): boolean => all!.includes(mode) && !names(last.replaceAll('"', '')).includes(mode);
  const isInvalid =
    all === undefined ||
    new Set(all).size < all.length ||
    (adds('Webhook') && !isGiven('authorization-webhook-config-file')) ||
    (adds('ABAC') && !isGiven('authorization-policy-file'));
  if (!isInvalid && !adds('AlwaysAllow')) return false;
  const upstream = isInvalid ? 'refuse them' : 'also use AlwaysAllow';
  return {
    texts: [last],
    notice: `it is repeated, and only the last value counts (${last || 'the default'}); kube-apiserver would combine the values and ${upstream}`,
  };
};

const literalQuotes: Fallback = (texts) =>
  texts.some((text) => attempt(() => strings.read(text)) === undefined) && {
    texts: texts.flatMap(names).map((name) => `"${name.replaceAll('"', '""')}"`),
    notice: 'the value is not valid CSV, so its quotation marks are part of the names',
  };

const longestDuration: Fallback = (texts) => {
  const [, hours = 0, minutes = 0, seconds = 0] = /^(?:(\d+)h)?(?:(\d+)m)?(?:(\d+)s)?$/.exec(texts.at(-1)!) ?? [];
  const isTooLong = Number(hours) + Number(minutes) / 60 + Number(seconds) / 3600 > MAX_HOURS;
  return isTooLong && { texts: [`${MAX_HOURS}h`], notice: `using the longest duration, ${MAX_HOURS}h` };
};

const FALLBACKS: Readonly<Record<string, Fallback>> = {
  'authorization-mode': lastModes,
  'requestheader-allowed-names': literalQuotes,
  'event-ttl': longestDuration,
  'etcd-compaction-interval': longestDuration,
};

/** The flags to read in place of `given`, and a notice for each flag that was replaced. */
export function withFallbacks(given: readonly Occurrence[]): { flags: Occurrence[]; notices: Map<string, string> } {
  const textsOf = (flag: string): string[] => given.filter(([name]) => name === flag).map(([, text]) => text);
  const notices = new Map<string, string>();
  const replacements = Object.entries(FALLBACKS).flatMap(([name, fallback]) => {
    const texts = textsOf(name);
    const result = texts.length > 0 && fallback(texts, (flag) => Boolean(textsOf(flag).at(-1)));
    if (!result) return [];
    notices.set(name, `--${name}: ${result.notice}.`);
    return result.texts.map((text): Occurrence => [name, text]);
  });
  return { flags: [...given.filter(([name]) => !notices.has(name)), ...replacements], notices };
}
