import { createHash } from 'node:crypto';
import { gunzipSync } from 'node:zlib';
import { afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import type { AuditEvent } from '../../../../src/apiserver/audit/event.ts';
import { Auditor } from '../../../../src/apiserver/audit/index.ts';
import { parseAuditPolicy } from '../../../../src/apiserver/config/audit/policy.ts';
import { FlowControl } from '../../../../src/apiserver/flowcontrol/index.ts';
import { Metrics } from '../../../../src/apiserver/metrics/metrics.ts';
import type { Outbound } from '../../../../src/apiserver/outbound/index.ts';
import { STALLED_BYTES } from '../../../../src/apiserver/request/streamed-response.ts';
import type { KubeObject } from '../../../../src/machinery/api/object.ts';
import { encodeProtobuf } from '../../../../src/machinery/codec/protobuf/protobuf.ts';
import { CompactedError, type ListPage, type ListRequest } from '../../../../src/protocol/storage/keyspace.ts';
import { isolateMemory } from '../../../../src/util/memory-budget.ts';
import { type TestApp, testApp } from '../../../support/app.ts';

const MAPS = '/api/v1/namespaces/default/configmaps';
const WIDGETS = '/apis/example.test/v2/widgets';
const FLOWS = '/apis/flowcontrol.apiserver.k8s.io/v1';
const [JSON_TYPE, YAML, PROTOBUF] = ['application/json', 'application/yaml', 'application/vnd.kubernetes.protobuf'];
const TABLE = ';as=Table;g=meta.k8s.io;v=v1';
const PARTIAL = ';as=PartialObjectMetadataList;g=meta.k8s.io;v=v1';
const COUNT = 9;

const metrics = new Metrics(new Date());
const flowControl = new FlowControl(600, { now: Date.now, metrics: metrics.flows });
const audited: AuditEvent[] = [];
let app: TestApp;
let readPage: TestApp['keyspace']['list'];
let conversionMark = 'a';

const webhook: Outbound = async ({ body }) => {
  const { request, ...review } = JSON.parse(await new Response(body).text());
  const converted = { apiVersion: request.desiredAPIVersion, conversionMark };
  const convertedObjects = request.objects.map((object: object) => ({ ...object, ...converted }));
  return Response.json({ ...review, response: { uid: request.uid, result: { status: 'Success' }, convertedObjects } });
};

async function create(path: string, name: string, rest: object): Promise<void> {
  expect(await app.call('POST', path, { metadata: { name }, ...rest })).toMatchObject({ status: 201 });
}

async function defineWidgets(): Promise<void> {
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
  const clientConfig = { url: 'https://conversion.test/' };
  await create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', 'widgets.example.test', {
    spec: {
      group: 'example.test',
      scope: 'Cluster',
      names: { plural: 'widgets', kind: 'Widget' },
      versions: ['v1', 'v2'].map((name) => ({ name, served: true, storage: name === 'v1', schema })),
      conversion: { strategy: 'Webhook', webhook: { conversionReviewVersions: ['v1'], clientConfig } },
    },
  });
}

async function createSamples(i: number): Promise<void> {
  const name = `item-${i}`;
  // The first is longer than a chunk of the response.
  const data = { text: `é <${i}> "quoted"\n\n`, zeros: '0x'.repeat(i === 0 ? 100_000 : 100) };
  await create(MAPS, name, { metadata: { name, labels: { odd: String(i % 2) } }, data });
  await create('/apis/example.test/v1/widgets', name, { apiVersion: 'example.test/v1', kind: 'Widget', data });
  await create('/api/v1/namespaces/default/events', name, { involvedObject: { namespace: 'default' }, message: name });
  const resourceRules = [{ verbs: ['list'], apiGroups: ['*'], resources: ['*'], namespaces: ['*'] }];
  const rules = [{ subjects: [{ kind: 'Group', group: { name: '*' } }], resourceRules }];
  const spec = { matchingPrecedence: 100 - i, priorityLevelConfiguration: { name: 'lists' }, rules };
  await create(`${FLOWS}/flowschemas`, name, { spec });
}

beforeAll(async () => {
  const rules = [{ level: 'RequestResponse', verbs: ['list'], omitStages: ['RequestReceived'] }];
  const policy = parseAuditPolicy(JSON.stringify({ apiVersion: 'audit.k8s.io/v1', kind: 'Policy', rules }));
  const auditor = new Auditor(policy, [{ write: (event) => void audited.push(event) }], metrics);
  const now = new Date();
  app = await testApp(['default'], webhook, {}, { auditor, metrics, flowControl, now: () => now });
  readPage = app.keyspace.list.bind(app.keyspace);
  const spec = { type: 'Limited', limited: { limitResponse: { type: 'Reject' } } };
  await create(`${FLOWS}/prioritylevelconfigurations`, 'lists', { spec });
  await defineWidgets();
  for (let i = 0; i < COUNT; i++) await createSamples(i);
});

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
  audited.length = 0;
  expect(isolateMemory.usage).toMatchObject({ reserved: 0, queued: 0 });
});

