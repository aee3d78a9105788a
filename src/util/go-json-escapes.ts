import { replaceMany } from './text-builder.ts';

const HTML = /[<>&\u2028\u2029]/;
const HTML_ESCAPES: readonly (readonly [string, string])[] = [
  ['<', '\\u003c'],
  ['>', '\\u003e'],
  ['&', '\\u0026'],
  ['\u2028', '\\u2028'],
  ['\u2029', '\\u2029'],
];

/** JSON text with the characters escaped that Go escapes for the sake of HTML. */
export function escapeHtml(text: string): string {
  return HTML.test(text) ? HTML_ESCAPES.reduce((out, [c, escaped]) => replaceMany(out, c, escaped), text) : text;
}

/** The characters that {@link escapeHtml} adds to a text. */
export function escapeGrowth(text: string): number {
  let growth = 0;
  for (const [c, escaped] of HTML_ESCAPES)
    for (let at = text.indexOf(c); at >= 0; at = text.indexOf(c, at + 1)) growth += escaped.length - 1;
  return growth;
}
