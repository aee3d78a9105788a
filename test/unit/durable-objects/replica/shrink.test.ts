import { expect, it } from 'vitest';
import type { Driver } from '../../../../durable-objects/replica/driver/driver.ts';
import { serveMembers } from '../../../../durable-objects/replica/operations/serve-members.ts';
import { Group } from './group.ts';

/** Removes all but `voters` while a read arrives with each frame, so that a round is open when the change is applied. */
async function shrinkUnderReads(group: Group, leader: Driver, voters: number[]): Promise<void> {
  group.transit = async () => void leader.readBarrier.linearizable().catch(() => undefined);
  expect(() => serveMembers(leader, { action: 'reconfigure', voters })).toThrow('unavailable');
  await group.pass(1_000);
  group.transit = undefined;
  expect(leader.status().membership).toMatchObject({ voters, votersOutgoing: [] });
}

async function started(ids: number[]): Promise<{ group: Group; leader: Driver }> {
  const group = new Group(ids);
  const leader = await group.leader();
  await group.put('/a');
  await group.pass(1_000);
  return { group, leader };
}

function read(group: Group, { readBarrier }: Driver): Promise<string> {
  const outcome = readBarrier.linearizable().then(() => 'confirmed', String);
  return Promise.race([outcome, group.pass(200).then(() => 'still waiting')]);
}

it.each([[[1, 2, 3]], [[1, 2, 3, 4, 5]]])(
  'confirms reads after the leader of %j became the only voter',
  async (ids) => {
    const { group, leader } = await started(ids);
    await shrinkUnderReads(group, leader, [leader.leader]);
    await group.put('/b');
    expect(await read(group, leader)).toBe('confirmed');
    expect(leader.readBarrier.pending).toBe(false);
  },
);

it('refuses a read at a removed replica, which would never get the entries that it waits for', async () => {
  const { group, leader } = await started([1, 2, 3]);
  const [kept, removed] = [1, 2, 3].filter((id) => id !== leader.leader);
  expect(() => serveMembers(leader, { action: 'reconfigure', voters: [leader.leader, kept!] })).toThrow('unavailable');
  await group.pass(100);
  expect(leader.status().membership.voters).not.toContain(removed);
  await group.put('/b');
  expect(await read(group, group.members.get(removed!)!.driver)).toContain('unavailable');
});

it('elects a voter while requests keep arriving at a leader that has removed itself', async () => {
  const { group, leader } = await started([1, 2]);
  const { id, term } = leader.status();
  const { driver: other } = group.members.get(3 - id)!;
  leader.membership.change({ steps: [{ type: 'remove', id }] });
  for (let n = 0; n < 300; n++) {
    leader.readBarrier.readable({ type: 'linearizable' }, 0).catch(() => undefined);
    await group.pass(20);
  }
  expect(other.status()).toMatchObject({ role: 'leader', term: term + 1 });
});
