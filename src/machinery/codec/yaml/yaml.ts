import { fromBase64 } from '../../../util/base64.ts';
import { floatText, throughJson } from '../../../util/go-numbers.ts';
import { utf8Length } from '../../../util/go-strings.ts';
import { isObject, type JsonObject, type JsonValue, membersInOrder, setKey } from '../../api/object.ts';
import type { ParsedValue } from '../json/json.ts';
import { MAX_JSON_DEPTH, parsePlainJson, plainValue } from '../json/json.ts';
import { MAX_BODY_BYTES, MAX_FINDINGS, MAX_VALUES } from '../limits.ts';
import { decodeUtf8 } from '../utf8.ts';
import { type NodeKind, type Tag, YamlDocument } from './document.ts';
import { decodeYaml } from './encoding.ts';
import { goSyntax, YamlSyntaxError } from './errors.ts';
import { resolvePlain, type Scalar, tagOf } from './scalars.ts';

export { stringifyYaml } from './print.ts';
export { YamlSyntaxError };

/**
 * Parses the first document of a YAML 1.1 stream as sigs.k8s.io/yaml does; an empty stream is null. Each repeated key
 * is a finding in `strict` (`line 2: key "a" already set in map`), and the last one counts. Throws
 * {@link YamlSyntaxError}, also if aliases and merges expand the document beyond the limits of a request.
 */
export function parseYaml(source: string | Uint8Array, maxValues = MAX_VALUES): ParsedValue {
  const text = typeof source === 'string' ? source.replace(/^\ufeff/, '') : decodeYaml(source);
  if (typeof text !== 'string') throw new YamlSyntaxError(`yaml: ${text.error}`);
  const json = text.startsWith('{') && !NOT_AS_IN_JSON.test(text) ? parsePlainJson(text, maxValues) : undefined;
  if (json !== undefined) return plainValue(sortKeys(json));
  try {
    const reader = new Reader(new YamlDocument(text, maxValues));
    return { ...plainValue(reader.value(0)), strict: reader.repeated };
  } catch (error) {
    if (error instanceof RangeError) throw new YamlSyntaxError('yaml: exceeded max depth');
    throw error;
  }
}

/** kubectl sends JSON where YAML is asked for. It means the same in both, but for these line breaks and lone surrogates. */
const NOT_AS_IN_JSON = /[\x85\u2028\u2029]|\\u[dD]/;

