import { afterEach, beforeEach, expect, it } from 'vitest';
import type { RecoveryPlan, RecoveryProgress } from '../../src/keyspace/admin/recovery.ts';
import type { Members } from '../../src/protocol/groups/members.ts';
import { decodeResponse } from '../../src/protocol/wire/messages.ts';
import type { Fault } from './rig/model.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { CONFIG_MAPS } from './rig/support/write-load.ts';

interface Item {
  metadata: { name: string; resourceVersion: string };
}

const REPLICAS = '/gunwale/shards/main/replicas';
const RECOVERY = '/gunwale/shards/main/recovery';
let rig: Rig;

beforeEach(async () => {
  rig = await startRig({ rtt: 2, isolates: 2 });
});
afterEach(() => rig?.stop());

const create = (name: string, isolate = 0): Promise<Item> =>
  rig.json(CONFIG_MAPS, { body: { metadata: { name } }, isolate });

async function expectStored(...items: Item[]): Promise<void> {
  for (const isolate of [0, 1])
    for (const item of items)
      await expect.poll(() => rig.json(`${CONFIG_MAPS}/${item.metadata.name}`, { isolate })).toEqual(item);
}

const voters = async (): Promise<number[]> => (await rig.json<{ members: Members }>(REPLICAS)).members.voters;

it('finds default from new isolates after all of its first replicas were replaced', async () => {
  const kept = await create('kept');
  for (const id of [1, 2, 3])
    await expect.poll(() => rig.json(REPLICAS, { body: { replace: id } })).toMatchObject({ done: true });
  await rig.redeploy();
  await expectStored(kept);
  expect((await voters()).toSorted()).toEqual([4, 5, 6]);
});

it('recovers default from one replica, and erases the other two when they return', async () => {
  const kept = await create('kept');
  const revision = Number(kept.metadata.resourceVersion);
  await expect.poll(async () => (await rig.replicaStatus(3)).scalars.revision).toBeGreaterThanOrEqual(revision);
  const faults = ['default/main/1', 'default/main/2'].flatMap((name): Fault[] => [
    { kind: 'retryable', to: name },
    { kind: 'retryable', from: name },
  ]);
  await rig.configure({ faults });

  const token = rig.operatorToken;
  const plan = await rig.json<RecoveryPlan>(RECOVERY, { token });
  expect(plan).toMatchObject({ action: 'recover', survivor: 3 });
  expect(plan.replicas.map(({ state }) => state)).toEqual(['unreachable', 'unreachable', 'intact']);
  await rig.json(RECOVERY, { token, body: { survivor: 3 }, isolate: 0 });
  const advance = (): Promise<RecoveryProgress> => rig.json(RECOVERY, { token, body: {}, isolate: 0 });
  await expect.poll(async () => (await advance()).pending).toBeUndefined();

  const later = await create('later', 1);
  const watch = await rig.fetch(`${CONFIG_MAPS}?watch=1&timeoutSeconds=30&resourceVersion=${revision}`);
  expect(JSON.parse(await watch.text())).toMatchObject({ type: 'ERROR', object: { code: 410 } });

  await rig.configure({ faults: [] });
  for (const id of [1, 2])
    await expect.poll(async () => decodeResponse(await rig.callReplica(id, 'status')).status).toBe('notReplica');
  await rig.redeploy();
  await expectStored(kept, later, await create('last'));
  expect((await voters()).toSorted()).toEqual([3, 4, 5]);
});
