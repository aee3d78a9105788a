/** Numbers at the limits of float64 and int64, and unusual ways to write ordinary ones. */
import { rawJSON as n } from '../../../../src/machinery/api/object.ts';
import { ANY, DEFINITIONS, DRY, definition, type Probe, type Suite, thing } from './probe.ts';

const ODD = '9007199254740993';
const EVEN = '9007199254740992';
const MAX = '9223372036854775807';
const MIN = '-9223372036854775808';
const LITERALS = [
  '1',
  '1.0',
  '1e3',
  '1.5',
  '-0',
  '-0.0',
  '1e-7',
  '2147483648',
  EVEN,
  ODD,
  `${ODD}.0`,
  '1e18',
  MAX,
  '9223372036854775808',
  MIN,
  '-9223372036854775809',
  '1e21',
  '1e400',
];
const integer = { type: 'integer' };
const number = { type: 'number' };
const rule = (text: string): object => ({ 'x-kubernetes-validations': [{ rule: text }] });
const set = (items: object): object => ({ type: 'array', items, 'x-kubernetes-list-type': 'set' });
const keyed = {
  type: 'array',
  items: { type: 'object', required: ['k'], properties: { k: integer, v: integer } },
  'x-kubernetes-list-type': 'map',
  'x-kubernetes-list-map-keys': ['k'],
};

const SCHEMAS = {
  integer,
  int32: { ...integer, format: 'int32' },
  int64: { ...integer, format: 'int64' },
  uint64: { ...integer, format: 'uint64', minimum: 0, maximum: n('18446744073709551615') },
  uint32: { ...integer, format: 'int32', maximum: 4294967295 },
  float: { ...number, format: 'float', maximum: 1e39 },
  either: { 'x-kubernetes-int-or-string': true },
  full: { ...integer, minimum: n(MIN), maximum: n(MAX) },
  fullNumber: { ...number, minimum: n(MIN), maximum: n(MAX) },
  max: { ...integer, maximum: n(ODD) },
  above: { ...number, minimum: n(ODD), exclusiveMinimum: true },
  below: { ...integer, maximum: n('9223372036854774784'), exclusiveMaximum: true },
  half: { ...number, minimum: 1.5, multipleOf: 0.5 },
  halfInteger: { ...integer, minimum: 1.5, multipleOf: 2.5 },
  thirds: { ...number, multipleOf: 3 },
  choice: { ...number, enum: [1, n(ODD), n(MAX), 1e21] },
  ruled: { ...integer, ...rule(`self == ${ODD} || self + 1 == 2`) },
  ruledNumber: { ...number, ...rule(`self == ${EVEN}.0`) },
  ruledEither: { 'x-kubernetes-int-or-string': true, ...rule('self == 1') },
};

export const validation: Suite = async (p) => {
  for (const [key, schema] of Object.entries(SCHEMAS)) await p.define(key.toLowerCase(), { v: schema });
  for (const group of Object.keys(SCHEMAS).map((key) => key.toLowerCase())) {
    for (const literal of LITERALS.slice(0, -1))
      await p.note(
        `${group} ${literal}`,
        p.call('json', `/apis/${group}.test/v1/things${DRY}`, thing(group, { v: n(literal) })),
      );
  }
  const cents = await p.define('cents', { v: { ...number, multipleOf: 0.01 } });
  for (const v of [0.07, 0.29, 19.99, -0.07, 1.005])
    await p.note(`cents ${v}`, p.call('json', cents + DRY, thing('cents', { v })));
  const half = '/apis/half.test/v1/things';
  const v = n('3.0');
  await p.note('float: create', p.call('json', half, thing('half', { v: n('2.0') })));
  await p.note('float: merge', p.call('merge', `${half}/a${DRY}`, { spec: { v } }));
  await p.note('float: patch', p.call('patch', `${half}/a${DRY}`, [{ op: 'add', path: '/spec', value: { v } }]));
  await p.note('float: apply', p.call('apply', `${half}/b${DRY}`, thing('half', { v }, 'b')));
  await p.note('float: put', p.call('put', `${half}/a`, { ...(await p.call('get', `${half}/a`)).body, spec: { v } }));
};

