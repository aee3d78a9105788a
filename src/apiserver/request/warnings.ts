/** Characters of all warnings together beyond which each is cut. */
const TOTAL = 4096;
/** Characters that a cut warning has. */
const ITEM = 256;

// biome-ignore lint/suspicious/noControlCharactersInRegex: a header value has none
const CONTROLS = /[\u0000-\u001f\u007f]/g;
const quoted = (text: string) => `299 - "${text.replace(/["\\]/g, '\\$&').replace(CONTROLS, '')}"`;

const characters = (text: string, most: number): string[] => [...text.slice(0, 2 * most)].slice(0, most);

/** The values of the Warning headers that tell these texts (RFC 7234): each once, cut when they are too long together. */
export function warningHeaders(texts: readonly string[]): string[] {
  const unique = [...new Set(texts)].filter((text) => text !== '');
  const total = unique.reduce((sum, text) => (sum > TOTAL ? sum : sum + characters(text, TOTAL + 1).length), 0);
  const shown: string[] = [];
  let written = 0;
  for (const text of unique) {
    const cut = total > TOTAL ? characters(text, ITEM).join('') : text;
    if (written >= TOTAL) break;
    written += [...cut].length;
    shown.push(quoted(cut));
  }
  return shown;
}
