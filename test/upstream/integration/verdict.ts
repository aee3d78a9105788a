/** Judges a test by what `go test -v` prints. */
import type { Selected } from './selection.ts';

export interface Verdict {
  /** Undefined if the test passed. */
  failure?: string;
  /** The innermost subtests that passed, or 1 for a test without any. */
  passedCases: number;
}

export interface Observation {
  output: string;
  /** Why the process did not succeed. */
  error: string | undefined;
  servers: number;
  reference: boolean;
}

interface Case {
  name: string;
  outcome: string;
}

/** For `-test.skip`. The program reports each match of a group named `excluded…`. */
export function skipPattern({ name, exclusions }: Selected): string {
  return exclusions
    .flatMap(({ cases }, i) =>
      cases.length === 0 ? [] : [`^${name}$`, ...cases.slice(0, -1), `(?P<excluded${i}>${cases.at(-1)})`].join('/'),
    )
    .join('|');
}

function innermostCases(output: string): Case[] {
  const all = [...output.matchAll(/^ *--- (PASS|FAIL|SKIP): (\S+)/gm)].map((match) => ({
    outcome: match[1]!,
    name: match[2]!,
  }));
  return all.filter(({ name }, i) => !all[i + 1]?.name.startsWith(`${name}/`));
}

/** What each case printed. */
function messagesOf(output: string): Map<string, string> {
  const messages = new Map<string, string>();
  const parts = output.split(/^=== (?:RUN|NAME|CONT) +(\S*)$/m);
  for (let i = 1; i < parts.length; i += 2) messages.set(parts[i]!, (messages.get(parts[i]!) ?? '') + parts[i + 1]);
  return messages;
}

function failureOf(
  test: Selected,
  cases: Case[],
  { output, error, servers, reference }: Observation,
): string | undefined {
  const failed = cases.filter(({ outcome }) => outcome === 'FAIL');
  if (error !== undefined || failed.length > 0)
    return /^panic: .*/m.exec(output)?.[0] ?? (failed[0] ? `${failed.length} failed, first ${failed[0].name}` : error);

  const messages = messagesOf(output);
  const skips = cases
    .filter(({ outcome }) => outcome === 'SKIP')
    .map(({ name }) => ({ name, message: messages.get(name) ?? '' }));
  const unlisted = skips.filter(({ message }) => !test.exclusions.some(({ skip }) => skip?.test(message)));
  if (unlisted[0] !== undefined) {
    const reason = unlisted[0].message
      .match(/^ +\w+\.go:\d+: (?![IWE]\d{4} ).*/gm)
      ?.at(-1)
      ?.trim();
    return `${unlisted.length} skipped, first ${unlisted[0].name}: ${reason}`;
  }
  if (!cases.some(({ outcome }) => outcome === 'PASS')) return 'no case ran';
  if (servers === 0) return 'started no server';

  // The control refuses nothing, and a selection of cases may leave out the excluded ones.
  if (reference || test.cases.length > 0) return undefined;
  const unused = test.exclusions.find(({ skip }, i) =>
    skip ? !skips.some(({ message }) => skip.test(message)) : !output.includes(`=== EXCLUDED (?P<excluded${i}>`),
  );
  return unused && `the exclusion "${unused.entry}" matches no case`;
}

export function judge(test: Selected, observation: Observation): Verdict {
  const cases = innermostCases(observation.output);
  const failure = failureOf(test, cases, observation);
  const passedCases = cases.filter(({ outcome }) => outcome === 'PASS').length;
  return failure === undefined ? { passedCases } : { failure, passedCases };
}
