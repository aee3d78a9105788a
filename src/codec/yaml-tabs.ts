import { CST, Lexer } from 'yaml';

/** A tab where libyaml takes none: where its line begins, and what is said of it (`line 2: found …`). */
export interface TabFault {
  line: number;
  message: string;
}

const VIOLATES = 'found a tab character that violates indentation';
const NO_TOKEN = 'found character that cannot start any token';
const NO_SPACE = 'found a tab character where an indentation space is expected';

/** Lexemes that stand for no text. */
const MARKERS: ReadonlySet<string | null> = new Set(['doc-mode', 'scalar', 'flow-error-end']);
/** After these a token may begin that begins a line of its own, with no tab before it. */
const INDICATORS: ReadonlySet<string | null> = new Set(['seq-item-ind', 'explicit-key-ind']);
const OPENS = /^flow-\w+-start$/;
const CLOSES = /^flow-\w+-end$/;
/** A tab before the first text of a block scalar, or where a line of less indentation ends it. */
const IN_BLOCK_SCALAR = /^(?: *\n)* *\t|\n *\t$/;

/**
 * The first tab that indents something in the block style. The library takes some of them; libyaml's words depend on
 * whether a plain value could go on there.
 */
export function tabFault(text: string): TabFault | undefined {
  let [at, lineStart, indent, keyColumn, flow] = [0, 0, 0, 0, 0];
  let leading = true;
  let last = '';
  let header = '';
  const fault = (found: number, words: string): TabFault => {
    const line = text.slice(0, found).split('\n').length;
    return { line: text.lastIndexOf('\n', found - 1) + 1, message: line === 1 ? words : `line ${line}: ${words}` };
  };
  for (const lexeme of new Lexer().lex(text)) {
    const type = CST.tokenType(lexeme) ?? 'plain';
    if (MARKERS.has(type)) continue;
    if (type === 'doc-end' || (type === 'doc-start' && last !== '')) break;
    const column = at - lineStart;
    if (last === 'block-scalar-header' && at === lineStart) {
      const found = IN_BLOCK_SCALAR.exec(lexeme);
      if (found) return fault(at + found.index + found[0].length - 1, NO_SPACE);
      const shallow = shallowTab(lexeme, header);
      if (shallow >= 0) return fault(at + shallow, NO_SPACE);
      last = 'block-scalar';
    } else if (type === 'space') {
      const tab = flow === 0 && leading ? lexeme.indexOf('\t') : -1;
      if (tab >= 0 && last !== 'plain') return fault(at + tab, NO_TOKEN);
      if (tab >= 0 && column + tab <= indent) return fault(at + tab, VIOLATES);
    } else if (type !== 'newline' && last !== 'block-scalar-header') {
      if (leading) keyColumn = column;
      if (type === 'map-value-ind') indent = keyColumn;
      else if (INDICATORS.has(type)) indent = column;
      leading = INDICATORS.has(type);
      if (OPENS.test(type)) flow++;
      else if (CLOSES.test(type)) flow--;
      if (type === 'block-scalar-header') header = lexeme;
      last = type;
    }
    at += lexeme.length;
    if (lexeme.endsWith('\n')) [leading, lineStart] = [true, at];
  }
  return undefined;
}

/** Offset of the first tab within the indentation of a block scalar's lines, or -1. */
function shallowTab(body: string, header: string): number {
  if (/\d/.test(header)) return -1;
  const indent = /^ *(?=[^ \n])/m.exec(body)?.[0].length ?? 0;
  for (const line of body.matchAll(/^ *(?=\t)/gm)) if (line[0].length < indent) return line.index + line[0].length;
  return -1;
}
