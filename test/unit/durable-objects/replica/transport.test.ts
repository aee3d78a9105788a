import { setImmediate as turn } from 'node:timers/promises';
import { beforeEach, describe, expect, it } from 'vitest';
import type { Entry, Message } from '../../../../durable-objects/raft/types.ts';
import type { Report } from '../../../../durable-objects/replica/driver/leadership/reports.ts';
import { RoundTrips } from '../../../../durable-objects/replica/driver/leadership/round-trips.ts';
import { Transport } from '../../../../durable-objects/replica/driver/transport.ts';

const REPORT: Report = { level: 1, checkpoint: undefined, confirmed: undefined };
const header = { from: 1, term: 1 };

function append(to: number, commit: number, ...indexes: number[]): Message {
  const entries = indexes.map((index): Entry => ({ index, term: 1, type: 'normal', data: new Uint8Array([index]) }));
  return { ...header, to, type: 'append', prevIndex: 0, prevTerm: 1, entries, commit, pipelined: false };
}
const heartbeat = (to: number, quiesce = false): Message => {
  return { ...header, to, type: 'heartbeat', commit: 0, round: 1, quiesce };
};
const vote = (to: number): Message => ({ ...header, to, type: 'vote', lastIndex: 1, lastTerm: 1, transfer: false });

/** A call that replica 1 has made: what it brought is known once it has arrived. */
interface Call {
  peer: number;
  arrive(): Promise<string[]>;
}

let now: number;
let enough: number | undefined;
let calls: Call[];
let scheduled: (() => void)[];
let transport: Transport;

/** The transport of one replica; `post` carries its calls, `step` what others send it. */
const transportOf = (post: (peer: number, frame: Uint8Array) => Promise<Uint8Array>, step: (m: Message) => void) =>
  new Transport({
    post,
    isConnected: () => true,
    roundTrips: new RoundTrips(() => [2, 3]),
    report: () => REPORT,
    heard: () => undefined,
    step: async (messages) => messages.forEach(step),
    unreachable: () => undefined,
    now: () => now,
    schedule: (_, run) => scheduled.push(run),
    enough: () => enough,
  });

const nowhere = () => Promise.reject(new Error('not reachable'));

beforeEach(() => {
  now = 0;
  enough = 1;
  calls = [];
  scheduled = [];
  const post = (peer: number, frame: Uint8Array) =>
    new Promise<Uint8Array>((resolve) => {
      const arrive = async () => {
        const heard: string[] = [];
        const receiver = transportOf(nowhere, (message) => {
          const entries = message.type === 'append' ? message.entries.map(({ index }) => index).join() : '';
          heard.push(`${message.type} ${entries}`.trim());
        });
        resolve(await receiver.serve(1, frame));
        await turn();
        return heard;
      };
      calls.push({ peer, arrive });
    });
  transport = transportOf(post, () => undefined);
});

const peers = () => calls.map(({ peer }) => peer);
const waitAWhile = () => {
  for (const run of scheduled.splice(0)) run();
};

describe('where replicas share a machine', () => {
  it('tells a majority of an entry at once, and the others a little later in one call', async () => {
    transport.send([append(2, 0, 1), append(3, 0, 1)]);
    expect(peers()).toEqual([2]);
    await calls[0]!.arrive();
    transport.send([append(2, 1, 2), append(3, 1, 2)]);
    expect(peers()).toEqual([2, 2]);
    waitAWhile();
    expect(peers()).toEqual([2, 2, 3]);
    expect(await calls[2]!.arrive()).toEqual(['append 1', 'append 2']);
    expect(scheduled).toEqual([]);
  });

  it('asks as many for confirmation as a majority takes', () => {
    enough = 2;
    transport.send([2, 3, 4, 5].map((to) => heartbeat(to)));
    expect(peers()).toEqual([2, 3]);
    waitAWhile();
    expect(peers()).toEqual([2, 3, 4, 5]);
  });

  it('lets word of a commit wait for the next entries', async () => {
    transport.send([append(2, 5), append(3, 5)]);
    expect(peers()).toEqual([]);
    transport.send([append(2, 5, 6)]);
    expect(await calls[0]!.arrive()).toEqual(['append', 'append 6']);
    waitAWhile();
    expect(peers()).toEqual([2, 3]);
  });

  it('turns to those who answer when the quickest falls silent', async () => {
    transport.send([append(2, 0, 1), append(3, 0, 1)]);
    waitAWhile();
    await calls[1]!.arrive();
    now += 30;
    transport.send([append(2, 0, 2), append(3, 0, 2)]);
    expect(peers()).toEqual([2, 3, 3]);
  });

  it('holds back nothing that is for one replica alone, and not the word that the leader falls silent', () => {
    transport.send([vote(2), vote(3)]);
    expect(peers()).toEqual([2, 3]);
    transport.send([heartbeat(4, true), heartbeat(5, true)]);
    expect(peers()).toEqual([2, 3, 4, 5]);
    expect(scheduled).toEqual([]);
  });
});

it('tells all at once where replicas do not share a machine', () => {
  enough = undefined;
  transport.send([append(2, 0, 1), append(3, 0, 1), append(4, 1), heartbeat(5)]);
  expect(peers()).toEqual([2, 3, 4, 5]);
  expect(scheduled).toEqual([]);
});
