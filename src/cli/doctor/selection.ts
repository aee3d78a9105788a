/** The names of the checks, and which of them the flags select. */
import { didYouMean } from '../../local/suggest.ts';
import { UsageError } from '../../local/usage.ts';

export const QUICK_CHECKS = [
  'authentication',
  'readiness',
  'write and read',
  'watch',
  'control loops',
  'replica locations',
  'client certificates',
  'console',
  'code versions',
] as const;

/** In the order of the report. The checks that need an idle cluster come after those that load it. */
export const FULL_CHECKS = [
  'first byte',
  'encodings',
  'error pages',
  'user agents',
  'ingress dns',
  'ingress certificate',
  'ingress pages',
  'websocket watch',
  'shared socket',
  'round trips',
  'request limits',
  'tunnel backpressure',
  'alarm delay',
  'wake',
  'idle limit',
  'silent watch',
] as const;

export type QuickName = (typeof QUICK_CHECKS)[number];
export type FullName = (typeof FULL_CHECKS)[number];
export type CheckName = QuickName | FullName;

const ALL: readonly CheckName[] = [...QUICK_CHECKS, ...FULL_CHECKS];

const wordOf = (name: string): string => name.trim().replaceAll(' ', '-');

/** Parses one `--only`. */
export function addCheckNames(list: string, earlier: CheckName[] = []): CheckName[] {
  const named = list.split(',').map((word) => {
    const name = ALL.find((known) => wordOf(known) === wordOf(word));
    if (name !== undefined) return name;
    throw new UsageError(
      `There is no check ${JSON.stringify(word)}. --only takes ${ALL.map(wordOf).join(', ')}.${didYouMean(word, ALL.map(wordOf))}`,
    );
  });
  return [...earlier, ...named];
}

export function selectChecks({ full, only }: { full?: true; only?: CheckName[] }): {
  quick: QuickName[];
  full: FullName[];
} {
  return {
    quick: QUICK_CHECKS.filter((name) => only?.includes(name) ?? true),
    full: FULL_CHECKS.filter((name) => only?.includes(name) ?? full),
  };
}
