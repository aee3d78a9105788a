/** Changes the text of a kubeconfig in place, so that its comments and layout stay as they are. */

import {
  isMap,
  isNode,
  isScalar,
  isSeq,
  type Node,
  type Pair,
  parseAllDocuments,
  type YAMLMap,
  type YAMLSeq,
} from 'yaml';
import type { JsonValue } from '../../machinery/api/object.ts';
import { stringifyYaml } from '../../machinery/codec/yaml/print.ts';

type Span = [start: number, end: number];
type Collection = YAMLMap | YAMLSeq;

const splice = (text: string, [start, end]: Span, part: string): string =>
  text.slice(0, start) + part + text.slice(end);
const lineStart = (text: string, at: number): number => text.slice(0, at).lastIndexOf('\n') + 1;
const lineEnd = (text: string, at: number): number => text.indexOf('\n', at - 1) + 1;
const columnOf = (text: string, at: number): number => at - lineStart(text, at);
const spanOf = (node: unknown): Span => (node as Node).range!.slice(0, 2) as Span;

const blockText = (value: JsonValue, column: number): string =>
  stringifyYaml(value).replace(/^(?=.)/gm, ' '.repeat(column));

/** JSON, which is also flow style. It has one line unless `at` begins one. */
function flowText(text: string, at: number, value: JsonValue): string {
  const indent = text.slice(lineStart(text, at), at);
  if (indent.trim() !== '') return JSON.stringify(value);
  return JSON.stringify(value, null, /^[ \t]+/m.exec(text)?.[0] ?? 2).replaceAll('\n', `\n${indent}`);
}

/** Like kubectl, it reads only the first document. */
function rootOf(text: string): YAMLMap {
  const root = parseAllDocuments(text, { keepSourceTokens: true, uniqueKeys: false, logLevel: 'silent' })[0]?.contents;
  if (!isMap(root)) throw new Error('its top level is not a map');
  return root;
}

/** Of repeated keys the last one counts. */
const fieldOf = (root: YAMLMap, key: string): Pair | undefined =>
  root.items.findLast((pair) => isScalar(pair.key) && pair.key.value === key);

/** An item of a block sequence has whole lines, from its dash on. */
function itemSpan(text: string, parent: Collection, index: number): Span {
  const item = parent.items[index];
  const { key, value } = isNode(item) ? { key: item, value: item } : (item as Pair);
  const [start, end] = [spanOf(key)[0], spanOf(value ?? key)[1]];
  if (parent.flow) return [start, end];
  const token = parent.srcToken?.type === 'block-seq' ? parent.srcToken.items[index] : undefined;
  const dash = token?.start.find(({ type }) => type === 'seq-item-ind')?.offset ?? start;
  return [lineStart(text, dash), lineEnd(text, contentEnd(value ?? key))];
}

/** Without the comments below, which may be about what follows. */
function contentEnd(node: unknown): number {
  if (isSeq(node) && !node.flow) return contentEnd(node.items.at(-1));
  if (isMap(node) && !node.flow) return contentEnd(node.items.at(-1)!.value ?? node.items.at(-1)!.key);
  return spanOf(node)[1];
}

/** `addition` is a collection of the parent's kind, with one item. */
function append(text: string, parent: Collection, addition: JsonValue): string {
  const start = spanOf(parent)[0];
  const last = parent.items.length > 0 ? itemSpan(text, parent, parent.items.length - 1) : undefined;
  if (!parent.flow) return splice(text, [last![1], last![1]], blockText(addition, columnOf(text, start)));
  if (last === undefined) return splice(text, [start + 1, start + 1], JSON.stringify(addition).slice(1, -1));
  const indent = text.slice(lineStart(text, last[0]), last[0]);
  const item = Array.isArray(addition) ? flowText(text, last[0], addition[0]!) : JSON.stringify(addition).slice(1, -1);
  return splice(text, [last[1], last[1]], `,${indent.trim() === '' ? `\n${indent}` : ' '}${item}`);
}

/** Sets a top-level field. Here and below, `text` has LF line ends, and ends with one. */
export function withField(text: string, key: string, value: string | JsonValue[]): string {
  const root = rootOf(text);
  const field = fieldOf(root, key);
  if (field === undefined) return append(text, root, { [key]: value });
  const old = spanOf(field.value);
  if (root.flow) return splice(text, old, JSON.stringify(value));
  const afterColon = text.indexOf(':', spanOf(field.key)[1]) + 1;
  const span: Span = [afterColon, old[0] === old[1] ? afterColon : old[1]];
  if (typeof value === 'string')
    return splice(text, span, ` ${scalarText(value, text[old[0]] === '"' && old[1] - old[0] > 2)}`);
  if (value.length === 0) return splice(text, span, ' []');
  const below = lineEnd(text, span[1]);
  return splice(splice(text, [below, below], blockText(value, columnOf(text, spanOf(field.key)[0]))), span, '');
}

function scalarText(value: string, isQuoted: boolean): string {
  const plain = stringifyYaml(value).trimEnd();
  return isQuoted || plain.includes('\n') ? JSON.stringify(value) : plain;
}

function listOf(text: string, key: string): YAMLSeq | undefined {
  const list = fieldOf(rootOf(text), key)?.value;
  return isSeq(list) && list.items.length > 0 ? list : undefined;
}

/** Replaces an item of a top-level list. An index past its end adds one. */
export function withItem(text: string, key: string, index: number, item: JsonValue): string {
  const list = listOf(text, key);
  if (list === undefined) return withField(text, key, [item]);
  if (index >= list.items.length) return append(text, list, [item]);
  const span = itemSpan(text, list, index);
  return splice(
    text,
    span,
    list.flow ? flowText(text, span[0], item) : blockText([item], columnOf(text, spanOf(list)[0])),
  );
}

export function withoutItem(text: string, key: string, index: number): string {
  const list = listOf(text, key)!;
  const [start, end] = itemSpan(text, list, index);
  const isOnly = list.items.length === 1;
  if (!list.flow) return isOnly ? withField(splice(text, [start, end], ''), key, []) : splice(text, [start, end], '');
  if (isOnly) return withField(text, key, []);
  // With one of the commas around it.
  return splice(text, index > 0 ? [itemSpan(text, list, index - 1)[1], end] : [start, itemSpan(text, list, 1)[0]], '');
}
