/** Cases for the structure of encodings and patches, which no field's value reaches. */
import { identifier, repeated } from '../fillers.ts';
import { CLUSTER, type Step } from '../protocol.ts';
import { CORE, JSON_TYPE, PATCH_TYPES, PROTOBUF_TYPE, write, YAML_TYPE } from '../routes.ts';
import type { Case } from '../search.ts';

type Texts = Record<string, (n: number) => string>;

const WIDGETS = `${CLUSTER}/apis/growth.test/v1/namespaces/default/widgets`;
const FAN_OUT = 10;

/** Ways to refer to anchors, and things to anchor. */
const CARRIERS: Record<string, (aliases: string[]) => string> = {
  list: (aliases) => `[${aliases.join(', ')}]`,
  map: (aliases) => `{${aliases.map((alias, i) => `${identifier(i)}: ${alias}`).join(', ')}}`,
  merge: (aliases) => `{<<: [${aliases.join(', ')}]}`,
  merges: (aliases) => `[${aliases.map((alias) => `{<<: ${alias}}`).join(', ')}]`,
};
const ANCHORED: Record<string, string> = {
  scalar: 'a',
  'empty list': '[]',
  'empty map': '{}',
  'small map': '{a: 1}',
  'long text': 'a'.repeat(100_000),
  'large map': `{${repeated(2_000, (i) => `${identifier(i)}: 1`, ', ')}}`,
  'long key': `{? ${'a'.repeat(100_000)} : 1}`,
};

const aliases = (n: number, name: string): string[] => Array.from({ length: n }, () => `*${name}`);

function aliasTexts(): Texts {
  const texts: Texts = {};
  for (const [carrier, refer] of Object.entries(CARRIERS))
    for (const [name, anchored] of Object.entries(ANCHORED)) {
      const first = `a: &${identifier(0)} ${anchored}\n`;
      const level = (width: number) => (i: number) =>
        `${identifier(i)}: &${identifier(i + 1)} ${refer(aliases(width, identifier(i)))}`;
      texts[`${carrier} of aliases to ${name}`] = (n) => `${first}b: ${refer(aliases(n, identifier(0)))}`;
      if (anchored.length > 10) continue;
      texts[`chain by ${carrier} from ${name}`] = (n) => first + repeated(n, level(1), '\n');
      texts[`tree by ${carrier} from ${name}`] = (n) => first + repeated(n, level(FAN_OUT), '\n');
    }
  return texts;
}

/** `before`, `n` units, `after`. */
const pumps = (...parts: [string, string, string][]): Texts =>
  Object.fromEntries(
    parts.map(([before, unit, after]) => [
      JSON.stringify([before, unit, after]),
      (n: number) => before + unit.repeat(n) + after,
    ]),
  );

const NUMBERS: [string, string, string][] = [
  ['1', '1', ''],
  ['1.', '0', '1'],
  ['1e', '1', ''],
  ['1', '0', 'x'],
];

const YAML: Texts = {
  ...aliasTexts(),
  ...pumps(
    ['a: [', '1,', '1]'],
    ['a: [', '{},', '1]'],
    ['a:\n', '- 1\n', ''],
    ['a:\n', '-\n', ''],
    ['a:\n', '- ', '1'],
    ['a: ', '[', ''],
    ['a: ', '{a: ', ''],
    ['a: 1\n', 'a: 1\n', ''],
    ['a: 1\n', '\n', ''],
    ['a: 1\n', '#\n', ''],
    ['a: 1\n', '\t\n', ''],
    ['a: 1\n', '\r', ''],
    ['a: 1\n', ']', ''],
    ['a: 1\n', '? ', ''],
    ['a: a', ' ', 'b'],
    ['a: a', '\t', 'b'],
    ['a: a', ' a', ''],
    ['a: a', ': a', ''],
    ['a: a\n', ' a\n', ''],
    ['a: a', '\u2028', 'b'],
    ['a: |\n', ' a\n', ''],
    ['a: >\n a\n', '\n', ' b'],
    ['a: >\n a', ' ', 'b'],
    ['a: "', '\\n', '"'],
    ['a: "a', ' ', 'b\n c"'],
    ["a: '", "''", "'"],
    ["a: 'a", ' ', "b\n c'"],
    ['a: !!binary ', 'YWJj', ''],
    ['a: [', '!!str a,', '1]'],
    ['a: [', '&a a,', '1]'],
    ['a: 0x', 'f', ''],
    ['a: 1', '_', 'x'],
    ['a: 1', ':11', 'x'],
    ['a: 2026-01-01', ' ', 'x'],
    ...NUMBERS.map(([before, ...rest]): [string, string, string] => [`a: ${before}`, ...rest]),
  ),
  'block map': (n) => repeated(n, (i) => `${identifier(i)}: 1`, '\n'),
  'distinct anchors': (n) => repeated(n, (i) => `- &${identifier(i)} a\n- *${identifier(i)}`, '\n'),
};
/** Outside of any field. */
const YAML_STREAMS: Texts = pumps(
  ['', '---\n', ''],
  ['', '...\n', ''],
  ['', '%TAG ! a\n', '---\n'],
  ['', '\ufeff', ''],
);

