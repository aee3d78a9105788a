import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, named, statusOf } from './rig/support/api.ts';
import { MEMORY_BOUND, peakLiveMemory } from './rig/support/memory.ts';

const IDS = [1, 2, 3];
/** Escaping makes this ConfigMap almost 3 MiB of JSON. */
const LARGE = { data: { value: '\x01'.repeat(500_000) } };
let rig: Rig;

beforeAll(async () => {
  const placement = { replicas: 3 as const, locations: ['wnam' as const] };
  rig = await startRig({ placement, settings: { compactionIntervalSeconds: 1 } });
});
afterAll(() => rig?.stop());

async function create(prefix: string, count: number): Promise<void> {
  const creates = Array.from({ length: count }, (_, i) => {
    const post = () => statusOf(rig, `${CORE}/configmaps`, { body: named(`${prefix}-${i}`, LARGE) });
    return expect.poll(post, { interval: 1_000, timeout: 150_000 }).toBeOneOf([201, 409]);
  });
  await Promise.all(creates);
}

test('three replicas in one isolate stay within the bound through large writes, catching up and sweeping', async () => {
  const replicas = rig.objects().filter(({ className }) => className === 'Replica');
  expect(replicas.map(({ isolate }) => isolate)).toEqual(IDS.map(() => 'objects-0'));
  const scalars = () => Promise.all(IDS.map(async (id) => (await rig.replicaStatus(id)).scalars));
  const { peaks } = await peakLiveMemory(rig, async () => {
    await create('all', 24);
    await rig.configure({
      faults: [
        { kind: 'retryable', to: 'default/main/3' },
        { kind: 'retryable', from: 'default/main/3' },
      ],
    });
    await create('missed', 12);
    await rig.configure({ faults: [] });
    for (let i = 0; i < 24; i++) await rig.json(`${CORE}/configmaps/all-${i}`, { method: 'DELETE' });
    const last = Math.max(...(await scalars()).map(({ revision }) => revision));
    await expect.poll(async () => (await scalars()).every(({ compacted }) => compacted >= last)).toBe(true);
  });
  expect(peaks['objects-0']).toBeLessThan(MEMORY_BOUND);
});
