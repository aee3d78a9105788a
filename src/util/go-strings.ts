/** Strings as Go parses them, and as it measures and orders them: by their UTF-8 bytes. */

const encoder = new TextEncoder();

export const exceedsBytes = (text: string, limit: number): boolean =>
  text.length > limit || (text.length * 3 > limit && /[^ -~]/.test(text) && encoder.encode(text).length > limit);

/** Sort weight of a UTF-16 code unit: surrogates come last. */
export const unitRank = (unit: number): number => ((unit & 0xf800) === 0xd800 ? unit + 0x10000 : unit);

export function compareText(a: string, b: string): number {
  for (let i = 0; i < a.length && i < b.length; i++) {
    if (a.charCodeAt(i) !== b.charCodeAt(i)) return unitRank(a.charCodeAt(i)) - unitRank(b.charCodeAt(i));
  }
  return a.length - b.length;
}

/** The spellings of Go's `strconv.ParseBool`. */
export function parseBool(text: string): boolean | undefined {
  if (/^(1|t|T|true|True|TRUE)$/.test(text)) return true;
  return /^(0|f|F|false|False|FALSE)$/.test(text) ? false : undefined;
}

/** Removes the leading characters that are in `cutset`. */
export function trimLeft(text: string, cutset: string): string {
  let start = 0;
  while (start < text.length && cutset.includes(text[start]!)) start++;
  return text.slice(start);
}

/** Removes the trailing characters that are in `cutset`. A pattern such as `/x+$/` would take quadratic time. */
export function trimRight(text: string, cutset: string): string {
  let end = text.length;
  while (end > 0 && cutset.includes(text[end - 1]!)) end--;
  return text.slice(0, end);
}

export const trim = (text: string, cutset: string): string => trimLeft(trimRight(text, cutset), cutset);

export function utf8Length(text: string): number {
  let bytes = text.length;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit >= 0x80) bytes += unit < 0x800 || (unit & 0xf800) === 0xd800 ? 1 : 2;
  }
  return bytes;
}

/** Several faults in one text, as an aggregate error shows them: no duplicates, in brackets when several. */
export function aggregate(faults: readonly string[]): string {
  const distinct = [...new Set(faults)];
  return distinct.length === 1 ? distinct[0]! : `[${distinct.join(', ')}]`;
}