/** Writes `spec` in every way; the object `b` must exist. */
async function everyWrite(
  p: Probe,
  name: string,
  path: string,
  type: object,
  [key, literal]: [string, string],
  within: object = {},
): Promise<void> {
  const spec = { ...within, [key]: n(literal) };
  const object = { ...type, metadata: { name: 'a' }, spec };
  const writes = [
    ['json', path, object],
    ['yaml', path, object],
    ['apply', `${path}/a`, object],
    ['merge', `${path}/b`, { spec: { [key]: spec[key] } }],
    ['patch', `${path}/b`, [{ op: 'add', path: `/spec/${key}`, value: spec[key] }]],
    ...(path.endsWith('things') ? [] : [['strategic', `${path}/b`, { spec: { [key]: spec[key] } }] as const]),
  ] as const;
  for (const [form, target, body] of writes)
    await p.note(`${name} ${literal} ${form}`, p.call(form, target + DRY, body), (o) => o.spec[key]);
}

export const writes: Suite = async (p) => {
  const things = await p.define('writes', { v: ANY, i: integer });
  await p.call('json', things, thing('writes', { v: n(ODD) }, 'b'));
  const cronJobs = '/apis/batch/v1/namespaces/default/cronjobs';
  const pod = { restartPolicy: 'Never', containers: [{ name: 'c', image: 'i' }] };
  const spec = { schedule: '@daily', jobTemplate: { spec: { template: { spec: pod } } } };
  await p.call('json', cronJobs, { metadata: { name: 'b' }, spec });
  for (const literal of LITERALS) {
    for (const key of ['v', 'i']) await everyWrite(p, key, things, thing('writes', {}), [key, literal]);
    await everyWrite(
      p,
      'built-in',
      cronJobs,
      { apiVersion: 'batch/v1', kind: 'CronJob' },
      ['startingDeadlineSeconds', literal],
      spec,
    );
    await p.note(
      `test ${literal}`,
      p.call('patch', `${things}/b${DRY}`, [{ op: 'test', path: '/spec/v', value: n(literal) }]),
    );
    await p.note(
      `grace ${literal}`,
      p.call('delete', `${cronJobs}/b`, { dryRun: ['All'], gracePeriodSeconds: n(literal) }),
      (o) => o.status,
    );
  }
  for (const value of [n(ODD), n(MAX), n(`-${ODD}`)]) {
    const fields = {
      activeDeadlineSeconds: value,
      terminationGracePeriodSeconds: value,
      securityContext: { runAsUser: value, fsGroup: value, supplementalGroups: [value] },
      tolerations: [{ operator: 'Exists', effect: 'NoExecute', tolerationSeconds: value }],
      volumes: [
        { name: 'v', projected: { sources: [{ serviceAccountToken: { path: 't', expirationSeconds: value } }] } },
      ],
    };
    for (const [key, field] of Object.entries(fields)) {
      const reply = p.call('json', `/api/v1/namespaces/default/podtemplates${DRY}`, {
        metadata: { name: 'a' },
        template: { spec: { ...pod, [key]: field } },
      });
      await p.note(`${key} ${JSON.stringify(value)}`, reply, (o) => o.template.spec[key]);
    }
  }
};

/** Notes the generation and whether the resourceVersion moved after each way of writing an object again. */
async function rewrite(p: Probe, name: string, path: string, object: object): Promise<void> {
  for (const form of ['apply', 'merge', 'put'] as const) {
    const before = (await p.call('get', path)).body;
    await p.note(`${name}: ${form} again`, p.call(form, path, form === 'put' ? before : object), ({ metadata }) => ({
      generation: metadata.generation,
      written: metadata.resourceVersion !== before.metadata.resourceVersion,
      managers: metadata.managedFields.filter((entry: { subresource?: string }) => !entry.subresource).length,
    }));
  }
}

