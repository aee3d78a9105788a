// LIST_SECRETS=1000 runs this at full size. The default is already more than an isolate could list in one piece.
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, callsDuring, named, statusOf } from './rig/support/api.ts';
import { MEMORY_BOUND, peakLiveMemory } from './rig/support/memory.ts';

const COUNT = Number(process.env.LIST_SECRETS ?? 40);
const STALLED_CLIENTS = Math.max(200, COUNT / 2);
const SECRET_BYTES = 1_000_000;
const SECRETS = `${CORE}/secrets`;
const PROTOBUF = 'application/vnd.kubernetes.protobuf';
const FORMS: Record<string, string>[] = [
  { accept: 'application/json' },
  { accept: PROTOBUF },
  { accept: 'application/yaml' },
  { accept: 'application/json;as=Table;g=meta.k8s.io;v=v1' },
];
const SAMPLE_MS = 1_500;
vi.setConfig({ testTimeout: 180_000 + COUNT * 2_000, hookTimeout: 180_000 + COUNT * 1_000 });

let rig: Rig;

beforeAll(async () => {
  rig = await startRig({ settings: { controlLoops: 'none' } });
  const data = { key: Buffer.alloc(SECRET_BYTES, 'secret').toString('base64') };
  for (let i = 0; i < COUNT; i++)
    expect(await statusOf(rig, SECRETS, { body: named(`secret-${i}`, { data }), isolate: 0 })).toBe(201);
});

afterAll(() => rig?.stop());

/** Rejects if the body is incomplete. */
async function lengthOf(response: Response): Promise<number> {
  let bytes = 0;
  for await (const chunk of response.body!) bytes += chunk.length;
  return bytes;
}

/** Repeats after 429, as clients do. */
async function listedBytes(path: string, headers: Record<string, string> = {}, isolate = 0): Promise<number> {
  const response = await rig.fetch(path, { headers, isolate });
  const bytes = await lengthOf(response);
  expect([200, 429]).toContain(response.status);
  return response.ok ? bytes : listedBytes(path, headers, isolate);
}

async function withinBound<T>(work: () => Promise<T>): Promise<T> {
  const { result, peak, peaks } = await peakLiveMemory(rig, work, SAMPLE_MS);
  console.info('peak live bytes', JSON.stringify(peaks));
  expect(peak).toBeLessThan(MEMORY_BOUND);
  return result;
}

test('20 concurrent full lists stay within the memory bound', async () => {
  const list = (_: unknown, i: number) => listedBytes(`${SECRETS}?includeObject=Object`, FORMS[i < 4 ? i : i % 2]);
  const lengths = await withinBound(() => Promise.all(Array.from({ length: 20 }, list)));
  expect(Math.min(...lengths)).toBeGreaterThan(COUNT * SECRET_BYTES);
});

test('a compressed list with a limit spans pages, and its token leads to the rest', async () => {
  const limit = COUNT / 2;
  const headers = {
    accept: 'application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1',
    'accept-encoding': 'gzip',
  };
  const read = async (query: string) => {
    const { body } = await rig.fetch(`${SECRETS}?${query}`, { headers, isolate: 0 });
    const text = new Response(body!.pipeThrough(new DecompressionStream('gzip')));
    return (await text.json()) as { metadata: Record<string, unknown>; items: { metadata: { name: string } }[] };
  };
  const first = await withinBound(() => read(`limit=${limit}`));
  const rest = await read(`continue=${first.metadata.continue}`);
  expect([first.items.length, first.metadata.remainingItemCount, rest.items.length]).toEqual([limit, limit, limit]);
  expect(new Set([...first.items, ...rest.items].map(({ metadata }) => metadata.name)).size).toBe(COUNT);
});

test('hundreds of clients that stop reading neither exceed the bound nor lock out others', async () => {
  const clients = Array.from({ length: STALLED_CLIENTS }, () => new AbortController());
  const complete = await listedBytes(SECRETS);
  await withinBound(async () => {
    const opening = clients.map(({ signal }) => rig.fetch(SECRETS, { isolate: 0, signal }));
    await Promise.any(opening);
    // A list queues behind all the others. If that takes over 30 s it gets 429, and must then succeed on a retry.
    const list = () => statusOf(rig, `${CORE}/configmaps`, { isolate: 0 });
    const status = await list();
    expect(status === 429 ? await list() : status).toBe(200);
    expect(await statusOf(rig, `${CORE}/configmaps`, { isolate: 0, body: named('written') })).toBe(201);
    const responses = await Promise.all(opening);
    expect(responses.filter(({ status }) => status !== 200 && status !== 429)).toEqual([]);
    const [resumed, fresh] = [lengthOf(responses.findLast(({ ok }) => ok)!), listedBytes(SECRETS)];
    // The write may have added a digit to the revision.
    for (const bytes of await Promise.all([resumed, fresh])) expect([complete, complete + 1]).toContain(bytes);
  }).finally(() => {
    for (const client of clients) client.abort();
  });
});

test('far from the leader, at most the first page comes from it', async () => {
  await rig.configure({ rtt: 400 });
  const { leader } = await rig.replicaStatus(1);
  // Isolate N is beside replica N + 1.
  const isolate = leader === 3 ? 1 : 2;
  await listedBytes(`${SECRETS}?limit=2`, {}, isolate);
  const calls = await callsDuring(rig, () => listedBytes(SECRETS, {}, isolate));
  await rig.configure({ rtt: 0 });
  const [first, ...later] = calls.filter((call) => call.includes('list@'));
  // Once the isolate has measured the distances, in the background, the follower serves the first page too.
  expect([`list@${leader}`, `nearlist@${isolate + 1}`]).toContain(first);
  expect(new Set(later)).toEqual(new Set([`list@${isolate + 1}`]));
  expect(later.length).toBeLessThan(COUNT);
});

test('a failure in mid-stream aborts the response', async () => {
  const response = await rig.fetch(SECRETS, { isolate: 0 });
  expect(response.status).toBe(200);
  await rig.configure({ faults: [{ kind: 'overloaded', from: 'worker-0' }] });
  await expect(lengthOf(response)).rejects.toThrow('aborted');
});
