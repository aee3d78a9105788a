import { once } from 'node:events';
import { request } from 'node:https';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Rig, startRig } from './rig/rig.ts';
import { MEMORY_BOUND, peakLiveMemory } from './rig/support/memory.ts';

const MAPS = '/api/v1/namespaces/default/configmaps';
const BODY_BYTES = 3 << 20;

let rig: Rig;
beforeAll(async () => {
  rig = await startRig({ rtt: 20, settings: { controlLoops: 'none' } });
});
afterAll(() => rig?.stop());

/** Retries after a 429, as client-go does. */
async function send(...[path, options]: Parameters<Rig['fetch']>): Promise<number> {
  for (let attempt = 1; ; attempt++) {
    const response = await rig.fetch(path, options);
    await response.arrayBuffer();
    if (response.status !== 429 || attempt === 10) return response.status;
    await new Promise((resolve) => setTimeout(resolve, 1000 * Number(response.headers.get('retry-after'))));
  }
}

async function expectBounded(count: number, code: number, one: (i: number) => Promise<number>) {
  const { result, peak, peaks } = await peakLiveMemory(rig, () =>
    Promise.all(Array.from({ length: count }, (_, i) => one(i))),
  );
  expect(result).toEqual(Array(count).fill(code));
  expect(peak, JSON.stringify(peaks)).toBeLessThan(MEMORY_BOUND);
}

/** Escapes make the stored value nearly as large as the body. */
const largest = (name: string) =>
  JSON.stringify({ metadata: { name }, data: { a: '\u0001'.repeat(BODY_BYTES / 6 - 500) } }).padEnd(BODY_BYTES);

it('takes 50 concurrent writes of 3 MiB through one isolate', () =>
  expectBounded(50, 201, (i) => send(MAPS, { isolate: 0, body: largest(`large-${i}`) })));

it('takes concurrent small patches of large objects through all isolates', () =>
  expectBounded(30, 200, (i) => send(`${MAPS}/large-${i}`, { method: 'PATCH', body: { data: { b: 'c' } } })));

it('serves concurrent reads of large objects', () =>
  expectBounded(50, 200, (i) => send(`${MAPS}/large-${i}`, { isolate: 1 })));

it('holds no large responses for clients that stop reading, and never passes a part for the whole', async () => {
  const stalled: Response[] = [];
  await expectBounded(50, 200, async (i) => {
    stalled[i] = await rig.fetch(i % 2 ? `${MAPS}/large-${i}` : '/openapi/v2', { isolate: 1 });
    return stalled[i].status;
  });
  for (const body of await Promise.allSettled(stalled.map((response) => response.text())))
    if (body.status === 'fulfilled') expect(JSON.parse(body.value)).toBeTypeOf('object');
});

it('takes concurrent writes of objects with many fields', () => {
  const data = Object.fromEntries(Array.from({ length: 20_000 }, (_, i) => [`k${i}`, 'v']));
  return expectBounded(16, 201, (i) => send(MAPS, { isolate: 0, body: { metadata: { name: `wide-${i}` }, data } }));
});

it('takes concurrent deletes of large objects', () =>
  expectBounded(50, 200, (i) => send(`${MAPS}/large-${i}`, { isolate: 2, method: 'DELETE' })));

it('gives the memory of stalled uploads to other writes, and responds to them with 429', async () => {
  const headers = { authorization: `Bearer ${rig.adminToken}`, 'x-edge-isolate': 0, 'content-length': BODY_BYTES };
  const uploads = Array.from({ length: 8 }, (_, i) => {
    const body = largest(`stalled-${i}`);
    const outgoing = request(`${rig.url}${MAPS}`, { method: 'POST', ca: rig.ca, headers });
    const written = new Promise((resolve) => outgoing.write(body.slice(0, 100_000), resolve));
    return { outgoing, written, rest: body.slice(100_000) };
  });
  await Promise.all(uploads.map(({ written }) => written));
  expect(await send(MAPS, { isolate: 0, body: { metadata: { name: 'small' } } })).toBe(201);
  expect(await send(MAPS, { isolate: 0, body: largest('beside') })).toBe(201);
  const codes = await Promise.all(
    uploads.map(async ({ outgoing, rest }) => (await once(outgoing.end(rest), 'response'))[0].resume().statusCode),
  );
  expect(codes).toContain(429);
  for (const [i, code] of codes.entries()) expect(await send(`${MAPS}/stalled-${i}`)).toBe(code === 429 ? 404 : 200);
});
