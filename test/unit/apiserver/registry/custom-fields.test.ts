import { describe, expect, it, vi } from 'vitest';
import type { Outbound } from '../../../../src/apiserver/outbound/index.ts';
import { decodeRecord, encodeBody, stampRecord } from '../../../../src/protocol/storage/records.ts';
import { type TestApp, testApp } from '../../../support/app.ts';
import { useTinyPages } from '../../../support/tiny-pages.ts';

vi.stubGlobal('IdentityTransformStream', TransformStream);

const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const widgets = (version: string): string => `/apis/acme.io/${version}/namespaces/default/widgets`;
const MERGE = { 'content-type': 'application/merge-patch+json' };

/** v1 has `hostPort`, v2 `host` and `port`. */
const webhook: Outbound = async ({ body }) => {
  const { request, ...review } = JSON.parse(await new Response(body).text());
  const apiVersion = request.desiredAPIVersion;
  const convertedObjects = request.objects.map(({ host, port = '', hostPort, ...rest }: Record<string, string>) => {
    if (hostPort === undefined) return { ...rest, apiVersion, hostPort: `${host}:${port}` };
    return { ...rest, apiVersion, host: hostPort.split(':')[0], port: hostPort.split(':')[1] };
  });
  return Response.json({ ...review, response: { uid: request.uid, result: { status: 'Success' }, convertedObjects } });
};

function version(name: string, fields: string[], selectable: string[]): object {
  const properties = Object.fromEntries(fields.map((field) => [field, { type: 'string' }]));
  const selectableFields = selectable.map((field) => ({ jsonPath: `.${field}` }));
  const schema = { openAPIV3Schema: { type: 'object', properties } };
  return { name, served: true, storage: name === 'v1', schema, selectableFields };
}

const SPLIT = ['host', 'port'];

async function appWith(spec: object, writer: string): Promise<TestApp> {
  const app = await testApp(['default'], webhook);
  const names = { plural: 'widgets', kind: 'Widget' };
  const definition = {
    metadata: { name: 'widgets.acme.io' },
    spec: { group: 'acme.io', scope: 'Namespaced', names, ...spec },
  };
  expect((await app.call('POST', DEFINITIONS, definition)).status).toBe(201);
  const samples = { w0: ['two', '80'], w1: ['one', '80'], w10: ['two', ''], w2: ['one', '8080'], w3: ['three', '80'] };
  for (const [name, [host, port]] of Object.entries(samples)) {
    const widget = { apiVersion: `acme.io/${writer}`, kind: 'Widget', metadata: { name }, host, port };
    expect((await app.call('POST', widgets(writer), widget)).status).toBe(201);
  }
  return app;
}

/** Each makes the same objects, whose fields are selectable in v2. */
const setups: Record<string, () => Promise<TestApp>> = {
  'a conversion webhook': () =>
    appWith(
      {
        versions: [version('v1', ['hostPort'], ['hostPort']), version('v2', SPLIT, SPLIT)],
        conversion: {
          strategy: 'Webhook',
          webhook: { clientConfig: { url: 'https://convert.test/' }, conversionReviewVersions: ['v1'] },
        },
      },
      'v2',
    ),
  'fields that the version of the writer does not declare': () =>
    appWith({ versions: [version('v1', SPLIT, []), version('v2', SPLIT, SPLIT)] }, 'v1'),
  'fields that became selectable after the write': async () => {
    const app = await appWith({ versions: [version('v1', SPLIT, [])] }, 'v1');
    const spec = { versions: [version('v1', SPLIT, SPLIT), version('v2', SPLIT, SPLIT)] };
    expect((await app.call('PATCH', `${DEFINITIONS}/widgets.acme.io`, { spec }, MERGE)).status).toBe(200);
    return app;
  },
};

const namesIn = (list: { items: { metadata: { name: string } }[] }): string[] =>
  list.items.map(({ metadata }) => metadata.name);
const select = async (app: TestApp, query: string, method = 'GET', at = 'v2') =>
  (await app.call(method, `${widgets(at)}?fieldSelector=${query}`)).body;

