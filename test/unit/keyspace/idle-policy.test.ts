import { expect, it } from 'vitest';
import { idlePolicyRevision } from '../../../src/keyspace/routing/passive.ts';
import type { Route } from '../../../src/keyspace/routing/route.ts';
import type { Standing } from '../../../src/protocol/groups/recovery.ts';
import { encodeFailure, responseWriter } from '../../../src/protocol/wire/messages.ts';

const IDLE = { applied: 9, lastIndex: 9, voters: [1, 2, 3], votersOutgoing: [], policyRevision: 7 };
const BEHIND = { applied: 8, lastIndex: 8, policyRevision: 5 };
const DOWN = undefined;

const responseOf = (standing: Partial<Standing> | undefined): Uint8Array =>
  standing === undefined
    ? encodeFailure('unavailable', 0)
    : responseWriter(1)
        .raw(new TextEncoder().encode(JSON.stringify({ ...IDLE, ...standing })))
        .finish();

it.each<[string, (Partial<Standing> | undefined)[], number | undefined]>([
  ['all are idle', [{}, {}, {}], 7],
  ['one is down', [DOWN, {}, {}], 7],
  ['one has missed the change', [BEHIND, {}, DOWN], 7],
  ['the leader is lost before a follower learns of its commit', [DOWN, BEHIND, { ...BEHIND, lastIndex: 9 }], undefined],
  ['a majority is down', [{}, DOWN, DOWN], undefined],
  ['the members are changing', [{ votersOutgoing: [1, 2, 4] }, {}, DOWN], undefined],
  ['the members have changed', [{ voters: [1, 2, 4] }, {}, DOWN], undefined],
  ['one runs an earlier release', [{ policyRevision: undefined }, {}, DOWN], undefined],
])('the policy revision of an idle group, when %s', async (_, replicas, expected) => {
  const link = (id: number) => ({ call: async () => responseOf(replicas[id - 1]) });
  const route = { members: [1, 2, 3], timeoutScale: 1, link } as unknown as Route;
  expect(await idlePolicyRevision(route)).toBe(expected);
});
