/** The replica's side of the pair rules, in cases that need exact control of the messages. */
import { expect, it } from 'vitest';
import { PAIRS } from '../../../../durable-objects/replica/driver/leadership/reports.ts';
import { DRIVER_OPERATIONS } from '../../../../durable-objects/replica/operations/operations.ts';
import { encodeProposal, proposalId } from '../../../../src/protocol/storage/commands.ts';
import { encodeConditional, encodeProposalHead } from '../../../../src/protocol/storage/nearby.ts';
import { decodeProposeResponse, decodeResponse } from '../../../../src/protocol/wire/messages.ts';
import { Group, putBatch } from './group.ts';

const [KEY, ROLE] = ['/registry/a/key', '/registry/roles/a/role'];

/** Replica 1 leads. */
async function spreadGroup() {
  const group = new Group([1, 2, 3]);
  group.isSpread = true;
  group.prefers = (id) => id === 1;
  const driver = (id: number) => group.members.get(id)!.driver;
  while (!driver(1).isLeader) await group.put(KEY);
  await group.put(KEY);
  const start = (id: number, operation: string, body: Uint8Array) =>
    DRIVER_OPERATIONS.get(operation)!(driver(id), body, 0).then(
      (response) => decodeProposeResponse(decodeResponse(response).payload),
      (refusal) => refusal.status,
    );
  const serve = async (...request: Parameters<typeof start>) =>
    (await Promise.all([start(...request), group.pass(20)]))[0];
  const proposal = (key: string, policy?: number) =>
    encodeProposal(proposalId(group.now, crypto.getRandomValues(new Uint8Array(8))), putBatch(key), policy);
  return { group, driver, start, serve, proposal };
}

it('one member with older code switches the rules off', async () => {
  const { group, driver } = await spreadGroup();
  expect([driver(1).pairing.pairsWith(2), driver(2).pairing.followsActive]).toEqual([true, true]);
  const report = driver(3).report.bind(driver(3));
  driver(3).report = () => ({ ...report(), pairs: PAIRS.unsupported });
  await group.keepAwake();
  await group.pass(600);
  expect([driver(1).pairing.pairsWith(2), driver(2).pairing.followsActive]).toEqual([false, false]);
});

it('a replica that is down gets no new message type, and the other still does', async () => {
  const { group, driver } = await spreadGroup();
  group.members.delete(3);
  await group.put(KEY);
  expect([2, 3].map((id) => driver(1).pairing.pairsWith(id))).toEqual([true, false]);
});

it('a read is refused when the entries that it waits for may be dropped', async () => {
  const { group, driver } = await spreadGroup();
  const { term, lastIndex } = driver(1).status();
  const step = driver(2).step.bind(driver(2));
  // As if the leader had announced entries that were all lost on their way.
  driver(2).step = (messages) =>
    step(messages.map((each) => (each.type === 'read-index-response' ? { ...each, index: lastIndex + 5 } : each)));
  let confirmed: boolean | undefined;
  void (async () => {
    confirmed = await driver(2).confirm();
  })();
  await group.pass(20);
  expect(confirmed).toBeUndefined();
  await step([{ type: 'heartbeat', from: 3, to: 2, term: term + 1, commit: 0, round: 0, quiesce: false }]);
  await group.pass(20);
  expect(confirmed).toBe(false);
});

it('a precondition waits for a write that a follower has acknowledged', async () => {
  const { group, driver, start, serve, proposal } = await spreadGroup();
  const { revision } = driver(1).state.get(KEY)!;
  const slow = Promise.withResolvers<void>();
  group.transit = (_, to) => (to === 1 ? slow.promise : Promise.resolve());
  const write = proposal(KEY);
  void start(1, 'propose', write);
  expect(await serve(2, 'outcome', encodeProposalHead(write))).toMatchObject({ ok: true });
  const checks = [KEY, '/registry/a/'].map((key) =>
    start(1, 'proposeif', encodeConditional({ preconditions: [{ key, revision }], proposal: proposal(ROLE) })),
  );
  await group.pass(20);
  slow.resolve();
  expect(await Promise.all(checks)).toEqual(['stale', 'stale']);
});

it('a precondition is checked after minutes without a write', async () => {
  const { group, serve, proposal } = await spreadGroup();
  group.now += 200_000;
  expect(
    await serve(
      1,
      'proposeif',
      encodeConditional({ preconditions: [{ key: KEY, revision: 0 }], proposal: proposal(ROLE) }),
    ),
  ).toBe('stale');
});

it('the retry of a write that has changed what it read gets the first outcome', async () => {
  const { driver, serve, proposal } = await spreadGroup();
  const body = encodeConditional({
    preconditions: [{ key: '/registry/a/', revision: driver(1).state.scalars.revision }],
    proposal: proposal(KEY),
  });
  const first = await serve(1, 'proposeif', body);
  expect([first.ok, await serve(1, 'proposeif', body)]).toEqual([true, first]);
});

it('a proposal under an outdated policy is refused without a log entry, unless it has committed', async () => {
  const { driver, serve, proposal } = await spreadGroup();
  const committed = proposal(ROLE, 0);
  const first = await serve(1, 'propose', committed);
  const { lastIndex } = driver(1).status();
  const outdated = proposal(KEY, 0);
  expect(await serve(1, 'propose', outdated)).toMatchObject({ policyMoved: true });
  expect(await serve(2, 'outcome', encodeProposalHead(outdated))).toMatchObject({ policyMoved: true });
  expect(driver(1).status().lastIndex).toBe(lastIndex);
  expect(await serve(2, 'outcome', encodeProposalHead(committed))).toBe('unavailable');
  expect(await serve(1, 'propose', committed)).toEqual(first);
});

it('a follower stops waiting for a proposal that never comes, and can sleep again', async () => {
  const { group, driver, start, proposal } = await spreadGroup();
  await group.pass(4_000);
  const outcome = start(2, 'outcome', encodeProposalHead(proposal(KEY)));
  await group.pass(2_000);
  expect([await outcome, driver(2).asleep]).toEqual(['unavailable', true]);
});

it.each([undefined, true] as const)('replaced records are returned on request: %s', async (returnsPrevious) => {
  const { group, start, serve } = await spreadGroup();
  const write = () => group.encode({ ...putBatch(KEY), returnsPrevious });
  const awaited = write();
  const [atFollower, atLeader] = await Promise.all([
    start(2, 'outcome', encodeProposalHead(awaited)),
    serve(1, 'propose', awaited),
  ]);
  const conditional = await serve(1, 'proposeif', encodeConditional({ preconditions: [], proposal: write() }));
  for (const response of [atFollower, atLeader, conditional])
    expect(response).toMatchObject({ ok: true, previous: [returnsPrevious && { key: KEY }] });
});

it('the retry of a renewal that a resumed leader has in doubt is applied once', async () => {
  const { group, driver, proposal } = await spreadGroup();
  const renewal = proposal('/registry/leases/a/b');
  await group.pass(4_000);
  await Promise.all([driver(1).propose(renewal, 0), group.pass(100)]);
  const { revision } = driver(1).state.scalars;
  const slow = Promise.withResolvers<void>();
  group.transit = () => slow.promise;
  group.start(1);
  expect([driver(1).isLeader, driver(1).isInDoubt]).toEqual([true, true]);
  for (const id of [2, 3]) driver(1).heard(id, driver(id).report());
  const outcomes = [proposal(KEY), renewal].map((each) => driver(1).propose(each, 0));
  await group.pass(20);
  slow.resolve();
  await Promise.all([...outcomes, group.pass(100)]);
  expect(driver(1).state.scalars.revision).toBe(revision + 1);
});
