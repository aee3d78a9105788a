/** Estimates the compiled size of an RE2 pattern in one pass over its text, so that a huge one is never compiled. */

/** A Unicode class has up to 800 ranges, which the parser sorts and the one-pass matcher copies. */
const UNICODE_CLASS = 300;
/** A case-insensitive range is folded one code point at a time. */
const FOLDED_RANGE = 4000;
const BYTES_PER_INSTRUCTION = 200;
const PROGRAM_BYTES = 8000;
/** Up to this size a pattern may also get a one-pass matcher. */
export const MAX_ONE_PASS_SIZE = 100;
const ONE_PASS_BYTES = 500;

/** The end of the escape at `at`, which may be `\p{Greek}` or `\x{10ffff}`. */
function escapeEnd(pattern: string, at: number): number {
  if (!'pPx'.includes(pattern[at + 1] ?? ' ') || pattern[at + 2] !== '{') return at + 2;
  return pattern.indexOf('}', at) + 1 || pattern.length;
}

const isUnicodeClass = (pattern: string, at: number): boolean =>
  pattern.startsWith('\\p', at) || pattern.startsWith('\\P', at);

interface Atom {
  end: number;
  /** Instructions, which a repetition multiplies. */
  size: number;
  /** Work of the parser, which it does not. */
  once: number;
}

function characterClass(pattern: string, start: number, folds: boolean): Atom {
  const posix = /\[:\^?[a-z]{1,6}:\]/y;
  const first = start + (pattern[start + 1] === '^' ? 2 : 1);
  let [at, once] = [first, 0];
  while (at < pattern.length && (pattern[at] !== ']' || at === first)) {
    if (isUnicodeClass(pattern, at)) once += UNICODE_CLASS;
    const isWideRange = pattern[at] === '-' && (pattern.charCodeAt(at + 1) > 255 || pattern.startsWith('\\x{', at + 1));
    if (folds && isWideRange) once += FOLDED_RANGE;
    posix.lastIndex = at;
    if (posix.test(pattern)) at = posix.lastIndex;
    else at = pattern[at] === '\\' ? escapeEnd(pattern, at) : at + 1;
  }
  return { end: at + 1, size: 1, once: once + ((at - start) >> 2) };
}

function atomAt(pattern: string, at: number, folds: boolean): Atom {
  if (pattern[at] === '[') return characterClass(pattern, at, folds);
  if (pattern[at] !== '\\') return { end: at + 1, size: 1, once: 0 };
  if (pattern[at + 1] !== 'Q')
    return { end: escapeEnd(pattern, at), size: 1, once: isUnicodeClass(pattern, at) ? UNICODE_CLASS : 0 };
  const close = pattern.indexOf('\\E', at + 2);
  const end = close < 0 ? pattern.length : close + 2;
  return { end, size: close === at + 2 ? 0 : 1, once: end - at };
}

/** An upper bound of a pattern's instructions, plus their equivalent for large character classes. */
export function regexSize(pattern: string): number {
  const repeat = /\{(\d{1,4})(?:,(\d{0,4}))?\}/y;
  const flags = /\(\?[imsU-]{0,9}\)/y;
  const folds = /\(\?[msU-]{0,9}i/.test(pattern);
  const outer: number[] = [];
  // `last` is the part of `size` that a repetition applies to.
  let [size, last, once] = [0, 0, 0];
  for (let at = 0; at < pattern.length;) {
    repeat.lastIndex = flags.lastIndex = at;
    const char = pattern[at]!;
    const counts = char === '{' ? repeat.exec(pattern) : null;
    if (counts !== null) {
      const [least, most] = [Number(counts[1]), Number(counts[2] ?? 0)];
      // Go refuses a count above 1,000, with a message of its own.
      const times = Math.max(least, most) > 1000 ? 1 : Math.max(least, most, 1);
      const repeated = last * times + Math.max(times - least, 0) + 1;
      [size, last, at] = [size - last + repeated, repeated, repeat.lastIndex];
    } else if (char === '(' && flags.test(pattern)) {
      [once, at] = [once + 1, flags.lastIndex];
    } else if (char === '(') {
      outer.push(size);
      [size, last, at] = [3, 0, at + 1];
    } else if (char === ')' && outer.length > 0) {
      [size, last, at] = [outer.pop()! + size, size, at + 1];
    } else if ('*+?|'.includes(char)) {
      [size, last, at] = [size + 3, last + 3, at + 1];
    } else {
      const atom = atomAt(pattern, at, folds);
      [size, last, once, at] = [size + atom.size, atom.size || last, once + atom.once, atom.end];
    }
    if (size > Number.MAX_SAFE_INTEGER) return Number.MAX_SAFE_INTEGER;
  }
  return outer.reduce((sum, open) => sum + open, size + once + 3);
}

/** The memory of a compiled pattern of that size. */
export const regexBytes = (size: number): number =>
  PROGRAM_BYTES + size * (BYTES_PER_INSTRUCTION + (size > MAX_ONE_PASS_SIZE ? 0 : ONE_PASS_BYTES));
