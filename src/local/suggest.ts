/** Finds what a mistyped word may stand for. */

const MAX_EDITS = 3;
const MAX_SUGGESTIONS = 3;

/** Insertions, deletions, replacements and swaps of neighbours. */
function editDistance(a: string, b: string): number {
  const rows = [Array.from({ length: b.length + 1 }, (_, j) => j)];
  for (let i = 1; i <= a.length; i++) {
    const [above, row] = [rows[i - 1]!, [i]];
    for (let j = 1; j <= b.length; j++) {
      const swap = a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1] && i > 1 ? rows[i - 2]![j - 2]! + 1 : i + j;
      row[j] = Math.min(above[j]! + 1, row[j - 1]! + 1, above[j - 1]! + Number(a[i - 1] !== b[j - 1]), swap);
    }
    rows.push(row);
  }
  return rows[a.length]![b.length]!;
}

const lettersOf = (word: string): string => word.toLowerCase().replace(/[-_ ]/g, '');

/** Lower is closer. A longer word may have more mistakes, and a beginning counts less than a single one. */
function score(word: string, known: string): number {
  const allowed = Math.min(MAX_EDITS, Math.floor(Math.max(word.length, known.length) / 3));
  const edits = Math.abs(word.length - known.length) > allowed ? Infinity : editDistance(word, known);
  return Math.min(edits <= allowed ? edits : Infinity, word.length >= 3 && known.startsWith(word) ? 1.5 : Infinity);
}

/** Case, hyphens and underscores do not count. */
export function closest(word: string, known: Iterable<string>): string[] {
  const scores = [...new Set(known)].map((one) => ({ one, score: score(lettersOf(word), lettersOf(one)) }));
  const best = Math.min(...scores.map(({ score }) => score));
  return best === Infinity ? [] : scores.filter(({ score }) => score === best).map(({ one }) => one);
}

/** A sentence with a leading space, or nothing. */
export const suggestion = (words: readonly string[]): string =>
  words.length === 0 ? '' : ` Did you mean ${words.slice(0, MAX_SUGGESTIONS).join(' or ')}?`;

export const didYouMean = (word: string, known: Iterable<string>): string => suggestion(closest(word, known));

/** A reason, which may lack its full stop, followed by a suggestion if there is one. */
export function withSuggestion(reason: string, word: string, known: Iterable<string>): string {
  const hint = didYouMean(word, known);
  return hint === '' ? reason : `${reason.replace(/\.$/, '')}.${hint}`;
}

/** Adds a full stop, unless a suggestion ends the text. */
export const sentence = (text: string): string => (/[.?]$/.test(text) ? text : `${text}.`);
