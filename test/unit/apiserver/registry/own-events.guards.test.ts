/** Watches of one isolate share streams and encoded bytes. Each must still get exactly its own events. */
import { setImmediate as turn } from 'node:timers/promises';
import { afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { encodedOnce } from '../../../../src/apiserver/registry/watch/encoded-events.ts';
import { type Change, type EventFormat, encodeChanges } from '../../../../src/apiserver/registry/watch/format.ts';
import { WebSocketTransport } from '../../../../src/apiserver/registry/watch/transports.ts';
import { builtins } from '../../../../src/machinery/api/resource.ts';
import { sharingApp } from '../../../faults/watches/memory.ts';
import { decodeProtobufEvent } from '../../../faults/watches/protobuf.ts';
import { BY_WEBHOOK, conversionWebhook } from './widgets.ts';

vi.stubGlobal('IdentityTransformStream', TransformStream);

const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const CONFIGMAPS = '/api/v1/namespaces/default/configmaps';
const MERGE = { 'content-type': 'application/merge-patch+json' };

let app: Awaited<ReturnType<typeof sharingApp>>;
let watches = new AbortController();

beforeAll(async () => {
  const swapped = conversionWebhook(({ spec, ...rest }) => ({ ...rest, spec: { node: spec.owner, owner: spec.node } }));
  app = await sharingApp(['default'], {}, swapped);
});

afterEach(() => {
  watches.abort();
  watches = new AbortController();
});

/** Nothing in memory takes more than a few turns of the event loop. */
async function settle(): Promise<void> {
  for (let i = 0; i < 20; i++) await turn();
}

async function write(method: 'POST' | 'PATCH', path: string, body: object): Promise<void> {
  const { status } = await app.call(method, path, body, method === 'PATCH' ? MERGE : {});
  expect(status).toBe(method === 'POST' ? 201 : 200);
}

/** The result reads nothing before its first call, and then returns the events since its last. */
async function watch(path: string, query: Record<string, string> = {}): Promise<() => Promise<string[]>> {
  const url = `https://test${path}?${new URLSearchParams({ watch: '1', ...query })}`;
  const response = await app.fetch(new Request(url, { signal: watches.signal }));
  expect(response.status).toBe(200);
  const body = response.body!;
  const chunks: Uint8Array[] = [];
  const end: string[] = [];
  const sink = new WritableStream({ write: (chunk) => void chunks.push(chunk), close: () => void end.push('the end') });
  return async () => {
    if (!body.locked) body.pipeTo(sink).catch(() => undefined);
    await settle();
    const events: string[] = Buffer.concat(chunks.splice(0)).toString().split('\n').slice(0, -1);
    return [
      ...events.map((line) => JSON.parse(line)).map(({ type, object }) => `${type} ${object.metadata.name}`),
      ...end,
    ];
  };
}

function version(name: string, selectable: string[]): object {
  const spec = { type: 'object', properties: { node: { type: 'string' }, owner: { type: 'string' } } };
  const schema = { openAPIV3Schema: { type: 'object', properties: { spec } } };
  const selectableFields = selectable.map((field) => ({ jsonPath: `.spec.${field}` }));
  return { name, served: true, storage: name === 'v1', schema, selectableFields };
}

/** Defines a resource in a group of its own, with selectable fields, and creates objects of it. */
async function define(group: string, specs: Record<string, object>) {
  const names = { plural: 'widgets', kind: 'Widget' };
  const spec = { group, scope: 'Cluster', names, versions: [version('v1', ['node', 'owner'])] };
  await write('POST', DEFINITIONS, { metadata: { name: `widgets.${group}` }, spec });
  const path = `/apis/${group}/v1/widgets`;
  for (const [name, spec] of Object.entries(specs))
    await write('POST', path, { apiVersion: `${group}/v1`, kind: 'Widget', metadata: { name }, spec });
  return { path, change: (spec: object) => write('PATCH', `${DEFINITIONS}/widgets.${group}`, { spec }) };
}

describe('watches with different field selectors on a changed definition', () => {
  const [node, owner] = ['n1', 'ann'];

  it('get their own initial events', async () => {
    const { path, change } = await define('initial.test', {
      a: { node, owner },
      b: { node },
      c: { owner },
      d: { node, owner },
    });
    await change({ names: { shortNames: ['w'] } });
    const initial = async (fieldSelector: string) => (await watch(path, { fieldSelector }))();
    expect(await initial('spec.node!=')).toEqual(['ADDED a', 'ADDED b', 'ADDED d']);
    expect(await initial('spec.node!=')).toEqual(['ADDED a', 'ADDED b', 'ADDED d']);
    expect(await initial('spec.owner!=')).toEqual(['ADDED a', 'ADDED c', 'ADDED d']);
  });

  it('get their own types of events', async () => {
    const names = Array.from({ length: 20 }, (_, i) => `w${i}`);
    const { path, change } = await define(
      'types.test',
      Object.fromEntries(names.map((name) => [name, { node, owner }])),
    );
    await change({ names: { shortNames: ['w'] } });
    const byNode = await watch(path, { fieldSelector: 'spec.node!=' });
    const byOwner = await watch(path, { fieldSelector: 'spec.owner!=' });
    await Promise.all([byNode(), byOwner()]);
    for (let round = 0; round < 8; round++) {
      const nodeOf = (i: number) => (i % 2 === 1 && round % 2 === 0 ? null : `m${round}`);
      await Promise.all(names.map((name, i) => write('PATCH', `${path}/${name}`, { spec: { node: nodeOf(i) } })));
    }
    const counts = (events: string[]) =>
      Object.entries(Object.groupBy(events, (event) => event.split(' ')[0]!)).map(
        ([type, all]) => `${all!.length} ${type}`,
      );
    expect(counts(await byOwner())).toEqual(['160 MODIFIED']);
    expect(counts(await byNode()).sort()).toEqual(['40 ADDED', '40 DELETED', '80 MODIFIED']);
  });
});

it('sends a slow reader nothing that was written after its definition changed', async () => {
  const { path, change } = await define('late.test', { a: { node: 'n1' } });
  const events = await watch(path);
  await settle();
  await write('PATCH', `${path}/a`, { spec: { owner: 'ann' } });
  await change({ versions: [version('v1', ['node']), version('v2', [])] });
  await write('PATCH', '/apis/late.test/v2/widgets/a', { spec: { owner: 'bob' } });
  await settle();
  expect(await events()).toEqual(['ADDED a', 'MODIFIED a', 'the end']);
});

it('ends a watch by a field before it sends what a changed definition has indexed', async () => {
  const { path, change } = await define('overtaken.test', { a: { node: 'n1' }, b: { node: 'n1' } });
  const [on, off] = [
    await watch(path, { fieldSelector: 'spec.node=n1' }),
    await watch(path, { fieldSelector: 'spec.node!=n1' }),
  ];
  await write('PATCH', `${path}/b`, { spec: { node: 'n2' } });
  expect([await on(), await off()]).toEqual([['ADDED a', 'ADDED b', 'DELETED b'], ['ADDED b']]);
  app.stallStreams('/widgets.overtaken.test');
  await change({ versions: [version('v1', ['node']), version('v2', [])] });
  // The index loses the node, because this version does not declare it.
  await write('PATCH', '/apis/overtaken.test/v2/widgets/a', { spec: { owner: 'bob' } });
  expect([await on(), await off()]).toEqual([['the end'], ['the end']]);
});

it('ends a watch by a field before it sends what a new conversion webhook has indexed', async () => {
  const { path, change } = await define('hooked.test', { a: { node: 'n1' }, b: { node: 'n1' } });
  await change({ names: { shortNames: ['h'] } });
  const [on, off] = [
    await watch(path, { fieldSelector: 'spec.node=n1' }),
    await watch(path, { fieldSelector: 'spec.node!=n1' }),
  ];
  await write('PATCH', `${path}/b`, { spec: { node: 'n2' } });
  expect([await on(), await off()]).toEqual([['ADDED a', 'ADDED b', 'DELETED b'], ['ADDED b']]);
  app.stallStreams('/widgets.hooked.test');
  const versions = [false, true].map((storage, i) => ({ ...version(`v${i + 1}`, ['node']), storage }));
  await change({ versions, conversion: BY_WEBHOOK });
  // The index now has the owner as the node, while the node in v1 stays the same.
  await write('PATCH', `${path}/a`, { spec: { owner: 'bob' } });
  expect([await on(), await off()]).toEqual([['the end'], ['the end']]);
});

it('sends a slow watch by a field the deletions that its definition took along', async () => {
  const { path } = await define('gone.test', { a: { node: 'n1' } });
  const events = await watch(path, { fieldSelector: 'spec.node=n1' });
  await settle();
  expect((await app.call('DELETE', `${DEFINITIONS}/widgets.gone.test`)).status).toBe(200);
  expect(await events()).toEqual(['ADDED a', 'DELETED a', 'the end']);
});

it('ends a watch that can no longer learn of a change of its definition', async () => {
  const { path } = await define('lost.test', { a: { node: 'n1' } });
  const events = await watch(path);
  expect(await events()).toEqual(['ADDED a']);
  app.loseStreams('/widgets.lost.test');
  expect(await events()).toEqual(['the end']);
});

it('keeps a watch for a name that spells a selector apart from the watches with that selector', async () => {
  const selector = { labels: [{ op: 'in', key: 'app', values: ['shop'] }], fields: [] };
  const name = ` ${JSON.stringify(selector)}`.replaceAll(',', '\\,');
  const byName = await watch(CONFIGMAPS, { fieldSelector: `metadata.name=${name}` });
  await byName();
  const byLabel = await watch(CONFIGMAPS, { labelSelector: 'app=shop' });
  await byLabel();
  await write('POST', CONFIGMAPS, { metadata: { name: 'cart', labels: { app: 'shop' } } });
  expect([await byLabel(), await byName()]).toEqual([['ADDED cart'], []]);
});

it('keeps watches with different selectors apart', async () => {
  const [ann, bob] = [
    await watch(CONFIGMAPS, { labelSelector: 'owner=ann' }),
    await watch(CONFIGMAPS, { labelSelector: 'owner=bob' }),
  ];
  await Promise.all([ann(), bob()]);
  for (const owner of ['ann', 'bob']) await write('POST', CONFIGMAPS, { metadata: { name: owner, labels: { owner } } });
  expect([await ann(), await bob()]).toEqual([['ADDED ann'], ['ADDED bob']]);
});

it('keeps watches of different namespaces apart', async () => {
  const paths = ['north', 'south'].map((name) => `/api/v1/namespaces/${name}/configmaps`);
  for (const name of ['north', 'south']) await write('POST', '/api/v1/namespaces', { metadata: { name } });
  const [north, south] = [await watch(paths[0]!), await watch(paths[1]!)];
  await Promise.all([north(), south()]);
  for (const [i, path] of paths.entries()) await write('POST', path, { metadata: { name: `c${i}` } });
  expect([await north(), await south()]).toEqual([['ADDED c0'], ['ADDED c1']]);
});

it('gives a watch of one name only that object from the stream of its collection, also when it reads late', async () => {
  const path = '/api/v1/namespaces/default/secrets';
  const all = await watch(path);
  await all();
  const prompt = await watch(path, { fieldSelector: 'metadata.name=mine' });
  const late = await watch(path, { fieldSelector: 'metadata.name=mine' });
  await prompt();
  for (const name of ['mine', 'mine-too', 'other']) await write('POST', path, { metadata: { name } });
  await write('PATCH', `${path}/mine`, { stringData: { a: 'b' } });
  expect(await all()).toEqual(['ADDED mine', 'ADDED mine-too', 'ADDED other', 'MODIFIED mine']);
  expect(await prompt()).toEqual(['ADDED mine', 'MODIFIED mine']);
  expect(await late()).toEqual(['ADDED mine', 'MODIFIED mine']);
});

describe('encoded events', () => {
  const resource = builtins.get('v1')!.get('events')!;
  const json: EventFormat = { mediaType: 'application/json', as: undefined };
  const protobuf: EventFormat = { ...json, mediaType: 'application/vnd.kubernetes.protobuf' };
  let changes: Change[];

  beforeAll(async () => {
    for (const name of ['a', 'b', 'c', 'd']) {
      const event = {
        metadata: { name },
        involvedObject: { namespace: 'default' },
        firstTimestamp: '1970-01-01T00:00:01Z',
      };
      await write('POST', '/api/v1/namespaces/default/events', event);
    }
    const { records } = await app.keyspace.list({
      prefix: `${resource.storage!.prefix}/`,
      limit: 0,
      consistency: { type: 'any' },
    });
    changes = records.map((record) => ({ type: 'added', record }));
  });

  it('are shared only if every input is the same', () => {
    const [a, b, c, d] = changes as [Change, Change, Change, Change];
    const as = { group: 'meta.k8s.io', version: 'v1', kind: 'Table' };
    const table = { includeObject: 'Metadata', columns: false, second: 2 } as const;
    const formats: EventFormat[] = [
      protobuf,
      { ...json, as: { ...as, kind: 'PartialObjectMetadata' } },
      { ...json, as, table },
      { ...json, as: { ...as, version: 'v1beta1' }, table },
      { ...json, as, table: { ...table, includeObject: 'Object' } },
      { ...json, as, table: { ...table, columns: true } },
      { ...json, as, table: { ...table, second: 3 } },
    ];
    const inputs: Parameters<typeof encodeChanges>[] = [
      [[a, b, d], resource, json],
      [[a, c, d], resource, json],
      [[a, { ...b, type: 'deleted' }, d], resource, json],
      // As in another tenant: the same key and revision, with other content.
      [[a, { ...b, record: { ...c.record, key: b.record.key, modRevision: b.record.modRevision } }, d], resource, json],
      [[a, b, d], builtins.get('events.k8s.io/v1')!.get('events')!, json],
      ...formats.map((format): Parameters<typeof encodeChanges> => [[a, b, d], resource, format]),
    ];
    const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');
    const expected = inputs.map((input) => text(encodeChanges(...input)));
    expect(new Set(expected).size).toBe(inputs.length);
    expect(inputs.map((input) => text(encodedOnce(...input).bytes))).toEqual(expected);
    expect(encodedOnce([{ ...a }], resource, { ...json })).toBe(encodedOnce([a], resource, json));
  });

  it('go over a WebSocket as one message each, which in protobuf has no length before it', async () => {
    const messages: Uint8Array[] = [];
    const socket = { send: (message: Uint8Array) => messages.push(message) } as unknown as WebSocket;
    await new WebSocketTransport(socket, false).write(encodeChanges(changes, resource, protobuf));
    expect(messages).toHaveLength(4);
    const events = messages.map((message) => decodeProtobufEvent(Buffer.from(message)));
    expect(events.map(({ type, object }) => `${type} ${object.metadata.name}`)).toEqual([
      'ADDED a',
      'ADDED b',
      'ADDED c',
      'ADDED d',
    ]);
  });
});
