import { describe, expect, it } from 'vitest';
import type { Answer } from '../../../support/app.ts';
import { struct, version, widgets } from './widgets.ts';

const TEXT = { type: 'string' };
const OPEN = { 'x-kubernetes-preserve-unknown-fields': true };
const rule = (text: string): object => ({ 'x-kubernetes-validations': [{ rule: text }] });
const errors = ({ status, body }: Answer): string[] =>
  status < 300 ? [] : body.details.causes.map(({ field, message }: Answer['body']) => `${field}: ${message}`);
const fields = (answer: Answer): string[] => errors(answer).map((error) => error.split(':')[0]!);

describe.each([
  ['a keyword', { maxItems: 1 }, { maxProperties: 0 }],
  ['a rule', rule('false'), rule('false')],
])('after a schema gains %s that the object breaks,', (_, forList, forObject) => {
  const list = (type: string): object => ({
    type: 'array',
    items: struct({ name: TEXT, value: TEXT }, { required: ['name'], 'x-kubernetes-map-type': 'atomic' }),
    'x-kubernetes-list-type': type,
    ...(type === 'map' && { 'x-kubernetes-list-map-keys': ['name'] }),
  });
  const [a, b] = [{ name: 'a' }, { name: 'b' }];

  it.each([
    ['accepts a reordered map', list('map'), forList, [a, b], [b, a], true],
    ['accepts a parent of a reordered map', struct({ l: list('map') }), forObject, { l: [a, b] }, { l: [b, a] }, true],
    ['rejects a changed item', list('map'), forList, [a, b], [b, { ...a, value: 'x' }], false],
    ['rejects a replaced item', list('map'), forList, [a, b], [b, { name: 'c' }], false],
    ['rejects a reordered set', list('set'), forList, [a, b], [b, a], false],
    ['accepts an unchanged atomic list', list('atomic'), forList, [a, b], [a, b], true],
    ['accepts an unchanged map', { type: 'object', additionalProperties: TEXT }, forObject, a, a, true],
    ['rejects unchanged fields without a schema', { type: 'object', ...OPEN }, forObject, a, a, false],
  ])('an update of the object or its status %s', async (_name, loose, stricter, before, after, isAccepted) => {
    const { define, create, patch } = await widgets();
    const withFields = (spec: object, status: object): object =>
      version(
        'v1',
        struct({ spec: struct({ field: spec, other: TEXT }), status: struct({ field: status, other: TEXT }) }),
      );
    await define(withFields(loose, loose));
    await create('v1', { spec: { field: before } });
    await patch('v1', { status: { field: before } }, '/status');
    const strict = { ...loose, ...stricter };
    for (const part of ['spec', 'status']) {
      await define(part === 'spec' ? withFields(strict, loose) : withFields(loose, strict));
      const answer = await patch('v1', { [part]: { field: after, other: 'x' } }, part === 'spec' ? '' : '/status');
      expect(fields(answer)).toEqual(isAccepted ? [] : [`${part}.field`]);
    }
  });
});

it.each(['apiVersion', 'kind'])(
  'an unchanged %s must match a new schema, except in an embedded resource',
  async (key) => {
    const { define, create, patch } = await widgets();
    const withType = (schema: object): object =>
      version(
        'v1',
        struct({ [key]: schema, inner: struct({ [key]: schema }, { 'x-kubernetes-embedded-resource': true }) }),
      );
    await define(withType(TEXT));
    await create('v1', { inner: { apiVersion: 'v1', kind: 'Pod' } });
    await define(withType({ ...TEXT, pattern: '^other$' }));
    expect(fields(await patch('v1', {}))).toEqual([key]);
    expect(fields(await patch('v1', { status: {} }, '/status'))).toEqual([]);
  },
);

it('an error at the root is reported even if the update changes nothing', async () => {
  const { define, create, patch } = await widgets();
  await define(version('v1', struct({ spec: TEXT })));
  await create('v1', {});
  await define(version('v1', struct({ spec: TEXT }, { required: ['spec'] })));
  expect(errors(await patch('v1', {}))).toEqual(['spec: Required value']);
});

describe('an update of the status', () => {
  const status = struct(
    { num: { type: 'integer', maximum: 10 }, list: { type: 'array', items: TEXT }, selector: OPEN },
    { required: ['num'], not: { required: ['selector', 'list'] } },
  );
  const scale = { specReplicasPath: '.spec.n', statusReplicasPath: '.status.n', labelSelectorPath: '.status.selector' };

  it.each([
    [{ num: 15 }, 'status.num: Invalid value: 15: num in body should be less than or equal to 10'],
    [
      { num: 1, list: [1] },
      'status.list[0]: Invalid value: "integer": list[0] in body must be of type string: "integer"',
    ],
    [{}, 'status.num: Required value'],
    ['text', 'status: Invalid value: "string":  in body must be of type object: "string"'],
    [{ num: 1, selector: '', list: [] }, 'status: Invalid value: "": "" must not validate the schema (not)'],
    [
      { num: 1, selector: true },
      '.status.selector: Invalid value: "": .status.selector accessor error: true is of the type bool, expected string',
    ],
  ])('to %j is rejected with a path relative to the status', async (value, error) => {
    const { define, create, patch } = await widgets();
    await define(version('v1', struct({ status }), { subresources: { status: {}, scale } }));
    await create('v1', {});
    expect(errors(await patch('v1', { status: value }, '/status'))[0]).toBe(error);
  });

  it('ignores errors elsewhere, except those of rules', async () => {
    const { define, create, patch } = await widgets();
    const spec = struct({ n: { type: 'integer' }, inner: { type: 'object', ...OPEN } });
    await define(version('v1', struct({ spec, status })));
    await create('v1', { spec: { n: -1, inner: {} } });
    const inner = { type: 'object', ...OPEN, 'x-kubernetes-embedded-resource': true };
    const root = { required: ['more'], ...rule('self.status.num != 2') };
    const stricter = struct({ spec: struct({ n: { type: 'integer' }, inner }), status, more: TEXT }, root);
    await define(version('v1', stricter, { subresources: { status: {}, scale } }));
    expect(errors(await patch('v1', { status: { num: 1 } }, '/status'))).toEqual([]);
    expect(fields(await patch('v1', { status: { num: 2 } }, '/status'))).toEqual(['<nil>']);
  });
});

describe('rules without a type', () => {
  it('reject the items of a list whose schema became an object', async () => {
    const { define, create, patch } = await widgets();
    const items = struct({ n: { type: 'integer' } }, rule('self.n < 10'));
    await define(version('v1', struct({ spec: { type: 'array', maxItems: 5, items } })));
    await create('v1', { spec: [{ n: 8 }] });
    await define(version('v1', struct({ spec: { type: 'object', maxItems: 5, items } })));
    expect(errors(await patch('v1', { metadata: { labels: { a: 'b' } } }))).toEqual([
      'spec[0]: Invalid value: "object": rule compiler initialization error: failed to convert to declType for CEL validation rules',
    ]);
  });

  it('do not run below a field that has none', async () => {
    const { define, create } = await widgets();
    const properties = { a: { ...TEXT, ...rule('false') } };
    await define(version('v1', struct({ untyped: { ...OPEN, properties }, typed: struct(properties, OPEN) })));
    expect(fields(await create('v1', { untyped: { a: '' }, typed: { a: '' } }))).toEqual(['typed.a']);
  });
});
