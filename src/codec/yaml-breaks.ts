/**
 * Line breaks of YAML 1.1, of which the library knows only LF and CRLF. CR and NEL mean LF. The Unicode line and paragraph
 * separators end a line too, but a scalar keeps them.
 */
import { CST, isCollection, isPair, isScalar, type ParsedNode, type Scalar, visit } from 'yaml';

const SEPARATOR = /[\u2028\u2029]/;
const BREAKS = /[\n\u2028\u2029]/g;
const GAPS = /[ \t\n\u2028\u2029]+/g;
/** Stands for a line feed that must not be folded; YAML text cannot contain it. */
const KEPT_FEED = '\uffff';

export const normalizeBreaks = (text: string): string => text.replace(/\r\n?|\x85/g, '\n');

/** Keeps all offsets. */
export const separatorsAsFeeds = (text: string): string => text.replace(/[\u2028\u2029]/g, '\n');

/** Puts the separators of `text` back into the scalars parsed from its {@link separatorsAsFeeds}. */
export function restoreSeparators(root: ParsedNode, text: string): void {
  if (!SEPARATOR.test(text)) return;
  visit(root, {
    Scalar(_, node) {
      const source = text.slice(node.range![0], node.range![1]);
      if (!SEPARATOR.test(source)) return;
      node.value = node.type?.startsWith('BLOCK') ? blockValue(String(node.value), source) : flowValue(node, source);
    },
  });
}

/** Folding drops the first break of a gap only if it is a line feed. */
const folded = (breaks: readonly string[]): string => breaks.join('').replace(/^\n/, '');

function flowValue({ type: style }: Scalar, written: string): string {
  const source = written.replace(GAPS, (gap) =>
    SEPARATOR.test(gap) ? folded(gap.match(BREAKS)!).replaceAll('\n', KEPT_FEED) : gap,
  );
  const type =
    style === 'PLAIN' ? 'scalar' : style === 'QUOTE_DOUBLE' ? 'double-quoted-scalar' : 'single-quoted-scalar';
  // Errors were reported when the document was parsed.
  const { value } = CST.resolveAsScalar({ type, source, offset: 0, indent: 0 }, false, () => {});
  return value.replaceAll(KEPT_FEED, '\n');
}

/** Value and source have the same words, so the gaps between them pair up. */
function blockValue(value: string, source: string): string {
  const gaps = ` ${source.slice(source.search(BREAKS) + 1)}`.matchAll(GAPS);
  const restored = ` ${value}`.replace(GAPS, (gap, at: number) => {
    const breaks: string[] = gaps.next().value?.[0].match(BREAKS) ?? [];
    const isFolded = at + gap.length <= value.length && gap.split('\n').length === breaks.length;
    let next = 0;
    return isFolded ? folded(breaks) || gap : gap.replaceAll('\n', () => breaks[next++] ?? '\n');
  });
  return restored.slice(1);
}

/** The library ends a block scalar with a line feed even where the text stops without one. */
export function dropImpliedBreak(root: ParsedNode, text: string): void {
  let end = text.length;
  while (text[end - 1] === ' ') end--;
  if (text[end - 1]?.match(BREAKS)) return;
  let last: unknown = root;
  while (isCollection(last) || isPair(last)) last = isPair(last) ? last.value : last.items.at(-1);
  if (isScalar(last) && last.type?.startsWith('BLOCK') && last.range![1] >= end)
    last.value = String(last.value).replace(/\n$/, '');
}
