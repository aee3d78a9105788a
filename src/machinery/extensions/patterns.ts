import type { RE2JS } from 're2js';
import { userRegex } from '../../util/user-regex.ts';

/** Regular expressions as Go (RE2) reads them. They are users', so they are matched in time linear in the text. */

/** Compiles a Go pattern; undefined for one that does not compile. Throws `WorkExceeded` for one that is too large. */
export function compilePattern(pattern: string): RE2JS | undefined {
  const regex = userRegex(pattern);
  return typeof regex === 'string' ? undefined : regex;
}

/** What Go says of a pattern that it cannot compile; `undefined` for one that it can. */
export function patternError(pattern: string): string | undefined {
  const regex = userRegex(pattern);
  if (typeof regex !== 'string') return undefined;
  // Go quotes an empty part after this message, and re2js does not.
  return regex.endsWith('trailing backslash at end of expression') ? `${regex}: \`\`` : regex;
}
