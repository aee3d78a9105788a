/** Ways to make a value `n` times as large, derived from samples of it. */

export interface Filler {
  name: string;
  /** JSON text. Another `shift` gives a partly different value of the same size. */
  json(n: number, shift?: number): string;
  most?: number;
}

export interface TextFiller {
  name: string;
  text(n: number): string;
  most?: number;
}

/** No parser takes it, so a pattern that has matched up to here fails. */
const BAD_SUFFIX = '!';
const TOKEN = /\d+|[A-Za-z]+|./gs;
const COMMON_UNITS = [' ', '0', '/', '.', '-', ',', '\n', '"', '\\', '%', '*', 'é'];
const BRACKETS = ['()', '[]', '{}'];
/** What compiles to more than its text. */
const REGEX_UNITS = ['a{1000}', '(a|b)', '[^a]', '\\pL', 'a*', 'a?', '(?i:k)'];
const SAMPLE_LENGTH = 120;
const LARGEST_NUMBER = 2e9;
/** Below the nesting limits of JSON, and of schemas and protobuf. */
const DEPTHS = [1400, 240];

const label = (text: string): string => JSON.stringify(text.length > 24 ? `${text.slice(0, 21)}...` : text);
/** Strings of one shape take the same path through a parser. */
export const shapeOf = (text: string): string => text.replace(/[A-Za-z]+/g, 'a').replace(/\d+/g, '1');

/** How a string begins often selects its parser. */
export const startOf = (text: string): string =>
  /^[a-z0-9]/i.test(text) ? shapeOf(text).slice(0, 2) : shapeOf(text).slice(0, 3);

const pump = (before: string, unit: string, after: string): TextFiller => ({
  name: `${label(before)}+${label(unit)}*n+${label(after)}`,
  text: (n) => before + unit.repeat(n) + after,
});

/** Repeats each token, and each pair of tokens, where it stands. */
function tokenPumps(sample: string): [key: string, filler: TextFiller][] {
  const tokens = sample.match(TOKEN) ?? [];
  return tokens.flatMap((token, i) => {
    const [before, after] = [tokens.slice(0, i).join(''), tokens.slice(i).join('')];
    const previous = shapeOf(tokens[i - 1] ?? '');
    // Two digits can be split between two parts of a pattern.
    const pair = (/^\d$/.test(token) ? token + token : token) + (tokens[i + 1] ?? '');
    const units = [...new Set([token[0]!, pair])];
    return units.map((unit): [string, TextFiller] => [
      `${startOf(sample)} ${previous} ${shapeOf(unit)}`,
      pump(before, unit, after + BAD_SUFFIX),
    ]);
  });
}

/** Lengthens each number, and raises its value. */
function numberFillers(sample: string): [key: string, filler: TextFiller][] {
  return [...sample.matchAll(/\d+/g)].flatMap(({ index, 0: digits }): [string, TextFiller][] => {
    const [before, after] = [sample.slice(0, index), sample.slice(index + digits.length)];
    const key = `${shapeOf(before).slice(-1)} ${shapeOf(after).slice(0, 1)}`;
    const name = `${label(before)}+n+${label(after)}`;
    return [
      [`digits ${key}`, pump(before, '1', digits + after)],
      [`value ${key}`, { name, text: (n) => before + n + after, most: LARGEST_NUMBER }],
    ];
  });
}

/** Repeats a text of several lines, and inserts lines after its first. */
function lineFillers(sample: string): TextFiller[] {
  const [first = '', second = ''] = sample.split('\n');
  const rest = sample.slice(first.length + 1);
  const lines = [first, second, '', 'a: b', ' a: b'];
  return [pump('', sample, ''), ...lines.map((line) => pump(`${first}\n`, `${line}\n`, BAD_SUFFIX + rest))];
}

export const inBase64 = ({ name, text, most }: TextFiller): TextFiller => ({
  name: `base64 ${name}`,
  most,
  text: (n) => Buffer.from(text(n)).toString('base64'),
});

/** The first filler is the plainest. `isParsed` adds those that only a parser could mind. */
export function textFillers(samples: readonly string[], isParsed: boolean, isRegex = false): TextFiller[] {
  const short = samples.map((sample) => sample.slice(0, SAMPLE_LENGTH));
  const [first = 'a'] = short;
  const fillers = new Map<string, TextFiller>([['plain', pump(samples[0] ?? '', 'a', '')]]);
  const add = (key: string, filler: TextFiller): unknown => fillers.has(key) || fillers.set(key, filler);
  for (const sample of short) for (const entry of [...tokenPumps(sample), ...numberFillers(sample)]) add(...entry);
  if (isParsed) {
    for (const unit of COMMON_UNITS) add(`common ${unit}`, pump(first.slice(0, 1), unit, first.slice(1) + BAD_SUFFIX));
    for (const separator of ['', ',', ' ', '/', '.']) add(`whole ${separator}`, pump('', first + separator, first));
    for (const [open, close] of BRACKETS.filter(([open]) => short.some((sample) => sample.includes(open!))))
      add(`nest ${open}`, { name: `nested ${open}${close}`, text: (n) => open!.repeat(n) + first + close!.repeat(n) });
  }
  for (const sample of samples.filter((one) => one.includes('\n')).slice(0, 1))
    for (const filler of lineFillers(sample)) add(filler.name, filler);
  if (isRegex) for (const unit of REGEX_UNITS) add(`regex ${unit}`, pump('', unit, ''));
  return [...new Map([...fillers.values()].map((filler) => [filler.name, filler])).values()];
}

