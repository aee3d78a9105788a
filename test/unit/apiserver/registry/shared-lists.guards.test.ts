/** Requests that share a page of a list also share its encoded bodies. Each must still get its own response. */
import { expect, it } from 'vitest';
import type { Outbound } from '../../../../src/apiserver/outbound/index.ts';
import { ListMemory, SharedLists } from '../../../../src/keyspace/layers/shared-lists.ts';
import { wrap } from '../../../../src/keyspace/shared/view.ts';
import type { ListPage, ListRequest } from '../../../../src/protocol/storage/keyspace.ts';
import { type Answer, type TestApp, testApp } from '../../../support/app.ts';
import { memoryKeyspace } from '../../../support/memory-keyspace.ts';
import { viewOf } from '../../../support/view.ts';

const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';
const WIDGETS = '/apis/acme.io/v1/widgets';
const TABLE = { accept: 'application/json;as=Table;g=meta.k8s.io;v=v1' };
const METADATA = { accept: 'application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1' };

interface Cluster extends TestApp {
  now: number;
  /** The bodies that the cache holds for the last page. */
  bodies(): Uint8Array[];
  /** Holds back the next list of a prefix. Resolves, once that has arrived, to the function that lets it go on. */
  hold(prefix: string): Promise<() => void>;
}

/** The API over the layer that shares lists, with a held clock. */
async function cluster(outbound?: Outbound): Promise<Cluster> {
  const store = memoryKeyspace();
  const replica = async ({ known, ...request }: ListRequest): Promise<ListPage> => {
    const page = await store.list(request);
    return known === page.revision ? { ...page, records: [], unchanged: true } : page;
  };
  const shared = new SharedLists({ list: replica }, new ListMemory(), { keep: () => {}, timeout: () => () => {} });
  let held: { prefix: string; arrived: (release: () => void) => void } | undefined;
  let last: ListPage | undefined;
  const list = async (request: ListRequest): Promise<ListPage> => {
    if (held?.prefix === request.prefix) {
      const { arrived } = held;
      held = undefined;
      await new Promise<void>(arrived);
    }
    last = await shared.list(request);
    return last;
  };
  const view = viewOf(store);
  const records = wrap(view.records, { list });
  const app: Cluster = {
    ...(await testApp([], outbound, {}, { keyspace: () => ({ ...view, records }), now: () => new Date(app.now) })),
    now: Date.UTC(2027, 0, 1),
    bodies: () => [...last!.responses!.values()].map(({ body }) => body),
    hold: (prefix) => new Promise((arrived) => (held = { prefix, arrived })),
  };
  return app;
}

async function withConfigMap(): Promise<Cluster> {
  const app = await cluster();
  await app.call('POST', '/api/v1/namespaces', { metadata: { name: 'default' } });
  await app.call('POST', CONFIG_MAPS, { metadata: { name: 'a' }, data: { key: 'value' } });
  return app;
}

async function define(app: Cluster, version: object, spec: object = {}): Promise<void> {
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
  const versions = [
    { name: 'v1', served: true, storage: true, schema, ...version },
    { name: 'v2', served: true, storage: false, schema },
  ];
  const { status } = await app.call('POST', DEFINITIONS, {
    metadata: { name: 'widgets.acme.io' },
    spec: { group: 'acme.io', scope: 'Cluster', names: { plural: 'widgets', kind: 'Widget' }, versions, ...spec },
  });
  expect(status).toBe(201);
}

it('identical lists share one body', async () => {
  const app = await withConfigMap();
  await app.call('GET', CONFIG_MAPS);
  const [first] = app.bodies();
  await app.call('GET', CONFIG_MAPS);
  expect(app.bodies()).toHaveLength(1);
  expect(app.bodies()[0]).toBe(first);
});

it('each form of a list has its own body', async () => {
  const { call, fetch } = await withConfigMap();
  const text = async (query: string, accept = 'application/json'): Promise<string> =>
    (await fetch(new Request(`https://test${CONFIG_MAPS}${query}`, { headers: { accept } }))).text();
  expect(await text('')).toMatch(/^\{"kind":"ConfigMapList"/);
  expect(await text('?pretty=true')).toMatch(/^\{\n {2}"kind"/);
  expect(await text('', 'application/vnd.kubernetes.protobuf')).toMatch(/^k8s/);
  expect((await call('GET', CONFIG_MAPS, undefined, METADATA)).body.kind).toBe('PartialObjectMetadataList');
  const kindInRow = async (include: string): Promise<string | undefined> =>
    (await call('GET', `${CONFIG_MAPS}?includeObject=${include}`, undefined, TABLE)).body.rows[0].object?.kind;
  expect([await kindInRow('Object'), await kindInRow('None')]).toEqual(['ConfigMap', undefined]);
});

it('each version of a resource has its own body', async () => {
  const app = await cluster();
  await define(app, {});
  for (const apiVersion of ['acme.io/v1', 'acme.io/v2'])
    expect((await app.call('GET', `/apis/${apiVersion}/widgets`)).body.apiVersion).toBe(apiVersion);
});

it('the ages in a table follow the clock', async () => {
  const app = await withConfigMap();
  const age = async (): Promise<string> => (await app.call('GET', CONFIG_MAPS, undefined, TABLE)).body.rows[0].cells[2];
  expect(await age()).toBe('0s');
  app.now += 5_000;
  expect(await age()).toBe('5s');
});

it('a request that outlasts its definition leaves no body for the next definition of that name', async () => {
  const app = await cluster();
  const column = (name: string): object => ({ additionalPrinterColumns: [{ name, type: 'string', jsonPath: '.a' }] });
  const columnsOf = ({ body }: Answer): string[] => body.columnDefinitions.map(({ name }: { name: string }) => name);
  await define(app, column('Old'));
  const holding = app.hold('/registry/acme.io/widgets/');
  const slow = app.call('DELETE', WIDGETS, undefined, TABLE);
  const release = await holding;
  await app.call('DELETE', `${DEFINITIONS}/widgets.acme.io`);
  const merge = { 'content-type': 'application/merge-patch+json' };
  await app.call('PATCH', `${DEFINITIONS}/widgets.acme.io`, { metadata: { finalizers: null } }, merge);
  await define(app, column('New'));
  release();
  expect((await slow).status).toBe(200);
  expect(columnsOf(await app.call('GET', WIDGETS, undefined, TABLE))).toEqual(['Name', 'New']);
});

it('a list shows what its own call of the conversion webhook gave', async () => {
  let color = 'red';
  const app = await cluster(async ({ body }) => {
    const { request, ...review } = JSON.parse(await new Response(body).text());
    const { uid, objects, desiredAPIVersion: apiVersion } = request;
    const convertedObjects = objects.map((object: object) => ({ ...object, apiVersion, color }));
    return Response.json({ ...review, response: { uid, result: { status: 'Success' }, convertedObjects } });
  });
  const webhook = { conversionReviewVersions: ['v1'], clientConfig: { url: 'https://hook.test/convert' } };
  await define(app, {}, { conversion: { strategy: 'Webhook', webhook } });
  await app.call('POST', WIDGETS, { apiVersion: 'acme.io/v1', kind: 'Widget', metadata: { name: 'a' } });
  const listed = async (): Promise<string> => (await app.call('GET', '/apis/acme.io/v2/widgets')).body.items[0].color;
  expect(await listed()).toBe('red');
  color = 'blue';
  expect(await listed()).toBe('blue');
});
