import {
  Composer,
  type CST,
  type Document,
  isAlias,
  isCollection,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  type ParsedNode,
  Parser,
  type YAMLMap,
  type YAMLSeq,
} from 'yaml';
import { isObject, type JsonObject, type JsonValue, sortedMap } from '../api/object.ts';
import { floatText, throughJson } from '../util/go-numbers.ts';
import type { ParsedValue } from './json.ts';
import { MAX_JSON_DEPTH, parsePlainJson, plainValue } from './json.ts';
import { decodeUtf8 } from './utf8.ts';
import { dropImpliedBreak, normalizeBreaks, restoreSeparators, separatorsAsFeeds } from './yaml-breaks.ts';
import { decodeYaml } from './yaml-encoding.ts';
import { faultText, goSyntax } from './yaml-faults.ts';
import { allowAsLibyaml, unindentedTokens } from './yaml-lenient.ts';
import { resolvePlain, type Scalar, tagOf } from './yaml-scalars.ts';
import { tabFault } from './yaml-tabs.ts';

export { stringifyYaml } from './yaml-print.ts';

/** Malformed YAML; the message is of upstream's form (`yaml: line 2: …`). */
export class YamlSyntaxError extends Error {}

const CORE = 'tag:yaml.org,2002:';

/**
 * Parses the first document of a YAML 1.1 stream as sigs.k8s.io/yaml does; an empty stream is null. Each repeated key
 * is a finding in `strict` (`line 2: key "a" already set in map`), and the last one counts. Throws
 * {@link YamlSyntaxError}.
 */
export function parseYaml(source: string | Uint8Array): ParsedValue {
  const text = typeof source === 'string' ? source.replace(/^\ufeff/, '') : decodeYaml(source);
  if (typeof text !== 'string') throw new YamlSyntaxError(`yaml: ${text.error}`);
  const json = readsAsJson(text) ? parsePlainJson(text) : undefined;
  if (json !== undefined) return plainValue(sortedTree(json));
  const normalized = normalizeBreaks(text);
  const lines = new LineCounter();
  try {
    const root = firstDocument(separatorsAsFeeds(normalized), lines);
    if (root === null) return plainValue(null);
    dropImpliedBreak(root, normalized);
    restoreSeparators(root, normalized);
    const reader = new Reader(lines);
    const value = reader.value(root);
    return { ...plainValue(value), strict: reader.repeated };
  } catch (error) {
    if (error instanceof RangeError) throw new YamlSyntaxError('yaml: exceeded max depth');
    throw error;
  }
}

/** Clients send JSON where YAML is asked for: text that means the same in both, if it is JSON at all. */
function readsAsJson(text: string): boolean {
  return ONE_LINE.test(text) && !FOREIGN_ESCAPE.test(text) && !LONG_KEY.test(text);
}

const ONE_LINE = /^\{[\x20-\x7e]*\n?$/;
const FOREIGN_ESCAPE = /\\[/u]/;
/** YAML looks only so far for the colon. */
const LONG_KEY = /"[^"]{1000,}" *:/;

function sortedTree(value: JsonValue): JsonValue {
  if (Array.isArray(value)) return value.map(sortedTree);
  if (!isObject(value)) return value;
  return sortedMap(Object.keys(value).map((key) => [key, sortedTree(value[key] ?? null)]));
}

type YamlNode = ParsedNode;

function compose(tokens: Iterable<CST.Token>, text: string): Document.Parsed | undefined {
  const composer = new Composer({ version: '1.1', schema: 'failsafe', uniqueKeys: false, prettyErrors: false });
  const document = composer.compose(tokens, true, text.length).next().value ?? undefined;
  if (document !== undefined && document.errors.length > 0) allowAsLibyaml(document, text);
  return document;
}