export const asJson = ({ name, text, most }: TextFiller): Filler => ({
  name,
  most,
  json: (n) => JSON.stringify(text(n)),
});

/** Five characters that fit in any name. */
export const identifier = (i: number): string => `x${i.toString(36).padStart(4, '0')}`;

export const repeated = (n: number, item: (i: number) => string, separator = ','): string =>
  Array.from({ length: n }, (_, i) => item(i)).join(separator);

/** The `i`th of distinct values that are as valid as `sample`. */
function variant(sample: unknown, i: number): unknown {
  if (typeof sample === 'number') return 10_000 + (i % 55_000);
  if (sample instanceof Object && 'name' in sample) return { ...sample, name: variant(sample.name, i) };
  if (typeof sample !== 'string') return sample;
  if (/^\d+\.\d+\.\d+\.\d+/.test(sample)) {
    const address = `10.${100 + ((i >> 16) % 100)}.${(i >> 8) & 255}.${i & 255}`;
    return sample.includes('/') ? `${address}/32` : address;
  }
  return sample.replace('*', '') + identifier(i);
}

/** `keys` are the fields that identify an item. */
export function distinctItem(sample: unknown, keys: readonly string[]): (i: number) => string {
  if (typeof sample !== 'object' || sample === null) return (i) => JSON.stringify(variant(sample, i));
  const item = sample as Record<string, unknown>;
  const varied = (value: unknown, i: number): unknown =>
    Array.isArray(value) ? [variant(value[0], i)] : variant(value, i);
  return (i) => JSON.stringify({ ...item, ...Object.fromEntries(keys.map((key) => [key, varied(item[key], i)])) });
}

/** Shifted values come in reverse order, and half of them are new. */
const indexAt = (i: number, n: number, shift: number): number => (shift === 0 ? i : n + (n >> 1) - i);

export function listFillers(sample: unknown, keys: readonly string[]): Filler[] {
  const item = distinctItem(sample, keys);
  const same = (name: string, text: string): Filler => ({ name, json: (n) => `[${`${text},`.repeat(n - 1)}${text}]` });
  const empty = typeof sample === 'object' ? '{}' : typeof sample === 'number' ? '-1' : '""';
  return [
    { name: 'distinct', json: (n, shift = 0) => `[${repeated(n, (i) => item(indexAt(i, n, shift)))}]` },
    same('duplicates', JSON.stringify(sample)),
    same('empty items', empty),
  ];
}

export function mapFillers(sampleKey: string, sample: unknown): Filler[] {
  const value = JSON.stringify(sample);
  const entries = (name: string, prefix: string): Filler => ({
    name,
    json: (n, shift = 0) => `{${repeated(n, (i) => `"${prefix}${identifier(indexAt(i, n, shift))}":${value}`)}}`,
  });
  const keys = textFillers([sampleKey], true).map(({ name, text, most }): Filler => {
    return { name: `key ${name}`, most, json: (n) => `{${JSON.stringify(text(n))}:${value}}` };
  });
  return [entries('distinct', ''), entries('qualified', 'a.io/'), entries('invalid', BAD_SUFFIX), ...keys];
}

/** Nests `open` and `close` around `leaf`. */
export const depthFillers = (open: string, leaf: string, close: string): Filler[] =>
  DEPTHS.map((most) => ({
    name: `depth ${most} ${label(open)}`,
    most,
    json: (n) => open.repeat(n) + leaf + close.repeat(n),
  }));

export const integerFiller: Filler = { name: 'value', json: (n) => String(n), most: LARGEST_NUMBER };

/** For a field that takes any JSON. */
export const freeFillers = (): Filler[] => [
  ...mapFillers('a', 1).slice(0, 1),
  ...[1, {}].flatMap((sample) =>
    listFillers(sample, [])
      .slice(0, 1)
      .map((list): Filler => {
        return { name: `list of ${JSON.stringify(sample)}`, json: (n, shift) => `{"a":${list.json(n, shift)}}` };
      }),
  ),
  ...depthFillers('{"a":', '1', '}'),
];
