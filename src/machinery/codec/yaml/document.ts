/** The grammar of YAML: reads the first document of a stream into a flat table of nodes. */
import { MAX_JSON_DEPTH } from '../json/json.ts';
import { tooMany } from '../limits.ts';
import { Cursor } from './cursor.ts';
import { YamlSyntaxError } from './errors.ts';
import { type Token, Tokens, type TokenType } from './tokens.ts';

const CORE = 'tag:yaml.org,2002:';
const TAGS = ['binary', 'bool', 'int', 'float', 'null', 'merge'] as const;
/** Every other tag makes a scalar a string. */
export type Tag = (typeof TAGS)[number] | 'str';
const TAG_OF_URI: ReadonlyMap<string, Tag> = new Map(TAGS.map((tag) => [CORE + tag, tag]));

const KINDS = ['plain', 'string', 'alias', 'list', 'map'] as const;
export type NodeKind = (typeof KINDS)[number];

const MAX_DIRECTIVES = 100;
/** A prefix is repeated in each tag that uses it. */
const TAG_DIRECTIVE = /^%TAG[ \t]+(!(?:[\w-]*!)?)[ \t]+(\S{1,256})(?!\S)/;
const VERSION_DIRECTIVE = /^%YAML[ \t]+(\S+)/;
const TAG_HANDLE = /^!(?:[\w-]*!)?/;

/**
 * Nodes are numbered in document order from the root, 0, and a map's children are its keys and values in turn. A node
 * takes two array slots, where an object would take 60 bytes or more. The constructor throws {@link YamlSyntaxError}.
 */
export class YamlDocument {
  readonly maxValues: number;
  /** Line and kind. */
  readonly #heads: number[] = [];
  /** A scalar's text, an alias's name, or the number of the node after a collection. */
  readonly #contents: (string | number)[] = [];
  readonly #tags = new Map<number, Tag>();
  readonly #targets = new Map<number, number>();
  readonly #anchors = new Map<string, number>();
  readonly #handles = new Map([['!!', CORE]]);
  readonly #tokens: Tokens;
  #depth = 0;
  /** Keys do not count as values. */
  #keys = 0;
  /** Line of the last token consumed. */
  #line = 0;

  constructor(text: string, maxValues: number) {
    this.maxValues = maxValues;
    this.#tokens = new Tokens(new Cursor(text));
    const isExplicit = this.#header();
    const isFlow = this.#at('{') || this.#at('[');
    if (this.#at('end') || (isExplicit && (this.#at('directive') || this.#at('---') || this.#at('...')))) this.#empty();
    else this.#node(true);
    // A colon after a scalar of several lines is an error, not the start of another document.
    if (!isFlow) this.#tokens.peek();
  }

  kind(node: number): NodeKind {
    return KINDS[this.#heads[node]! & 7]!;
  }

  line(node: number): number {
    return this.#heads[node]! >> 3;
  }

  text(node: number): string {
    return this.#contents[node] as string;
  }

  tag(node: number): Tag | undefined {
    return this.#tags.get(node);
  }

  target(alias: number): number {
    return this.#targets.get(alias)!;
  }

  /** The first node after this one and its children. */
  end(node: number): number {
    const content = this.#contents[node];
    return typeof content === 'number' ? content : node + 1;
  }

  children(node: number): number[] {
    let count = 0;
    for (let child = node + 1; child < this.end(node); child = this.end(child)) count++;
    // An array that grows by `push` starts with 17 slots.
    const out = new Array<number>(count);
    for (let i = 0, child = node + 1; i < count; child = this.end(child)) out[i++] = child;
    return out;
  }

  tooManyValues(): YamlSyntaxError {
    return new YamlSyntaxError(`yaml: ${tooMany(this.maxValues)}`);
  }

  #at(type: TokenType): boolean {
    return this.#tokens.peek().type === type;
  }

  #take(type: TokenType): Token | undefined {
    if (!this.#at(type)) return undefined;
    const token = this.#tokens.next();
    this.#line = token.line;
    return token;
  }

  /** go-yaml counts lines from 0 in errors of the grammar. */
  #error(message: string, { line }: Token = this.#tokens.peek()): YamlSyntaxError {
    return new YamlSyntaxError(`yaml: ${line === 0 ? '' : `line ${line}: `}${message}`);
  }

  /** Reads the directives and `---`; false if there are none. */
  #header(): boolean {
    let count = 0;
    for (let token = this.#take('directive'); token !== undefined; token = this.#take('directive')) {
      if (++count > MAX_DIRECTIVES) throw this.#error(`exceeded the limit of ${MAX_DIRECTIVES} directives`, token);
      const [, version = '1.1'] = VERSION_DIRECTIVE.exec(token.text) ?? [];
      if (version !== '1.1') throw this.#error('found incompatible YAML document', token);
      const [, handle, prefix] = TAG_DIRECTIVE.exec(token.text) ?? [];
      if (handle !== undefined) this.#handles.set(handle, prefix!);
    }
    if (this.#take('---')) return true;
    if (count > 0) throw this.#error('did not find expected <document start>');
    return false;
  }

  #add(kind: NodeKind, content: string, line: number): number {
    if (this.#heads.length - this.#keys >= this.maxValues) throw this.tooManyValues();
    this.#contents.push(content);
    return this.#heads.push((line << 3) | KINDS.indexOf(kind)) - 1;
  }