const JSON_TEXTS: Texts = {
  ...pumps(
    ['', ' ', '1'],
    ['', '[', ''],
    ['', '{"a":', ''],
    ['"', '\\u0000', '"'],
    ['"', '\\ud800', '"'],
    ['"', '<', '"'],
    ['{', '"a":1,', '"a":1}'],
    ...['1', '1.0', '1e3', '9007199254740993', 'null', '[]', '""'].map((item): [string, string, string] => [
      '[',
      `${item},`,
      '1]',
    ]),
    ...NUMBERS,
  ),
  'unknown fields': (n) => `{${repeated(n, (i) => `"${identifier(i)}":1`)}}`,
  'items below a long key': (n) => `{"${'a'.repeat(n)}":[${repeated(n, () => '1.0')}]}`,
  'fields below a long key': (n) => `{"${'a'.repeat(n)}":{${repeated(n, (i) => `"${identifier(i)}":1`)}}}`,
  'fields at a depth': (n) => `${'{"a":'.repeat(400)}{${repeated(n, (i) => `"${identifier(i)}":1`)}}${'}'.repeat(400)}`,
};

/** A custom resource keeps the value, and a built-in kind reports it as unknown. */
const DESTINATIONS = [
  { name: 'custom', path: WIDGETS, head: { apiVersion: 'growth.test/v1', kind: 'Widget' } },
  { name: 'built-in', path: `${CORE}/configmaps`, head: { apiVersion: 'v1', kind: 'ConfigMap' } },
];

function* textCases(): Generator<Case> {
  for (const { name: route, path, head } of DESTINATIONS) {
    const yamlHead = `apiVersion: ${head.apiVersion}\nkind: ${head.kind}\nmetadata: {name: a}\n`;
    const jsonHead = JSON.stringify({ ...head, metadata: { name: 'a' } }).slice(0, -1);
    const send = (body: string, type: string): Step[] => [
      write('create', 'POST', path, body, type),
      { name: 'get as YAML', path: `${path}/a`, headers: { accept: YAML_TYPE } },
    ];
    for (const [name, text] of Object.entries(YAML)) {
      const body = (n: number): string => `${yamlHead}spec:\n free:\n  ${text(n).replaceAll('\n', '\n  ')}\n`;
      yield { id: `yaml ${name} | text | ${route}`, steps: (n) => send(body(n), YAML_TYPE) };
    }
    for (const [name, text] of Object.entries(YAML_STREAMS))
      yield { id: `yaml ${name} | text | ${route}`, steps: (n) => send(text(n) + yamlHead, YAML_TYPE) };
    for (const [name, text] of Object.entries(JSON_TEXTS))
      yield {
        id: `json ${name} | text | ${route}`,
        steps: (n) => send(`${jsonHead},"spec":{"free":{"a":${text(n)}}}}`, JSON_TYPE),
      };
  }
}

function lengthDelimited(field: number, bytes: Uint8Array): Buffer {
  const head = [(field << 3) | 2];
  let left = bytes.length;
  for (; left > 127; left >>= 7) head.push((left & 127) | 128);
  return Buffer.concat([Buffer.from([...head, left]), bytes]);
}