function firstDocument(text: string, lines: LineCounter): YamlNode | null {
  let document = compose(new Parser(lines.addNewLine).parse(text), text);
  if (document === undefined) return null;
  if (document.errors.some(({ code }) => code === 'MISSING_CHAR' || code === 'BAD_INDENT')) {
    const lenient = compose(unindentedTokens(text), text);
    if (lenient?.errors.length === 0) document = lenient;
  }
  const root = document.contents as YamlNode | null;
  // What follows the end of a map or list in braces belongs to no one who reads one document.
  const end = isCollection(root) && root.flow ? (root.range?.[1] ?? text.length) : text.length;
  const faults = document.errors.filter(({ code, pos }) => code !== 'UNEXPECTED_TOKEN' || pos[0] < end);
  const tab = text.includes('\t') ? tabFault(text) : undefined;
  if (tab !== undefined && tab.line < end && !faults.some(({ pos }) => pos[0] < tab.line)) {
    throw new YamlSyntaxError(`yaml: ${tab.message}`);
  }
  if (faults.length > 0) {
    // The library takes an exhausted stack for a fault of the document's.
    if (/call stack/i.test(faults[0]!.message)) throw new YamlSyntaxError('yaml: exceeded max depth');
    throw new YamlSyntaxError(`yaml: ${faultText(faults, text, lines)}`);
  }
  if (document.directives?.yaml.explicit && document.directives.yaml.version !== '1.1') {
    throw new YamlSyntaxError('yaml: found incompatible YAML document');
  }
  return root;
}

/** Values read before aliases are looked at, and the share of them that may come from aliases (go-yaml's bounds). */
const MIN_ALIASED = 100;
const MIN_READ = 1000;
const MANY = 400_000;
const TOO_MANY = 4_000_000;

function allowedShare(read: number): number {
  if (read <= MANY) return 0.99;
  return read >= TOO_MANY ? 0.1 : 0.99 - (0.89 * (read - MANY)) / (TOO_MANY - MANY);
}

class Reader {
  readonly repeated: string[] = [];
  readonly #lines: LineCounter;
  readonly #anchors = new Map<string, YamlNode>();
  readonly #open = new Set<YamlNode>();
  #aliasDepth = 0;
  #aliased = 0;
  #read = 0;

  constructor(lines: LineCounter) {
    this.#lines = lines;
  }

  value(node: YamlNode | null): JsonValue {
    this.#count();
    if (node === null) return null;
    if (isAlias(node)) return this.#through(node.source, (target) => this.value(target));
    this.#anchor(node);
    if (isScalar(node)) return finite(scalar(node));
    return this.#within(node, () => {
      if (isSeq(node)) return (node as YAMLSeq<YamlNode>).items.map((item) => this.value(item));
      const out = new Map<string, JsonValue>();
      this.#pairs(node as YAMLMap<YamlNode, YamlNode | null>, out);
      return sortedMap([...out]) as JsonObject;
    });
  }

  #count(): void {
    this.#read++;
    if (this.#aliasDepth > 0) this.#aliased++;
    if (this.#aliased > MIN_ALIASED && this.#read > MIN_READ && this.#aliased / this.#read > allowedShare(this.#read)) {
      throw new YamlSyntaxError('yaml: document contains excessive aliasing');
    }
  }

  #anchor(node: YamlNode): void {
    const { anchor } = node as { anchor?: string };
    if (anchor !== undefined) this.#anchors.set(anchor, node);
  }

  #through<T>(name: string, read: (target: YamlNode) => T): T {
    const target = this.#anchors.get(name);
    if (target === undefined) throw new YamlSyntaxError(`yaml: unknown anchor '${name}' referenced`);
    if (this.#open.has(target)) throw new YamlSyntaxError(`yaml: anchor '${name}' value contains itself`);
    this.#aliasDepth++;
    const value = read(target);
    this.#aliasDepth--;
    return value;
  }

  #within<T>(node: YamlNode, read: () => T): T {
    if (this.#open.size >= MAX_JSON_DEPTH) throw new YamlSyntaxError('yaml: exceeded max depth');
    this.#open.add(node);
    const value = read();
    this.#open.delete(node);
    return value;
  }

  #pairs(map: YAMLMap<YamlNode, YamlNode | null>, out: Map<string, JsonValue>): void {
    for (const { key, value } of map.items) {
      if (isMergeKey(key)) {
        this.#merge(value, out);
        continue;
      }
      const name = this.#key(key, value);
      const read = this.value(value);
      const { text, shown } = name;
      if (out.has(text)) this.repeated.push(`line ${this.#lineOf(key)}: key ${shown} already set in map`);
      out.set(text, read);
    }
  }

  #merge(node: YamlNode | null, out: Map<string, JsonValue>): void {
    if (node !== null && isAlias(node)) this.#through(node.source, (target) => this.#merge(target, out));
    else if (isMap(node)) {
      this.#anchor(node);
      this.#within(node, () => this.#pairs(node as YAMLMap<YamlNode, YamlNode | null>, out));
    } else if (isSeq(node)) {
      for (const item of (node as YAMLSeq<YamlNode>).items.toReversed()) this.#merge(item, out);
    } else throw new YamlSyntaxError('yaml: map merge requires map or sequence of maps as the value');
  }

  /** A key as JSON has it, and as Go shows it in an error. */
  #key(node: YamlNode, member: YamlNode | null): { text: string; shown: string } {
    const target = isAlias(node) ? this.#through(node.source, (found) => found) : node;
    if (target !== null && !isScalar(target)) {
      throw new YamlSyntaxError(`yaml: invalid map key: ${goSyntax(this.value(target))}`);
    }
    if (target !== null) this.#anchor(target);
    const value = target === null ? null : scalar(target);
    if (value === null) {
      const read = this.value(member);
      const shown = read === null ? '<nil>' : goSyntax(read);
      throw new YamlSyntaxError(`unsupported map key of type: %!s(<nil>), key: <nil>, value: ${shown}`);
    }
    const text = keyText(value, String(target?.value));
    return { text, shown: typeof value === 'string' ? JSON.stringify(value) : text };
  }

  #lineOf(node: YamlNode): number {
    return this.#lines.linePos(node.range?.[0] ?? 0).line;
  }
}