export const objects: Suite = async (p) => {
  const things = await p.define(
    'objects',
    { v: ANY, i: integer, r: integer, set: set(number), keyed },
    {
      additionalPrinterColumns: [
        ...['integer', 'number', 'string'].map((type) => ({ name: type, type, jsonPath: '.spec.v' })),
        { name: 'filter', type: 'integer', jsonPath: `.spec.keyed[?(@.k==${ODD})].v` },
      ],
      selectableFields: [{ jsonPath: '.spec.i' }],
      subresources: { scale: { specReplicasPath: '.spec.r', statusReplicasPath: '.status.r' } },
    },
  );
  const cells = (name: string): Promise<void> =>
    p.note(
      `${name}: table`,
      p.call('get', `${things}/${name}`, undefined, { accept: 'application/json;as=Table;g=meta.k8s.io;v=v1' }),
      (table) => table.rows[0].cells,
    );
  for (const literal of LITERALS.slice(0, -1)) {
    const name = `n${literal}`;
    const object = thing('objects', { v: n(literal) }, name);
    await p.call('apply', `${things}/${name}`, object);
    await cells(name);
    p.answers[`${name}: as YAML`] = String(
      (await p.call('get', `${things}/${name}`, undefined, { accept: 'application/yaml' })).bytes,
    ).split('\nspec:')[1]!;
    await rewrite(p, name, `${things}/${name}`, object);
    await p.note(`${name}: replicas`, p.call('json', things + DRY, thing('objects', { r: n(literal) })));
  }
  const lists = (keys: string[], v = 0): object =>
    thing('objects', { i: n(ODD), r: 1, set: keys.map(n), keyed: keys.map((k, i) => ({ k: n(k), v: v + i })) });
  await p.note('duplicates', p.call('json', things + DRY, lists([ODD, EVEN, ODD])));
  await p.note('duplicates applied', p.call('apply', `${things}/a${DRY}`, thing('objects', { set: [n(ODD), n(ODD)] })));
  const keys = [MAX, EVEN, ODD, '5', MIN];
  await p.note('lists', p.call('apply', `${things}/a`, lists(keys)), (o) => o.metadata.managedFields[0].fieldsV1);
  await rewrite(p, 'lists', `${things}/a`, lists(keys));
  await cells('a');
  await p.note('conflict', p.call('apply', `${things}/a${DRY}&fieldManager=other`, lists([ODD], 7)));
  await p.note('removal', p.call('apply', `${things}/a${DRY}`, lists([EVEN])));
  for (const literal of [ODD, EVEN]) {
    await p.note(
      `select ${literal}`,
      p.call('get', `${things}?fieldSelector=spec.i=${literal}`),
      (list) => list.items.length,
    );
    await p.note(`scale ${literal}`, p.call('merge', `${things}/a/scale`, { spec: { replicas: n(literal) } }));
  }
  await p.call('merge', `${things}/a/scale`, { spec: { replicas: 2 } });
  await p.note('scaled', p.call('get', `${things}/a`));
  const last = thing('objects', { i: n(ODD) }, 'c');
  await p.call('json', things, {
    ...last,
    metadata: { name: 'c', annotations: { 'kubectl.kubernetes.io/last-applied-configuration': JSON.stringify(last) } },
  });
  await p.note(
    'from client-side apply',
    p.call('apply', `${things}/c?fieldManager=kubectl`, thing('objects', { i: n(MAX) }, 'c')),
    (o) => o.metadata.annotations,
  );
};

export const ratcheting: Suite = async (p) => {
  const things = await p.define('ratchet', { v: integer, w: integer, x: integer, keyed, other: integer });
  const spec = { v: n(ODD), w: n(ODD), x: n(ODD), keyed: [{ k: n(ODD), v: n(ODD) }] };
  await p.call('json', things, thing('ratchet', spec));
  const items = { ...keyed.items, properties: { k: integer, v: { ...integer, maximum: 5 } } };
  await p.define('ratchet', {
    v: { ...integer, maximum: 5 },
    w: SCHEMAS.int32,
    x: { ...integer, ...rule('self >= oldSelf') },
    keyed: { ...keyed, items },
    other: integer,
    added: { ...integer, default: n(MAX) },
  });
  await p.until(
    () => p.call('get', `${things}/a`),
    ({ body }) => body.spec?.added !== undefined,
  );
  for (const change of [
    { other: 1 },
    { v: n(EVEN) },
    { w: n(EVEN) },
    { x: n(EVEN) },
    { keyed: [{ k: 1 }, ...spec.keyed] },
    { keyed: [{ k: n(EVEN), v: n(ODD) }] },
  ])
    await p.note(JSON.stringify(change), p.call('merge', `${things}/a${DRY}`, { spec: change }));
};

