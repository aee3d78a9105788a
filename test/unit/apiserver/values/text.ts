/** Encodings, line ends and unusual characters in request bodies. */
import { ANY, DRY, type Suite, thing } from './probe.ts';

const MAPS = '/api/v1/namespaces/default/configmaps';
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');
const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');
const head = (group: string): string => `apiVersion: ${group}.test/v1\nkind: Thing\nmetadata:\n  name: a\nspec:\n`;

const SAVED: Record<string, (text: string) => string | Buffer> = {
  'UTF-8 with mark': (t) => `\ufeff${t}`,
  'UTF-16LE': (t) => utf16(`\ufeff${t.replaceAll('\n', '\r\n')}`),
  'UTF-16BE': (t) => utf16(`\ufeff${t}`).swap16(),
  'UTF-16 without mark': utf16,
  'UTF-16 cut': (t) => utf16(`\ufeff${t}`).subarray(0, -1),
  'UTF-16 high surrogate': (t) => utf16(`\ufeff${t.replace('é', '\ud800')}`),
  'UTF-16 low surrogate': (t) => utf16(`\ufeff${t.replace('é', '\udc00')}`),
  'Latin-1': latin1,
  'cut UTF-8 sequence': (t) => latin1(t.replace('é', '\xf0\x9f\x98')),
  'UTF-8 surrogate': (t) => latin1(t.replace('é', '\xed\xa0\x80')),
  CR: (t) => t.replaceAll('\n', '\r'),
  CRLF: (t) => t.replaceAll('\n', '\r\n'),
  CRCRLF: (t) => t.replaceAll('\n', '\r\r\n'),
  NEL: (t) => t.replaceAll('\n', '\x85'),
  LS: (t) => t.replaceAll('\n', '\u2028'),
  tabs: (t) => t.replaceAll('  ', '\t'),
  'trailing blanks': (t) => t.replaceAll('\n', ' \t\n'),
  'final NUL': (t) => `${t}\0`,
  'final Ctrl-Z': (t) => `${t}\x1a`,
  markers: (t) => `# c\n---\n${t}...\n---\nother: [\n`,
  'empty first document': (t) => `---\n---\n${t}`,
  directive: (t) => `%YAML 1.1\n---\n${t}`,
};

export const encodings: Suite = async (p) => {
  const map = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'a' }, data: { a: 'café x' } };
  const values =
    '    a: café x # c\n    b: |\n      x\n\n      y\n    c: >\n      x\n      y\n\n      z\n    d: "x\n      y"\n';
  const yaml = `apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: a\ndata:\n${values}`;
  const json = (value: object): string => `${JSON.stringify(value, null, 2)}\n`;
  const things = await p.define('saved', { v: ANY });
  const existing = `${MAPS}/b${DRY}`;
  await p.call('json', MAPS, { ...map, metadata: { name: 'b' } });
  for (const [name, save] of Object.entries(SAVED)) {
    await p.note(`${name}: YAML`, p.call('yaml', MAPS + DRY, save(yaml)));
    await p.note(`${name}: apply`, p.call('apply', `${MAPS}/a${DRY}`, save(yaml)));
    await p.note(`${name}: apply JSON`, p.call('apply', `${MAPS}/a${DRY}`, save(json(map))));
    await p.note(`${name}: JSON`, p.call('json', MAPS + DRY, save(json(map))));
    await p.note(`${name}: custom YAML`, p.call('yaml', things + DRY, save(`${head('saved')}  v:\n${values}`)));
    await p.note(`${name}: custom JSON`, p.call('json', things + DRY, save(json(thing('saved', { v: 'é' })))));
    for (const form of ['merge', 'strategic'] as const)
      await p.note(`${name}: ${form}`, p.call(form, existing, save(json({ data: map.data }))));
    await p.note(`${name}: patch`, p.call('patch', existing, save(json([{ op: 'add', path: '/data/b', value: 'é' }]))));
    for (const type of ['json', 'yaml']) {
      const reply = p.call('delete', `${MAPS}/absent`, save(json({ dryRun: ['é'] })), {
        'content-type': `application/${type}`,
      });
      await p.note(`${name}: delete ${type}`, reply);
    }
  }
  for (const parameter of [
    '; charset=utf-8',
    ';charset="UTF-16"',
    '; charset=iso-8859-1',
    ' ; charset=utf-8',
    ';',
    '; charset',
    '; charset=',
    '; a=1; a=2',
    '; charset=utf 8',
  ]) {
    await p.note(
      `JSON${parameter}`,
      p.call('json', MAPS + DRY, map, { 'content-type': `application/json${parameter}` }),
    );
    await p.note(
      `merge${parameter}`,
      p.call('merge', existing, {}, { 'content-type': `application/merge-patch+json${parameter}` }),
    );
  }
};