/** Repeats each of the first fields of a message, empty, at each of the first levels. */
function* protobufCases(): Generator<Case> {
  const type = lengthDelimited(
    1,
    Buffer.concat([lengthDelimited(1, Buffer.from('v1')), lengthDelimited(2, Buffer.from('Pod'))]),
  );
  for (const parents of [[], [1], [2]])
    for (const field of [1, 2, 7, 11, 14, 15])
      yield {
        id: `protobuf field ${[...parents, field].join('.')} | repeated | create`,
        steps(n) {
          const fields: Buffer = Buffer.alloc(2 * n, lengthDelimited(field, Buffer.alloc(0)));
          const message = parents.reduceRight((inner, parent) => lengthDelimited(parent, inner), fields);
          const body = Buffer.concat([Buffer.from('k8s\0'), type, lengthDelimited(2, message)]);
          return [write('create', 'POST', `${CORE}/pods`, body, PROTOBUF_TYPE)];
        },
      };
}

/** Each operation `n` times, on a list and a map of `n` members. */
function* jsonPatchCases(): Generator<Case> {
  const targets: Record<string, (i: number) => string> = {
    'first item': () => '/spec/free/list/0',
    'each key': (i) => `/spec/free/map/${identifier(i)}`,
    'whole list': () => '/spec/free/list',
  };
  for (const op of ['add', 'remove', 'replace', 'move', 'copy', 'test'])
    for (const [name, target] of Object.entries(targets))
      yield {
        id: `json patch ${op} | ${name} | patch`,
        most: 10_000,
        steps(n) {
          const free = `{"list":[${repeated(n, () => '1')}],"map":{${repeated(n, (i) => `"${identifier(i)}":1`)}}}`;
          const object = `{"apiVersion":"growth.test/v1","kind":"Widget","metadata":{"name":"a"},"spec":{"free":${free}}}`;
          const operation = (i: number): string => JSON.stringify({ op, path: target(i), from: target(i), value: 1 });
          return [
            write('create', 'POST', WIDGETS, object),
            write('patch', 'PATCH', `${WIDGETS}/a`, `[${repeated(n, operation)}]`, PATCH_TYPES.json),
          ];
        },
      };
}

function* directiveCases(): Generator<Case> {
  const names = (n: number): string[] => Array.from({ length: n }, (_, i) => identifier(i));
  const finalizers = (n: number): string[] => names(n).map((name) => `a.io/${name}`);
  const secrets = (n: number): object[] => names(n).map((name) => ({ name }));
  const patches: Record<string, (n: number) => object> = {
    setElementOrder: (n) => ({ '$setElementOrder/secrets': secrets(n).reverse() }),
    'setElementOrder of strings': (n) => ({ metadata: { '$setElementOrder/finalizers': finalizers(n).reverse() } }),
    deleteFromPrimitiveList: (n) => ({ metadata: { '$deleteFromPrimitiveList/finalizers': finalizers(n) } }),
    delete: (n) => ({ secrets: names(n).map((name) => ({ name, $patch: 'delete' })) }),
    retainKeys: (n) => ({ metadata: { labels: { $retainKeys: names(n) } } }),
  };
  const path = `${CORE}/serviceaccounts`;
  for (const [name, patch] of Object.entries(patches))
    yield {
      id: `strategic patch ${name} | distinct | patch`,
      steps(n) {
        const labels = Object.fromEntries(names(n).map((key) => [key, '']));
        const object = { metadata: { name: 'a', finalizers: finalizers(n), labels }, secrets: secrets(n) };
        return [
          write('create', 'POST', path, object),
          write('patch', 'PATCH', `${path}/a`, patch(n), PATCH_TYPES.strategic),
        ];
      },
    };
}

/** Characters that take more bytes in the stored JSON than in the request. */
function* escapeCases(): Generator<Case> {
  for (const character of ['<', '\u2028'])
    yield {
      id: `escaped characters | ${character === '<' ? character : 'line separator'} | write`,
      steps(n) {
        const pod = {
          metadata: { name: 'a' },
          spec: { containers: [{ name: 'a', image: 'a', args: [character.repeat(n)] }] },
        };
        return [write('dry run', 'POST', `${CORE}/pods?dryRun=All`, pod), write('create', 'POST', `${CORE}/pods`, pod)];
      },
    };
}

export const syntaxCases = (): Case[] => [
  ...escapeCases(),
  ...textCases(),
  ...protobufCases(),
  ...jsonPatchCases(),
  ...directiveCases(),
];
