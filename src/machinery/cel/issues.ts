import { allocate, spend } from '../../util/work-meter.ts';

/** Faults of an expression with their places, printed as kube-apiserver prints what its compiler found. */

export interface Issue {
  /** Offset in code points. */
  at: number;
  message: string;
}

/** The place of an issue with the source as a whole. */
export const NOWHERE = -1;

/** Longest line that is quoted. */
const MAX_SNIPPET = 16_384;

function render({ at, message }: Issue, source: readonly string[]): string {
  if (at === NOWHERE) return `ERROR: <input>:-1:0: ${message}`;
  // Where there is no text there is no place, and nothing to quote.
  if (source.length === 0) return `ERROR: <input>:1:0: ${message}`;
  spend(2 * source.length);
  let line = 1;
  let start = 0;
  for (let i = 0; i < at && i < source.length; i++) {
    if (source[i] !== '\n') continue;
    line++;
    start = i + 1;
  }
  const column = at - start;
  const end = source.indexOf('\n', start);
  const snippet = source.slice(start, end === -1 ? undefined : end);
  const head = `ERROR: <input>:${line}:${column + 1}: ${message}`;
  if (snippet.length > MAX_SNIPPET) return head;
  allocate(8 * snippet.length);
  spend(5 * snippet.length);
  const isWide = (char: string | undefined) => char !== undefined && char.codePointAt(0)! > 127;
  const dots = snippet.slice(0, column).map((char) => (isWide(char) ? '\uff0e' : '.'));
  const mark = isWide(snippet[column]) ? '\uff3e' : '^';
  return `${head}\n | ${snippet.join('').replaceAll('\t', ' ')}\n | ${dots.join('')}${mark}`;
}

/** All faults of a source, in the order of their places. */
export function formatIssues(issues: readonly Issue[], source: string): string {
  const chars = [...source];
  return [...issues]
    .sort((a, b) => a.at - b.at)
    .slice(0, 100)
    .map((issue) => render(issue, chars))
    .join('\n');
}

/** Thrown where an expression cannot be read any further, or parts of it were passed over. */
export class SyntaxIssue {
  readonly issues: readonly Issue[];

  constructor(issues: readonly Issue[]) {
    this.issues = issues;
  }
}

/** One issue that ends the reading. */
export const syntaxIssue = (at: number, message: string): SyntaxIssue => new SyntaxIssue([{ at, message }]);