/** From now on pages hold few records. Returns the requests for them. */
function smallPages(inspect: (page: ListPage, request: ListRequest) => void = () => undefined): ListRequest[] {
  const requests: ListRequest[] = [];
  vi.spyOn(app.keyspace, 'list').mockImplementation(async (request) => {
    requests.push(request);
    const page = await readPage({ ...request, maxBytes: request.keysOnly ? 200 : 1_800 });
    inspect(page, request);
    return page;
  });
  return requests;
}

const get = (path: string, accept = JSON_TYPE, headers = {}, signal: AbortSignal | null = null) =>
  app.fetch(new Request(`https://test${path}`, { headers: { accept, ...headers }, signal }));
const digest = (bytes: Uint8Array) => createHash('sha256').update(bytes).digest('hex');
const bodyOf = async (...request: Parameters<typeof get>) => (await get(...request)).bytes();

/** Reads the head and the start of the first item. The result reads on and gives the whole body. */
async function begin(response: Response): Promise<() => Promise<Uint8Array>> {
  const chunks = response.body![Symbol.asyncIterator]();
  const start = [(await chunks.next()).value, (await chunks.next()).value];
  return async () => Buffer.concat([...start, ...(await Array.fromAsync(chunks))]);
}

/** Resolves once the budget has taken back all pages. */
async function demandAllMemory(): Promise<void> {
  (await isolateMemory.reserve(isolateMemory.limit, { kind: 'page' })).release();
  expect(isolateMemory.usage.reserved).toBeLessThanOrEqual(STALLED_BYTES);
}

describe.each([MAPS, WIDGETS, '/apis/events.k8s.io/v1/events'])('%s', (path) => {
  const text = [JSON_TYPE, YAML].flatMap((type) => [type, type + TABLE, type + PARTIAL]);
  const forms = [...text, PROTOBUF + PARTIAL, ...(path === WIDGETS ? [] : [PROTOBUF])];

  test.each(forms)('streamed as %s equals the whole body', async (accept) => {
    for (const query of [
      '',
      'pretty=true&includeObject=Object',
      'limit=7',
      `limit=${COUNT}`,
      'limit=4&labelSelector=odd!=1',
    ]) {
      vi.restoreAllMocks();
      const reads = vi.spyOn(app.keyspace, 'list');
      const whole = await bodyOf(`${path}?${query}`, accept);
      expect(reads, query).toHaveBeenCalledTimes(1);
      const requests = smallPages();
      expect(digest(await bodyOf(`${path}?${query}`, accept)), query).toBe(digest(whole));
      expect(requests.length, query).toBeGreaterThan(1);
    }
  });
});

test('gzip holds the same bytes', async () => {
  const whole = await bodyOf(MAPS);
  smallPages();
  const response = await get(MAPS, JSON_TYPE, { 'accept-encoding': 'gzip' });
  expect(response.headers.get('content-encoding')).toBe('gzip');
  expect(digest(gunzipSync(await response.bytes()))).toBe(digest(whole));
});

test('HEAD completes without a body', async () => {
  smallPages();
  expect((await app.call('HEAD', WIDGETS)).status).toBe(200);
  expect(audited).toMatchObject([{ stage: 'ResponseComplete' }]);
});

test('a table of FlowSchemas is sorted across pages', async () => {
  const whole = await bodyOf(`${FLOWS}/flowschemas`, JSON_TYPE + TABLE);
  smallPages();
  expect(digest(await bodyOf(`${FLOWS}/flowschemas`, JSON_TYPE + TABLE))).toBe(digest(whole));
});

test.each([JSON_TYPE, PROTOBUF])('a list of one page takes one read as %s', async (accept) => {
  const list = vi.spyOn(app.keyspace, 'list');
  await bodyOf(`${MAPS}?limit=5`, accept);
  expect(list).toHaveBeenCalledTimes(1);
});

