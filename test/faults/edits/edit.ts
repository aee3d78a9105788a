/** How an edit applies. Tests use edits by name, through `index.ts`, so that `check-edits.ts` knows every one. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** Replaces text that occurs exactly once in a file. */
export interface Edit {
  /** Relative to the checkout. Never a bundle: the bundler renames and reformats as unrelated code changes. */
  file: string;
  find: string | RegExp;
  /** Literal, unless `find` is a pattern. */
  replace: string;
}

function occurrences(text: string, find: Edit['find']): number {
  // regex-dynamic: the same pattern, with another flag
  if (typeof find !== 'string') return [...text.matchAll(new RegExp(find, `${find.flags}g`))].length;
  let count = 0;
  for (let at = text.indexOf(find); at >= 0 && at < text.length; at = text.indexOf(find, at + 1)) count++;
  return count;
}

function applyEdit(text: string, { file, find, replace }: Edit): string {
  const count = occurrences(text, find);
  if (count !== 1) throw new Error(`${file} has ${count} matches, not 1, of: ${find}`);
  const edited = typeof find === 'string' ? text.replace(find, () => replace) : text.replace(find, replace);
  if (edited === text) throw new Error(`${file} is not changed by replacing: ${find}`);
  return edited;
}

/** The new text of each file below `root`. Writes nothing, and throws unless every edit applies. */
export function applyEdits(root: string, edits: readonly Edit[]): Map<string, string> {
  if (edits.length === 0) throw new Error('There is no edit to apply.');
  const texts = new Map<string, string>();
  for (const edit of edits)
    texts.set(edit.file, applyEdit(texts.get(edit.file) ?? readFileSync(join(root, edit.file), 'utf8'), edit));
  return texts;
}

/**
 * One edit for each hunk of a unified diff. Line numbers are ignored: once code has moved, `git apply` takes the nearest
 * of several places that fit, which may be the wrong one.
 */
export function editsOfPatch(patch: string): Edit[] {
  const edits: Edit[] = [];
  for (const section of patch.split(/^--- a\//m).slice(1)) {
    const file = section.slice(0, section.indexOf('\n'));
    for (const hunk of section.split(/^@@.*\n/m).slice(1)) {
      const lines = hunk.replace(/\n$/, '').split('\n');
      const odd = lines.find((line) => /^[^ +-]/.test(line));
      if (odd !== undefined) throw new Error(`A hunk for ${file} has the line: ${odd}`);
      const without = (sign: string): string =>
        lines.flatMap((line) => (line.startsWith(sign) ? [] : `${line.slice(1)}\n`)).join('');
      edits.push({ file, find: without('+'), replace: without('-') });
    }
  }
  return edits;
}