function isMergeKey(key: YamlNode): boolean {
  return (
    isScalar(key) && key.value === '<<' && key.type === 'PLAIN' && (key.tag === undefined || key.tag === `${CORE}merge`)
  );
}

function scalar(node: { value: unknown; type?: string; tag?: string }): Scalar {
  const text = String(node.value);
  const { tag } = node;
  if (!text.isWellFormed()) throw new YamlSyntaxError('yaml: found invalid Unicode character escape code');
  if (tag === undefined) return node.type === 'PLAIN' ? resolvePlain(text) : text;
  if (tag === `${CORE}binary`) return binary(text);
  if (!tag.startsWith(CORE) || tag === `${CORE}str` || tag === `${CORE}timestamp`) return text;
  const wanted = tag.slice(CORE.length);
  if (!['bool', 'int', 'float', 'null'].includes(wanted)) return text;
  const actual = tagOf(text);
  if (actual === 'int' && wanted === 'float') return Number(resolvePlain(text));
  if (actual !== wanted) throw new YamlSyntaxError(`yaml: cannot decode !!${actual} \`${text}\` as a !!${wanted}`);
  return resolvePlain(text);
}

function binary(text: string): string {
  try {
    const bytes = Uint8Array.from(atob(text.replace(/\s/g, '')), (c) => c.charCodeAt(0));
    return decodeUtf8(bytes);
  } catch {
    throw new YamlSyntaxError('yaml: !!binary value contains invalid base64 data');
  }
}

/** A float key is printed with the precision of a float32. */
function keyText(value: Exclude<Scalar, null>, written: string): string {
  if (typeof value !== 'number' || tagOf(written) !== 'float') return String(value);
  const narrow = Math.fround(value);
  if (!Number.isFinite(narrow)) return nonFinite(narrow, '.inf', '-.inf', '.nan');
  let digits = 1;
  while (Math.fround(Number(narrow.toPrecision(digits))) !== narrow) digits++;
  return floatText(Number(narrow.toPrecision(digits)));
}

function finite(value: Scalar): Scalar {
  if (typeof value !== 'number') return value;
  if (Number.isFinite(value)) return throughJson(value);
  throw new YamlSyntaxError(`json: unsupported value: ${nonFinite(value, '+Inf', '-Inf', 'NaN')}`);
}

function nonFinite(value: number, positive: string, negative: string, none: string): string {
  return Number.isNaN(value) ? none : value > 0 ? positive : negative;
}
