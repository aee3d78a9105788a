import { describe, expect, it } from 'vitest';
import { Client } from '../../../src/keyspace/client/client.ts';
import { nearbyFollower, noteLatency } from '../../../src/keyspace/routing/nearby.ts';
import { locateReplicas } from '../../../src/keyspace/routing/nearest.ts';
import { newMemory, type Route } from '../../../src/keyspace/routing/route.ts';
import { PROPOSAL_ID_LENGTH, stampOf } from '../../../src/protocol/storage/commands.ts';
import {
  CompactedError,
  FutureRevisionError,
  OutcomeUnknownError,
  OverloadedError,
  StorageLostError,
  TooLargeError,
  UnavailableError,
} from '../../../src/protocol/storage/keyspace.ts';
import { DeadlineExceededError, NO_DEADLINE } from '../../../src/protocol/storage/write-deadline.ts';
import { encodeFailure, encodeGetResponse, encodeProposeResponse } from '../../../src/protocol/wire/messages.ts';

type Reply = (operation: string, body: Uint8Array) => Uint8Array | Promise<Uint8Array>;

/** A client of replicas 1 to 3 that are functions; `calls` notes who was asked what. Time passes in sleeps only. */
function clientOf(replicas: Record<number, Reply>) {
  const calls: string[] = [];
  const bodies: Uint8Array[] = [];
  let now = 0;
  const memory = newMemory();
  const route: Route = {
    tenant: 't',
    shard: 'main',
    members: [1, 2, 3],
    memory,
    multiRegion: false,
    timeoutScale: 1,
    know: () => undefined,
    existed: async () => false,
    learn: async () => undefined,
    slotOf: (id) => id,
    spare: (highest) => highest + 1,
    link: (id) => ({
      upgrade: () => Promise.reject(new Error('no sockets here')),
      async call(operation, body) {
        calls.push(`${id} ${operation}`);
        bodies.push(body);
        return replicas[id]!(operation, body);
      },
    }),
    join: async () => {
      calls.push('join');
      return true;
    },
    spread: () => [1, 2, 3],
    failed: (id) => {
      if (memory.leader === id) memory.leader = 0;
    },
  };
  const sleep = async (ms: number) => {
    now += ms;
  };
  return {
    client: new Client(route, { now: () => now, random: () => 0.5, sleep }),
    route,
    calls,
    bodies,
    memory,
    sleep,
  };
}

const down: Reply = () => Promise.reject(new Error('connection refused'));
const found: Reply = () => encodeGetResponse(2, 7, 3, []);
const done: Reply = () =>
  encodeProposeResponse(2, { policy: 3, outcome: { type: 'done', revisions: [8], previous: [undefined] } });
const follows = (leader: number): Reply => {
  return () => encodeFailure('notLeader', leader);
};
const fails = (status: Parameters<typeof encodeFailure>[0]): Reply => {
  return () => encodeFailure(status, 1, 5);
};
const batch = { conditions: [], operations: [{ type: 'delete' as const, key: '/registry/pods/n/a' }] };

function putOfSize(bytes: number) {
  const tag = { storageVersion: 'v1', schema: 0, typeMetaEnd: 0, resourceVersionAt: 0 };
  const meta = { labels: {}, fields: {}, terms: [], tag };
  const put = { type: 'put' as const, key: '/registry/pods/n/a', value: new Uint8Array(bytes), meta };
  return { conditions: [], operations: [put] };
}

