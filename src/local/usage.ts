/** A fault that the user can mend; its message is the one sentence that is printed. */
export class UsageError extends Error {
  override name = 'UsageError';
}

/** The members of a list with commas. */
export const names = (text: string): string[] => text.split(',').filter((name) => name !== '');

/** How a hint spells the command. After `npm start`, it may not be on PATH. */
export const commandName = (): string =>
  process.env.npm_lifecycle_event === 'start' ? 'node src/cli/gunwale.mjs' : 'gunwale';

/** Progress and hints go to stderr, so that stdout holds only results. */
export const say = (line: string): void => void process.stderr.write(`${line}\n`);

/**
 * An argument that no parser accepted, as an error may print it. A URL's credentials and a flag's value may be secret.
 * The value follows `=`, or a space where both were passed as one argument. An `@` after those may be part of it.
 */
export const printableArgument = (arg: string): string =>
  arg
    .replace(/^(?!-)(?:[^\s=:]*=|[^\s?]*[\s?])[^@]*@.*/s, '…')
    .replace(/^[^-].*@/s, '…@')
    .replace(/(?<=.)=.*/s, '')
    .replace(/(?<=\S)\s.*/s, ' …');

/**
 * Whether a flag's value looks like a file's contents, given where its name was meant: several lines, PEM (also in base64),
 * JSON, YAML, or base64 that is long or wrapped. No error may print those.
 */
export const isFileContents = (value: string): boolean =>
  /\n.|-----BEGIN|LS0tLS1CRUdJT|: |\{\s*"|[\w+/=-]{256}|[\w+/]{60}\s{1,2}(?:[\w+/]{60}|[\w+/=]{1,60}\s{0,2}$)/s.test(
    value,
  );