export const definitions: Suite = async (p) => {
  const properties: Parameters<Probe['note']>[2] = (o) =>
    o.spec.versions[0].schema.openAPIV3Schema.properties.spec.properties;
  for (const literal of LITERALS) {
    const v = n(literal);
    const schemas = {
      bounds: { ...number, minimum: v, maximum: v, multipleOf: v },
      values: { ...number, enum: [v], example: v },
      default: { ...integer, default: v, maximum: n(EVEN) },
      length: { type: 'string', maxLength: v, ...rule("self.contains('a')") },
      items: { type: 'array', maxItems: v, items: { ...integer, ...rule('self > 0') } },
    };
    for (const [name, schema] of Object.entries(schemas))
      await p.note(
        `${name} ${literal}`,
        p.call('json', DEFINITIONS + DRY, definition('dry', { v: schema })),
        properties,
      );
  }
  const all = {
    a: {
      ...integer,
      minimum: n(`-${ODD}`),
      maximum: n('4611686018427387905'),
      default: n(ODD),
      example: n(MAX),
      enum: [n(ODD), n(MAX)],
    },
    b: { ...number, minimum: n(MIN), maximum: n(MAX), multipleOf: 1e18 },
    c: { type: 'string', minLength: n(ODD), maxLength: n(MAX) },
    d: { type: 'array', minItems: n(ODD), maxItems: n(MAX), items: { ...number, maximum: n(ODD) } },
    e: { ...number, default: n('1e18'), example: n('18446744073709551615') },
    f: { type: 'object', maxProperties: n(MAX), additionalProperties: integer, ...rule('self.size() > 0') },
  };
  const things = await p.define('large', all);
  const path = `${DEFINITIONS}/things.large.test`;
  await p.note('stored', p.call('get', path), properties);
  await p.note(
    'second manager',
    p.call('apply', `${path}${DRY}&fieldManager=other`, definition('large', all)),
    (o) => o.metadata.generation,
  );
  for (const [name, schema] of Object.entries({ ...all, g: { type: 'array', items: all.b } })) {
    await p.define(`shared-${name}`, { v: schema });
    const reply = p.call(
      'apply',
      `${DEFINITIONS}/things.shared-${name}.test?fieldManager=other`,
      definition(`shared-${name}`, { v: schema }),
    );
    await p.note(`second manager of ${name}`, reply, (o) => o.metadata.generation);
  }
  const last = definition('moved', { a: all.a, b: all.b });
  const annotations = { 'kubectl.kubernetes.io/last-applied-configuration': JSON.stringify(last) };
  await p.call('json', DEFINITIONS, { ...last, metadata: { name: 'things.moved.test', annotations } });
  await p.note(
    'from client-side apply',
    p.call('apply', `${DEFINITIONS}/things.moved.test?fieldManager=kubectl`, definition('moved', { a: all.a })),
    (o) => o.metadata.annotations,
  );
  await rewrite(p, 'definition', path, definition('large', all));
  await p.note('defaults', p.call('json', things, thing('large', { f: { a: 1 } })));
  await p.note('lengths', p.call('json', things, thing('large', { c: '', d: [] }, 'b')));
  const type = 'application/vnd.kubernetes.protobuf';
  const { bytes } = await p.call('get', path, undefined, { accept: type });
  await p.note('protobuf', p.call('put', path, bytes, { 'content-type': type }), (o) => [
    o.metadata.generation,
    properties(o),
  ]);
  for (const document of ['/openapi/v3/apis/large.test/v1', '/openapi/v2']) {
    const reply = p.until(
      () => p.call('get', document),
      (found) => found.bytes.includes('test.large.v1.Thing'),
    );
    await p.note(document, reply, (o) =>
      inKeyOrder((o.definitions ?? o.components.schemas)['test.large.v1.Thing'].properties.spec.properties),
    );
  }
  for (const version of ['v2', 'v3']) {
    const accept = `application/com.github.proto-openapi.spec.${version}.v1.0+protobuf`;
    const reply = await p.call('get', version === 'v2' ? '/openapi/v2' : '/openapi/v3/apis/large.test/v1', undefined, {
      accept,
    });
    p.answers[`OpenAPI ${version} as protobuf`] = String(reply.code);
  }
};

const inKeyOrder = (schemas: Record<string, object>): unknown =>
  Object.values(schemas).map((schema) =>
    Object.fromEntries(Object.entries(schema).sort(([a], [b]) => (a < b ? -1 : 1))),
  );