describe('keyspace client', () => {
  it('sends no proposal after its deadline', async () => {
    let isLate = false;
    const redirect: Reply = () => {
      isLate = true;
      return encodeFailure('notLeader', 2);
    };
    const { client, calls } = clientOf({ 1: redirect, 2: done });
    await expect(client.propose({ ...batch, deadlines: [NO_DEADLINE, () => isLate] })).rejects.toThrow(
      DeadlineExceededError,
    );
    expect(calls).toEqual(['1 propose']);
  });

  it('resends a proposal that may be done only while one of its requests has time', async () => {
    let isLate = false;
    const lost: Reply = (...call) => {
      isLate = true;
      return down(...call);
    };
    const alone = clientOf({ 1: lost, 2: done });
    await expect(alone.client.propose({ ...batch, deadlines: [() => isLate] })).rejects.toThrow(OutcomeUnknownError);
    expect(alone.calls).toEqual(['1 propose']);
    isLate = false;
    const shared = clientOf({ 1: lost, 2: done });
    expect(await shared.client.propose({ ...batch, deadlines: [() => isLate, NO_DEADLINE] })).toMatchObject({
      ok: true,
    });
  });

  it('follows the hint to the leader and remembers it', async () => {
    const { client, calls, memory } = clientOf({ 1: follows(2), 2: done, 3: down });
    expect(await client.propose(batch)).toMatchObject({ ok: true, revisions: [8], policyRevision: 3 });
    await client.propose(batch);
    expect(calls).toEqual(['1 propose', '2 propose', '2 propose']);
    expect(memory).toMatchObject({ leader: 2, seen: 8 });
  });

  it('reads a later page from the leader if the nearest replica lags', async () => {
    const { client, route, calls, memory } = clientOf({
      1: () => encodeFailure('future', 2, 5),
      2: fails('compacted'),
    });
    Object.assign(route, { multiRegion: true });
    Object.assign(memory, { leader: 2, measureAt: Infinity, roundTrips: new Map([[1, 0]]) });
    const page = client.list({ prefix: '/a/', limit: 0, consistency: { type: 'exact', revision: 9, nearby: true } });
    await expect(page).rejects.toThrow(CompactedError);
    expect(calls).toEqual(['1 list', '2 list']);
  });

  it('stops preferring the replica that responded first once all measure the same', async () => {
    const { route, memory } = clientOf({ 1: found, 2: found, 3: found });
    const kept: Promise<unknown>[] = [];
    Object.assign(route, { multiRegion: true, keep: (work: Promise<unknown>) => kept.push(work) });
    const now = () => 10_000;
    memory.leader = 1;
    memory.contact.beginSurvey();
    memory.contact.heard(3);
    expect(nearbyFollower(route, now())).toBe(3);
    noteLatency(route, 500, now);
    await Promise.all(kept);
    expect(nearbyFollower(route, now())).toBeUndefined();
  });

  it('measures once, although calls are slow meanwhile', async () => {
    const { route, calls } = clientOf({ 1: found, 2: found, 3: found });
    const kept: Promise<unknown>[] = [];
    Object.assign(route, { multiRegion: true, keep: (work: Promise<unknown>) => kept.push(work) });
    const slowCallAt = async (now: number) => {
      noteLatency(route, 500, () => now);
      await Promise.all(kept);
      return calls.length;
    };
    await locateReplicas(route, () => 10_000);
    expect([await slowCallAt(11_000), await slowCallAt(13_000)]).toEqual([9, 18]);
  });

  it.each([
    ['responds', found, undefined],
    ['is lost', down, 2],
  ])('ignores round trips until a measurement shows whether a slow leader %s', async (_, reply, expected) => {
    const busy = Promise.withResolvers<void>();
    const slow: Reply = (...call) => busy.promise.then(() => reply(...call));
    const { route, memory } = clientOf({ 1: slow, 2: found, 3: found });
    const kept: Promise<unknown>[] = [];
    Object.assign(route, { multiRegion: true, keep: (work: Promise<unknown>) => kept.push(work) });
    const now = () => 10_000;
    memory.leader = 1;
    await locateReplicas(route, now);
    expect(nearbyFollower(route, now())).toBeUndefined();
    memory.measureAt = 0;
    await locateReplicas(route, now);
    expect(nearbyFollower(route, now()), 'during a second measurement').toBeUndefined();
    busy.resolve();
    await Promise.all(kept);
    expect(nearbyFollower(route, now())).toBe(expected);
  });

  it('does not count the time in which its own process stood still', async () => {
    let calls = 0;
    const late: Reply = async () => {
      if (calls++ > 0) return found('', new Uint8Array());
      await sleep(60_000);
      throw new Error('no answer in time');
    };
    const { client, sleep } = clientOf({ 1: late, 2: late, 3: late });
    expect(await client.get([], { type: 'linearizable' })).toMatchObject({ revision: 7 });
  });

  it('tries every replica when a stopped clock jumps past the deadline', async () => {
    const { client, route, sleep, calls } = clientOf({ 1: down, 2: down, 3: found });
    route.learn = () => sleep(60_000);
    expect(await client.get([], { type: 'linearizable' })).toMatchObject({ revision: 7 });
    expect(calls).toHaveLength(3);
  });

  it('repeats a retryable error on the same replica without suspecting it', async () => {
    const restarting: Reply = (...args) =>
      calls.length === 1 ? Promise.reject(Object.assign(new Error('reset'), { retryable: true })) : done(...args);
    const { client, calls } = clientOf({ 1: restarting, 2: down, 3: down });
    await client.propose(batch);
    expect(calls).toEqual(['1 propose', '1 propose']);
  });

  it('asks the others when a replica is gone and says whom it suspects', async () => {
    const { client, calls } = clientOf({ 1: down, 2: found, 3: found });
    expect(await client.get([], { type: 'linearizable' })).toMatchObject({ revision: 7 });
    expect(calls).toEqual(['1 get', '2 get?suspect=1']);
  });

  it('goes through the follower that has forwarded, and tries the leader again when that one declines', async () => {
    const forwarded: Reply = () =>
      encodeProposeResponse(1, { policy: 3, outcome: { type: 'done', revisions: [8], previous: [undefined] } });
    const replicas = { 1: down, 2: forwarded, 3: down };
    const { client, route, calls } = clientOf(replicas);
    Object.assign(route, { multiRegion: true });
    const propose = async (): Promise<string[]> => {
      await client.propose(batch);
      return calls.splice(0).filter((call) => call.includes('propose'));
    };
    expect(await propose()).toEqual(['1 propose', '2 propose?suspect=1']);
    expect(await propose()).toEqual(['2 propose?remembered&suspect=1']);
    replicas[2] = (operation, body) => (operation.includes('remembered') ? follows(1) : forwarded)(operation, body);
    expect(await propose()).toEqual(['2 propose?remembered&suspect=1', '1 propose', '2 propose?suspect=1']);
    replicas[1] = () => {
      replicas[1] = forwarded;
      return Promise.reject(Object.assign(new Error('reset'), { retryable: true }));
    };
    expect(await propose()).toEqual(['2 propose?remembered&suspect=1', '1 propose', '1 propose']);
    expect(await propose()).toEqual(['1 propose']);
  });

  it('repeats a proposal under the same id only', async () => {
    const { client, bodies } = clientOf({ 1: down, 2: follows(0), 3: done });
    await client.propose(batch);
    await client.propose(batch);
    const ids = bodies.map((body) => String(body.subarray(0, PROPOSAL_ID_LENGTH)));
    expect(new Set(ids.slice(0, 3)).size).toBe(1);
    expect(ids.at(-1)).not.toBe(ids[0]);
  });

  it('takes the time of the log when its own clock is far off, and says so when an attempt may have counted', async () => {
    const time = 9_000_000;
    const expired: Reply = () => encodeProposeResponse(1, { policy: 3, outcome: { type: 'expired', time } });
    let asked = 0;
    const late: Reply = (...call) => (asked++ === 0 ? expired : done)(...call);
    const { client, bodies } = clientOf({ 1: late, 2: down, 3: down });
    expect(await client.propose(batch)).toMatchObject({ ok: true });
    const stamps = bodies.map((body) => stampOf(String.fromCharCode(...body.subarray(0, PROPOSAL_ID_LENGTH))));
    expect(stamps[0]).toBeLessThan(time);
    expect(stamps[1]).toBe(time);
    const lost = clientOf({ 1: down, 2: expired, 3: expired });
    await expect(lost.client.propose(batch)).rejects.toThrow(OutcomeUnknownError);
    const moving = clientOf({ 1: expired, 2: expired, 3: expired });
    await expect(moving.client.propose(batch)).rejects.toThrow(UnavailableError);
  });

  it('makes replicas of empty objects and asks again', async () => {
    let asked = 0;
    const empty: Reply = (...call) => (asked++ === 0 ? encodeFailure('notReplica', 0) : found(...call));
    const { client, calls } = clientOf({ 1: empty, 2: down, 3: down });
    await client.get([], { type: 'linearizable' });
    expect(calls).toEqual(['1 get', 'join', '1 get']);
  });

  it('waits longer for a large proposal than for a small one before it sends it again', async () => {
    const attemptsFor = async (bytes: number) => {
      const { client, route, calls, sleep } = clientOf({ 1: done, 2: done, 3: done });
      const { link } = route;
      route.link = (id) => ({
        ...link(id),
        async call(operation, body, timeoutMs) {
          const response = await link(id).call(operation, body, timeoutMs);
          const takesMs = calls.length === 1 ? 3_000 : 0;
          await sleep(Math.min(takesMs, timeoutMs));
          if (takesMs > timeoutMs) throw new Error('timed out');
          return response;
        },
      });
      await client.propose(putOfSize(bytes));
      return calls.length;
    };
    expect([await attemptsFor(1_000), await attemptsFor(1 << 20)]).toEqual([2, 1]);
  });

  it('tells an unknown outcome from a proposal that was never made', async () => {
    const lost = clientOf({ 1: down, 2: down, 3: down });
    await expect(lost.client.propose(batch)).rejects.toThrow(OutcomeUnknownError);
    await expect(lost.client.get([], { type: 'leader' })).rejects.toThrow(UnavailableError);
    const leaderless = clientOf({ 1: follows(0), 2: follows(0), 3: follows(0) });
    await expect(leaderless.client.propose(batch)).rejects.toThrow(UnavailableError);
  });

  describe.each(['noSpace', 'overloaded', 'tooLarge', 'malformed', 'deleted'] as const)('refused as %s', (status) => {
    it('is final for the first attempt', async () => {
      const { client } = clientOf({ 1: fails(status), 2: done, 3: done });
      await expect(client.propose(batch)).rejects.not.toBeInstanceOf(OutcomeUnknownError);
    });

    it.each([down, fails('unknown')])(
      'leaves the outcome open after an attempt that may have counted',
      async (first) => {
        const { client } = clientOf({ 1: first, 2: fails(status), 3: fails(status) });
        await expect(client.propose(batch)).rejects.toThrow(OutcomeUnknownError);
      },
    );
  });

  it('leaves the outcome open when the storage turns out to be lost after an attempt that may have counted', async () => {
    const { client, route, memory } = clientOf({ 1: down, 2: fails('notReplica'), 3: fails('notReplica') });
    route.join = async () => false;
    const loss = new StorageLostError({ shard: 'main', missing: [1, 2, 3], survivors: [], unreachable: [] });
    memory.search = { at: 0, loss };
    const error = await client.propose(batch).catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(OutcomeUnknownError);
    expect(error).toHaveProperty('cause', loss);
  });

  it('turns refusals into errors', async () => {
    const read = (status: Parameters<typeof encodeFailure>[0]) => {
      return clientOf({ 1: fails(status), 2: down, 3: down }).client.get([], { type: 'exact', revision: 9 });
    };
    await expect(read('compacted')).rejects.toThrow(CompactedError);
    await expect(read('future')).rejects.toThrow(FutureRevisionError);
    await expect(read('overloaded')).rejects.toThrow(OverloadedError);
    await expect(read('tooLarge')).rejects.toThrow(TooLargeError);
    const { client } = clientOf({ 1: done, 2: done, 3: done });
    await expect(client.propose(putOfSize((3 << 20) + 1))).rejects.toThrow(TooLargeError);
  });

  it('never reads below what it was answered with', async () => {
    const { client, bodies } = clientOf({ 1: found, 2: found, 3: found });
    await client.get([], { type: 'any' });
    await client.get([], { type: 'any' });
    expect(bodies[1]).not.toEqual(bodies[0]);
    expect(new DataView(bodies[1]!.buffer, bodies[1]!.byteOffset + 1, 8).getFloat64(0)).toBe(7);
  });
});