test.each([
  ['every record', /^$/, false],
  ['all but a late record', /item-7/, true],
  ['no record', /item/, true],
])('protobuf with stored sizes in %s', async (_, unsized, readsTwice) => {
  const expected = encodeProtobuf((await app.call('GET', MAPS)).body as KubeObject, 'v1', 'ConfigMapList');
  let values = 0;
  smallPages(({ records }, { keysOnly }) => {
    if (!keysOnly) values += records.length;
    for (const { key, meta } of records) if (unsized.test(key)) delete meta.tag.sizes;
  });
  expect(digest(await bodyOf(MAPS, PROTOBUF))).toBe(digest(expected));
  expect(values > COUNT).toBe(readsTwice);
});

describe('a client that pauses', () => {
  test.each([JSON_TYPE, PROTOBUF])(
    'loses its memory and continues at the same byte and revision of %s',
    async (accept) => {
      const whole = await bodyOf(MAPS, accept);
      const requests = smallPages();
      const finish = await begin(await get(MAPS, accept));
      await demandAllMemory();
      expect(requests.filter(({ keysOnly }) => !keysOnly).length).toBeLessThanOrEqual(2);
      const merge = { 'content-type': 'application/merge-patch+json' };
      for (const i of [0, 8])
        expect((await app.call('PATCH', `${MAPS}/item-${i}`, { data: { accept } }, merge)).status).toBe(200);
      expect(digest(await finish())).toBe(digest(whole));
    },
  );

  test('holds its seats until it stalls, and is dropped after a minute', async () => {
    smallPages();
    const done = vi.fn();
    vi.spyOn(flowControl, 'enter').mockResolvedValue({ done });
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    const finish = await begin(await get(MAPS));
    expect(done).not.toHaveBeenCalled();
    vi.advanceTimersByTime(1_000);
    expect(done).toHaveBeenCalled();
    await demandAllMemory();
    expect(isolateMemory.usage.reserved).toBe(STALLED_BYTES);
    vi.advanceTimersByTime(60_000);
    await expect(finish()).rejects.toThrow('the client stopped reading');
  });
});

describe('the body is aborted', () => {
  test.each(['identity', 'gzip'])('if a later page fails (%s)', async (encoding) => {
    smallPages(({ more }) => {
      if (!more) throw new CompactedError(1);
    });
    await expect(bodyOf(MAPS, JSON_TYPE, { 'accept-encoding': encoding })).rejects.toThrow('compacted');
    expect(audited).toMatchObject([{ responseStatus: { code: 200, status: 'Failure' } }]);
  });

  test('if a stored size is wrong', async () => {
    smallPages(({ records }) => void records[0]!.meta.tag.sizes![2]!++);
    await expect(bodyOf(MAPS, PROTOBUF)).rejects.toThrow('the list announced');
  });

  test('if a webhook converts a partly sent item differently the second time', async () => {
    smallPages();
    const finish = await begin(await get(WIDGETS));
    await demandAllMemory();
    conversionMark = 'b';
    await expect(finish()).rejects.toThrow('encoded differently');
  });

  test('at the timeout of the request', async () => {
    smallPages();
    vi.useFakeTimers();
    const finish = await begin(await get(`${MAPS}?timeout=5s`));
    vi.advanceTimersByTime(5_000);
    await expect(finish()).rejects.toThrow('timed out');
  });

  test('when the client leaves', async () => {
    smallPages();
    const client = new AbortController();
    await begin(await get(MAPS, JSON_TYPE, {}, client.signal));
    client.abort();
    expect(isolateMemory.usage.reserved).toBe(0);
    expect(audited).toHaveLength(1);
  });
});

test('audit, metrics and the cost estimate follow the end of the body', async () => {
  smallPages();
  const [observe, listed] = [vi.spyOn(metrics, 'observe'), vi.spyOn(flowControl, 'listed')];
  const finish = await begin(await get(MAPS));
  expect([audited, observe.mock.calls]).toEqual([[], []]);
  const { length } = await finish();
  expect(audited).toMatchObject([{ stage: 'ResponseComplete', annotations: { 'audit.k8s.io/truncated': 'true' } }]);
  expect(observe.mock.calls).toMatchObject([[{ code: 200, bytes: length }]]);
  expect(listed.mock.calls[0]?.[2].objects).toBe(COUNT);
});

test.each([
  [MAPS, 'page'],
  [WIDGETS, 'request'],
] as const)('without memory %s queues and then gets 429, while small lists pass', async (path, kind) => {
  vi.useFakeTimers();
  const others = await isolateMemory.reserve(Math.floor(isolateMemory.limit * 0.8), { kind });
  const queued = get(path);
  expect((await get(`${path}?fieldSelector=metadata.name=item-1`)).status).toBe(200);
  expect(isolateMemory.usage.queued).toBe(1);
  await vi.advanceTimersByTimeAsync(31_000);
  expect((await queued).status).toBe(429);
  others.release();
});