async function eventsOf(app: TestApp, query: string, count: number): Promise<string[]> {
  const response = await app.fetch(new Request(`https://test${widgets('v2')}?watch=1&fieldSelector=${query}`));
  let text = '';
  for await (const chunk of response.body!.pipeThrough(new TextDecoderStream())) {
    text += chunk;
    if (text.split('\n').length > count) break;
  }
  const events = text.trimEnd().split('\n');
  return events
    .map((line) => JSON.parse(line))
    .map(({ type, object }) => `${type} ${object.metadata.name} ${object.host}:${object.port}`);
}

describe.each(Object.entries(setups))('field selectors with %s', (_, setup) => {
  it('select in lists, whatever the size of a page', async () => {
    const app = await setup();
    for (const prepare of [() => {}, () => useTinyPages(app.keyspace)]) {
      prepare();
      expect(namesIn(await select(app, 'host=one'))).toEqual(['w1', 'w2']);
      expect(namesIn(await select(app, 'host=one,port=80'))).toEqual(['w1']);
      expect(namesIn(await select(app, 'host!=one,metadata.name!=w0'))).toEqual(['w10', 'w3']);
      expect(namesIn(await select(app, 'port='))).toEqual(['w10']);
      expect(namesIn(await select(app, 'port!='))).toEqual(['w0', 'w1', 'w2', 'w3']);
      expect(namesIn(await select(app, 'host=none'))).toEqual([]);
      const first = await select(app, 'port=80&limit=2');
      const second = await select(app, `port=80&limit=2&continue=${first.metadata.continue}`);
      expect([namesIn(first), namesIn(second), second.metadata.continue]).toEqual([['w0', 'w1'], ['w3'], '']);
    }
  });

  it('delete only what they select', async () => {
    const app = await setup();
    expect(namesIn(await select(app, 'host!=one', 'DELETE'))).toEqual(['w0', 'w10', 'w3']);
    expect(namesIn(await select(app, ''))).toEqual(['w1', 'w2']);
  });

  it('report in watches what enters and leaves the selection', async () => {
    const app = await setup();
    expect(await eventsOf(app, 'host=one', 2)).toEqual(['ADDED w1 one:80', 'ADDED w2 one:8080']);
    const { resourceVersion } = (await select(app, '')).metadata;
    const changes = [
      ['w3', { port: '81' }],
      ['w1', { port: '81' }],
      ['w10', { host: 'one' }],
      ['w2', { host: 'two' }],
    ] as const;
    for (const [name, patch] of changes) await app.call('PATCH', `${widgets('v2')}/${name}`, patch, MERGE);
    for (const name of ['w0', 'w1']) await app.call('DELETE', `${widgets('v2')}/${name}`);
    expect(await eventsOf(app, `host=one&resourceVersion=${resourceVersion}`, 4)).toEqual([
      'MODIFIED w1 one:81',
      'ADDED w10 one:',
      'DELETED w2 one:8080',
      'DELETED w1 one:81',
    ]);
  });
});

it('selects by a field of the storage version what was written in another', async () => {
  const app = await setups['a conversion webhook']!();
  expect(namesIn(await select(app, 'hostPort=one:8080', 'GET', 'v1'))).toEqual(['w2']);
});

it('deletes a collection through a conversion webhook when metadata is decoded lazily, as from a replica', async () => {
  const app = await setups['a conversion webhook']!();
  const list = app.keyspace.list.bind(app.keyspace);
  app.keyspace.list = async (request) => {
    const page = await list(request);
    const records = page.records.map(({ key, meta, value, createRevision, modRevision }) =>
      decodeRecord(stampRecord(encodeBody(key, meta, value), createRevision, modRevision)),
    );
    return { ...page, records };
  };
  expect(namesIn(await select(app, 'host=one', 'DELETE'))).toEqual(['w1', 'w2']);
  expect(namesIn(await select(app, ''))).toEqual(['w0', 'w10', 'w3']);
});