const SCALARS = [
  ...`yes No oN ~ 0o17 017 089 0x1F -0x1F 0b11 -0b11 1_000 1_ _1 1:30 +1 1. .5 -.5 ._5 .5_0 1e3 1E+3 1e400 .1e400 1e-400 -0 -0.0 .inf .NaN 2001-01-01 2001-01-01T00:00:00Z = << 0xFFFFFFFFFFFFFFFF 0x1FFFFFFFFFFFFFFFF -0xFFFFFFFFFFFFFFFF 07777777777777777777777777 1234567e89012 "\\ud83d\\ude00" "\\U0001F600" "\\xe9\\_\\N\\L\\0\\e" "\\/" "\\'" "\\xZZ" "a"#c [a]#c {a:1} {"a":1} [a:b] [http://a/b] [a,] @a “a”`.split(
    ' ',
  ),
  '!!float 1',
  '!!float 9007199254740993',
  '!!int 1.5',
  '!!int true',
  '!!str 1',
  '!!binary 77u/8J+Y',
  '!x 1',
  '{1.10: a, on: b}',
  '{1e6: a}',
  '{3.14159265358979: a}',
  '{9007199254740993: a}',
  '"a\nb"',
  "'a\n  b'",
  '[a,\nb\n]',
  '{\n  a: 1\n}',
  '\ta',
  'a\tb',
  '|\n    a\n    \tb',
  '|\n    a',
  '|+\n    a\n\n',
  '>\n    a',
  ...['\xa0', '\u200b', '\ufeff', '\x85', '\u2028', '\u2029', '\x7f', '\u3000'].flatMap((c) => [
    `"a ${c} b"`,
    `a${c}\n`,
    `${c}    a\n`,
    `|\n    a${c}    b\n`,
  ]),
];

export const scalars: Suite = async (p) => {
  const things = await p.define('scalars', { v: ANY });
  for (const scalar of SCALARS) await p.note(scalar, p.call('yaml', things + DRY, `${head('scalars')}  v: ${scalar}`));
  for (const line of [
    '\xa0\xa0v: 1\n',
    '  v:\xa01\n',
    '  v: 1\n\ufeff---\n',
    '  v: 1\n\ufeffa: 1\n',
    '  v: 1\n\xa0\n',
    '  v: 1\n\t\n',
    '  v: 1\r  v: 2\r',
  ])
    await p.note(line, p.call('yaml', `${things}${DRY}&fieldValidation=Strict`, head('scalars') + line));
};

export const characters: Suite = async (p) => {
  const things = await p.define('characters', {
    v: ANY,
    short: { type: 'string', maxLength: 3, pattern: '^a.b$' },
    choice: { type: 'string', enum: ['é\xa0<'] },
    rule: {
      type: 'string',
      maxLength: 9,
      'x-kubernetes-validations': [{ rule: "self.size() == 3 && self < 'a\uff5e'" }],
    },
    set: { type: 'array', items: { type: 'string' }, 'x-kubernetes-list-type': 'set' },
  });
  for (const c of [
    '\0',
    '\b',
    '\t',
    '\r',
    '\x1b',
    '\x7f',
    '\x85',
    '\xa0',
    '\xad',
    'é',
    'e\u0301',
    '\u200b',
    '\u2028',
    '\ue000',
    '\ufeff',
    '\uffff',
    '\ud800',
    '😀',
    '<',
  ]) {
    const text = `a${c}b`;
    for (const key of ['short', 'choice', 'rule', text])
      await p.note(
        `${text}: ${key}`,
        p.call('json', `${things}${DRY}&fieldValidation=Strict`, thing('characters', { [key]: text })),
      );
    await p.note(`${text}: unknown`, p.call('json', `${MAPS}${DRY}&fieldValidation=Strict`, { [text]: 1 }));
    const { bytes } = await p.call('json', things + DRY, thing('characters', { v: [text, `${text}\nc`] }), {
      accept: 'application/yaml',
    });
    p.answers[`${text}: as YAML`] = String(bytes).split('\nspec:')[1] ?? 'error';
  }
  for (const [name, fields] of Object.entries({
    name: { metadata: { name: 'é'.repeat(127) } },
    'pasted name': { metadata: { name: 'a\xa0' } },
    label: { metadata: { name: 'a', labels: { ['😀'.repeat(16)]: '😀'.repeat(16) } } },
    annotation: { metadata: { name: 'a', annotations: { a: '😀'.repeat(65_536) } } },
    key: { metadata: { name: 'a' }, data: { ['é'.repeat(127)]: '' } },
    data: { metadata: { name: 'a' }, data: { a: '😀'.repeat(262_145) } },
  }))
    await p.note(`limit of ${name}`, p.call('json', MAPS + DRY, fields), () => 'accepted');
  for (const manager of ['😀'.repeat(33), 'é\xa0'])
    await p.note(
      `manager ${manager}`,
      p.call('json', `${MAPS}${DRY}&fieldManager=${encodeURIComponent(manager)}`, { metadata: { name: 'a' } }),
    );
  const names = ['😀', '\uff5e', 'é', 'z'];
  const sorted = thing('characters', { set: names, v: Object.fromEntries(names.map((name) => [name, 1])) });
  await p.note('order of keys', p.call('apply', `${things}/a`, sorted), (o) => [
    o.spec,
    o.metadata.managedFields[0].fieldsV1,
  ]);
  const roles = '/apis/rbac.authorization.k8s.io/v1/namespaces/default/roles';
  for (const name of names) await p.call('json', roles, { metadata: { name } });
  await p.note('order of objects', p.call('get', roles), ({ items }) =>
    items.map((o: { metadata: { name: string } }) => o.metadata.name),
  );
};