  #empty(): void {
    this.#add('plain', '', this.#line);
  }

  #open(kind: 'list' | 'map', line: number): number {
    if (++this.#depth > MAX_JSON_DEPTH) throw new YamlSyntaxError('yaml: exceeded max depth');
    return this.#add(kind, '', line);
  }

  #close(node: number): void {
    this.#depth--;
    this.#contents[node] = this.#heads.length;
  }

  /** `inMap`: the node is part of a block map's entry, where a list needs no indentation. */
  #node(inBlock: boolean, inMap = false): void {
    const { line } = this.#tokens.peek();
    if (this.#at('alias')) {
      this.#alias();
      return;
    }
    const hasProperties = this.#properties();
    const { type, text } = this.#tokens.peek();
    if (type === 'plain' || type === 'string') {
      this.#take(type);
      this.#add(type, text, line);
    } else if (type === '[') this.#flowList(line);
    else if (type === '{') this.#flowMap(line);
    else if ((inBlock && type === 'blockList') || (inMap && type === '-')) this.#blockList(line);
    else if (inBlock && type === 'blockMap') this.#blockMap(line);
    else if (hasProperties) this.#empty();
    else throw this.#error('did not find expected node content');
  }

  /** A node, or an empty one if one of these tokens is next. */
  #optional(ends: readonly TokenType[], inBlock = false, inMap = false): void {
    if (ends.includes(this.#tokens.peek().type)) this.#empty();
    else this.#node(inBlock, inMap);
  }

  #alias(): void {
    const { text, line } = this.#tokens.next();
    const target = this.#anchors.get(text);
    if (target === undefined) throw new YamlSyntaxError(`yaml: unknown anchor '${text}' referenced`);
    this.#targets.set(this.#add('alias', text, line), target);
  }

  /** Reads the anchor and tag of the next node, in either order. */
  #properties(): boolean {
    const first = this.#take('anchor');
    const tag = this.#take('tag');
    const anchor = first ?? (tag && this.#take('anchor'));
    if (anchor !== undefined) this.#anchors.set(anchor.text, this.#heads.length);
    if (tag !== undefined) this.#tags.set(this.#heads.length, TAG_OF_URI.get(this.#expand(tag)) ?? 'str');
    return anchor !== undefined || tag !== undefined;
  }

  #expand(tag: Token): string {
    if (tag.text.startsWith('!<')) return tag.text.slice(2, -1);
    const handle = TAG_HANDLE.exec(tag.text)![0];
    const prefix = this.#handles.get(handle);
    if (prefix === undefined && handle !== '!') throw this.#error('found undefined tag handle', tag);
    return prefix === undefined ? tag.text : prefix + tag.text.slice(handle.length);
  }

  #blockList(line: number): void {
    const node = this.#open('list', line);
    const isIndented = this.#take('blockList') !== undefined;
    while (this.#take('-')) this.#optional(isIndented ? AFTER_ITEM : AFTER_UNINDENTED_ITEM, true);
    if (isIndented && !this.#take('blockEnd')) throw this.#error("did not find expected '-' indicator");
    this.#close(node);
  }

  #blockMap(line: number): void {
    const node = this.#open('map', line);
    this.#take('blockMap');
    while (this.#take('?')) {
      this.#keys++;
      this.#optional(AFTER_ENTRY_PART, true, true);
      if (this.#take(':')) this.#optional(AFTER_ENTRY_PART, true, true);
      else this.#empty();
    }
    if (!this.#take('blockEnd')) throw this.#error('did not find expected key');
    this.#close(node);
  }

  #flowList(line: number): void {
    const node = this.#open('list', line);
    this.#take('[');
    while (!this.#take(']')) {
      if (this.#at('?')) {
        const pair = this.#open('map', this.#tokens.peek().line);
        this.#flowPair(AFTER_FLOW_ITEM);
        this.#close(pair);
      } else this.#node(false);
      if (!this.#take(',') && !this.#at(']')) throw this.#error("did not find expected ',' or ']'");
    }
    this.#close(node);
  }

  #flowMap(line: number): void {
    const node = this.#open('map', line);
    this.#take('{');
    while (!this.#take('}')) {
      this.#flowPair(AFTER_FLOW_ENTRY);
      if (!this.#take(',') && !this.#at('}')) throw this.#error("did not find expected ',' or '}'");
    }
    this.#close(node);
  }

  /** Unlike libyaml, takes a colon at any distance from its key, so that all JSON is YAML. */
  #flowPair(ends: readonly TokenType[]): void {
    this.#keys++;
    if (this.#take('?') && (this.#at(':') || ends.includes(this.#tokens.peek().type))) this.#empty();
    else this.#node(false);
    if (this.#take(':')) this.#optional(ends);
    else this.#empty();
  }
}

const AFTER_ITEM: readonly TokenType[] = ['-', 'blockEnd'];
const AFTER_ENTRY_PART: readonly TokenType[] = ['?', ':', 'blockEnd'];
const AFTER_UNINDENTED_ITEM: readonly TokenType[] = ['-', ...AFTER_ENTRY_PART];
const AFTER_FLOW_ITEM: readonly TokenType[] = [',', ']'];
const AFTER_FLOW_ENTRY: readonly TokenType[] = [',', '}'];
