import { describe, expect, it } from 'vitest';
import { struct, version, widgets, widgetsPath } from './widgets.ts';

const text = (given?: string): object => ({ type: 'string', default: given });
const spec = (properties: object): object => struct({ spec: struct({ size: { type: 'integer' }, ...properties }) });
const selectableFields = [{ jsonPath: '.spec.x' }];

describe.each([
  ['without a webhook', undefined],
  ['with a webhook', (object: object) => object],
])('a write through another version than the stored one, %s,', (_, convert) => {
  const stored = (given?: string): object => version('v1', spec({ x: text(given), y: text() }), { selectableFields });
  const other = version('v2', spec({ x: text(), y: text('of v2'), own: text() }), {
    selectableFields: [...selectableFields, { jsonPath: '.spec.own' }],
  });
  const expected = { x: 'of v1', y: 'of v2' };

  it('gets the defaults of the stored version on every read, and does not store them', async () => {
    const { call, define, create, get } = await widgets(convert);
    await define(stored('of v1'), other);
    expect((await create('v2', { spec: {} })).body.spec).toEqual(expected);
    for (const name of ['v1', 'v2']) {
      expect((await get(name)).body.spec).toEqual(expected);
      for (const query of ['', '?fieldSelector=spec.x%3Dof+v1'])
        expect((await call('GET', widgetsPath(name) + query)).body.items).toMatchObject([{ spec: expected }]);
    }
    await define(stored('changed'), other);
    expect((await get('v1')).body.spec).toEqual({ x: 'changed', y: 'of v2' });
  });

  it('gets them again after a patch removes the field', async () => {
    const { define, create, patch } = await widgets(convert);
    await define(stored('of v1'), other);
    await create('v2', { spec: { x: 'given' } });
    expect((await patch('v2', { spec: { x: null } })).body.spec).toEqual(expected);
  });

  it('has the same result as a dry run', async () => {
    const { define, create, patch } = await widgets(convert);
    await define(stored('of v1'), other);
    expect((await create('v2', { spec: { own: 'lost' } }, '?dryRun=All')).body.spec).toEqual(expected);
    const { metadata } = (await create('v2', { spec: { x: 'given' } })).body;
    const { body } = await patch('v2', { spec: { x: null, own: 'lost' } }, '?dryRun=All');
    expect([body.spec, body.metadata.resourceVersion]).toEqual([expected, metadata.resourceVersion]);
  });

  it('stores no defaults when it only scales', async () => {
    const { define, create, patch } = await widgets(convert);
    const subresources = { scale: { specReplicasPath: '.spec.size', statusReplicasPath: '.status.size' } };
    await define(stored(), { ...other, subresources });
    await create('v1', { spec: { size: 1 } });
    expect((await patch('v2', { spec: { replicas: 2 } }, '/scale')).status).toBe(200);
    expect((await patch('v1', {})).body.spec).toEqual({ size: 2 });
  });

  it.each(['v1', 'v2'])('moves an unchanged object to a new storage version once, through %s', async (name) => {
    const { define, create, patch } = await widgets(convert);
    const [v1, v2] = [version('v1', spec({})), version('v2', spec({}))];
    await define(v1, v2);
    const created = (await create('v1', { spec: {} })).body.metadata.resourceVersion;
    const touch = async (): Promise<string> => (await patch(name, {})).body.metadata.resourceVersion;
    expect(await touch()).toBe(created);
    await define(v2, v1);
    const moved = await touch();
    expect(moved).not.toBe(created);
    expect(await touch()).toBe(moved);
  });
});

it('a create shows and selects by the default status, but does not store it', async () => {
  const { call, define, create, get } = await widgets();
  const withPhase = (phase: string): object =>
    version('v1', struct({ status: struct({ phase: text(phase) }, { default: {} }) }), {
      selectableFields: [{ jsonPath: '.status.phase' }],
    });
  await define(withPhase('New'));
  for (const query of ['?dryRun=All', ''])
    expect((await create('v1', { status: { phase: 'given' } }, query)).body.status).toEqual({ phase: 'New' });
  expect((await call('GET', `${widgetsPath('v1')}?fieldSelector=status.phase%3DNew`)).body.items).toHaveLength(1);
  await define(withPhase('Pending'));
  expect((await get('v1')).body.status).toEqual({ phase: 'Pending' });
});

it.each([
  ['labels', 'metadata.labels'],
  ['annotations', 'metadata.annotation'],
])('a webhook cannot add invalid %s', async (key, path) => {
  const { define, create } = await widgets((one) => ({ ...one, metadata: { ...one.metadata, [key]: { 'a b': '' } } }));
  await define(version('v1', spec({})), version('v2', spec({})));
  for (const query of ['?dryRun=All', '']) {
    const { status, body } = await create('v2', {}, query);
    expect(status).toBe(500);
    expect(body.message).toContain(`returned invalid metadata: ${path}: Invalid value: "a b": name part must`);
  }
});
