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