/** Reuses the parts of the tree that are in order. */
function sortKeys(value: JsonValue): JsonValue {
  if (Array.isArray(value)) for (let i = 0; i < value.length; i++) value[i] = sortKeys(value[i]!);
  if (!isObject(value)) return value;
  for (const key of Object.keys(value)) if (typeof value[key] === 'object') setKey(value, key, sortKeys(value[key]));
  return membersInOrder(value);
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

/** Builds the tree of a document. A node is read once for each alias that leads to it, and counted each time. */
class Reader {
  readonly repeated: string[] = [];
  readonly #document: YamlDocument;
  readonly #open = new Set<number>();
  #aliasDepth = 0;
  #aliased = 0;
  #read = 0;
  #values = 0;
  #bytes = 0;

  constructor(document: YamlDocument) {
    this.#document = document;
  }

  value(node: number): JsonValue {
    const kind = this.#visit(node);
    if (kind === 'alias') return this.#through(node, (target) => this.value(target));
    this.#countValue();
    if (kind !== 'list' && kind !== 'map') return finite(this.#scalar(node));
    this.#enter(node);
    const value = kind === 'list' ? this.#items(node) : membersInOrder(this.#pairs(node, {}));
    this.#open.delete(node);
    return value;
  }

  #visit(node: number): NodeKind {
    this.#read++;
    if (this.#aliasDepth > 0) this.#aliased++;
    if (this.#aliased > MIN_ALIASED && this.#read > MIN_READ && this.#aliased / this.#read > allowedShare(this.#read)) {
      throw new YamlSyntaxError('yaml: document contains excessive aliasing');
    }
    return this.#document.kind(node);
  }

  #countValue(): void {
    if (++this.#values > this.#document.maxValues) throw this.#document.tooManyValues();
  }

  #enter(node: number): void {
    if (this.#open.size >= MAX_JSON_DEPTH) throw new YamlSyntaxError('yaml: exceeded max depth');
    this.#open.add(node);
  }

  #through<T>(alias: number, read: (target: number) => T): T {
    const target = this.#document.target(alias);
    if (this.#open.has(target))
      throw new YamlSyntaxError(`yaml: anchor '${this.#document.text(alias)}' value contains itself`);
    this.#aliasDepth++;
    const value = read(target);
    this.#aliasDepth--;
    return value;
  }

  #scalar(node: number): Scalar {
    const document = this.#document;
    const text = document.text(node);
    this.#bytes += utf8Length(text);
    if (this.#aliased > 0 && this.#bytes > MAX_BODY_BYTES)
      throw new YamlSyntaxError(`yaml: aliases expand the document beyond the limit of ${MAX_BODY_BYTES} bytes`);
    const tag = document.tag(node);
    if (tag !== undefined) return tagged(text, tag);
    return document.kind(node) === 'plain' ? resolvePlain(text) : text;
  }

  #items(list: number): JsonValue[] {
    const items: JsonValue[] = this.#document.children(list);
    for (let i = 0; i < items.length; i++) items[i] = this.value(items[i] as number);
    return items;
  }

  #pairs(map: number, out: JsonObject): JsonObject {
    const document = this.#document;
    for (let key = map + 1; key < document.end(map);) {
      const member = document.end(key);
      if (this.#isMergeKey(key)) this.#merge(member, out);
      else {
        const { name, isString } = this.#key(key, member);
        const value = this.value(member);
        if (Object.hasOwn(out, name) && this.repeated.length < MAX_FINDINGS) {
          const shown = isString ? JSON.stringify(name) : name;
          this.repeated.push(`line ${document.line(member) + 1}: key ${shown} already set in map`);
        }
        setKey(out, name, value);
      }
      key = document.end(member);
    }
    return out;
  }

  #isMergeKey(key: number): boolean {
    const document = this.#document;
    return document.kind(key) === 'plain' && document.text(key) === '<<' && (document.tag(key) ?? 'merge') === 'merge';
  }

  #merge(node: number, out: JsonObject): void {
    const kind = this.#visit(node);
    if (kind === 'alias') {
      this.#through(node, (target) => this.#merge(target, out));
      return;
    }
    if (kind !== 'map' && kind !== 'list')
      throw new YamlSyntaxError('yaml: map merge requires map or sequence of maps as the value');
    this.#countValue();
    this.#enter(node);
    if (kind === 'map') this.#pairs(node, out);
    else for (const item of this.#document.children(node).reverse()) this.#merge(item, out);
    this.#open.delete(node);
  }

  /** A key as JSON has it. */
  #key(node: number, member: number): { name: string; isString: boolean } {
    const kind = this.#visit(node);
    if (kind === 'alias') return this.#through(node, (target) => this.#key(target, member));
    if (kind === 'map' || kind === 'list')
      throw new YamlSyntaxError(`yaml: invalid map key: ${goSyntax(this.value(node))}`);
    const value = this.#scalar(node);
    if (value === null) {
      const read = this.value(member);
      const shown = read === null ? '<nil>' : goSyntax(read);
      throw new YamlSyntaxError(`unsupported map key of type: %!s(<nil>), key: <nil>, value: ${shown}`);
    }
    return { name: keyText(value, this.#document.text(node)), isString: typeof value === 'string' };
  }
}

function tagged(text: string, tag: Tag): Scalar {
  if (tag === 'binary') return binary(text);
  if (tag === 'str' || tag === 'merge') return text;
  const actual = tagOf(text);
  if (actual === 'int' && tag === 'float') return Number(resolvePlain(text));
  if (actual !== tag) throw new YamlSyntaxError(`yaml: cannot decode !!${actual} \`${text}\` as a !!${tag}`);
  return resolvePlain(text);
}

function binary(text: string): string {
  try {
    return decodeUtf8(fromBase64(text));
  } catch {
    throw new YamlSyntaxError('yaml: !!binary value contains invalid base64 data');
  }
}

/** A float key is printed with the precision of a float32. */
function keyText(value: Exclude<Scalar, null>, written: string): string {
  if (typeof value !== 'number' || (Number.isInteger(value) && tagOf(written) !== 'float')) return String(value);
  const narrow = Math.fround(value);
  if (!Number.isFinite(narrow)) return nonFinite(narrow, '.inf', '-.inf', '.nan');
  // Six digits always survive a float32, except near zero.
  let digits = Math.abs(narrow) < 1e-37 ? 1 : 6;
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
