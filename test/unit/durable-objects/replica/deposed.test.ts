import { expect, it } from 'vitest';
import { Proposals } from '../../../../durable-objects/replica/driver/writes/proposals.ts';
import { Group } from '../../../support/replica-group.ts';

it('a deposed leader does not take what others committed at the same index for its own proposals', async () => {
  const group = new Group([1, 2, 3]);
  const deposed = await group.elect();
  const { id } = deposed.status();
  group.cut.add(id);
  const outcomes = Promise.all(
    Array.from({ length: 6 }, (_, n) =>
      deposed.propose(group.proposal(`/registry/lost/${n}`), 0).then(
        ({ type }) => type,
        ({ status }) => status,
      ),
    ),
  );
  await group.elect();
  for (let n = 0; n < 6; n++) expect(await group.put(`/registry/kept/${n}`)).toBe('done');
  group.cut.delete(id);
  await group.until(() => group.keys(id).length === 6);
  expect(await outcomes).toEqual(Array(6).fill('notLeader'));
});

it('reports an unknown outcome for a proposal whose index is used again in a later term', async () => {
  const proposals = new Proposals();
  const first = new Promise((resolve, reject) => proposals.add(7, 1, [{ id: 'a', keys: [], resolve, reject }]));
  proposals.add(7, 3, []);
  await expect(first).rejects.toMatchObject({ status: 'unknown' });
});
