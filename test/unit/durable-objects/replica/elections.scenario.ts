import { expect, it } from 'vitest';
import type { Driver } from '../../../../durable-objects/replica/driver/driver.ts';
import { Group, putBatch } from './group.ts';

type RoundTrip = (a: number, b: number) => number;

/** A group whose frames take half a round trip each way, and which prefers replica 1 as its leader. */
class DistantGroup extends Group {
  written = 0;
  #travelling: { at: number; arrive: () => void }[] = [];

  constructor(roundTrip: RoundTrip, ids = [1, 2, 3]) {
    super(ids);
    this.prefers = (id) => id === 1;
    this.transit = (from, to) =>
      new Promise((arrive) => void this.#travelling.push({ at: this.now + roundTrip(from, to) / 2, arrive }));
  }

  get term(): number {
    return Math.max(...[...this.members.values()].map(({ driver }) => driver.standing.term));
  }

  driver(id: number): Driver {
    return this.members.get(id)!.driver;
  }

  /** Sends each of `targets` ten writes a second. */
  async load(ms: number, targets = [...this.members.keys()]): Promise<void> {
    for (let passed = 0; passed < ms; passed += 10) {
      if (passed % 100 === 0) for (const id of targets) this.write(id).catch(() => undefined);
      for (const { at, arrive } of this.#travelling) if (at <= this.now) arrive();
      this.#travelling = this.#travelling.filter(({ at }) => at > this.now);
      await this.pass(10);
    }
  }

  async write(id: number): Promise<void> {
    await this.driver(id).propose(this.encode(putBatch('/registry/key')), 0);
    this.written++;
  }
}

const NETWORKS: [string, RoundTrip][] = [
  ...[20, 60, 110, 150, 250, 300].map((ms): [string, RoundTrip] => [`${ms} ms`, () => ms]),
  ...[1, 2, 3].map((far): [string, RoundTrip] => [
    `replica ${far} far away`,
    (a, b) => (a === far || b === far ? 300 : 20),
  ]),
];

it.each(NETWORKS)(
  'a restart under load takes at most two terms and ends at the preferred replica: %s',
  async (_, roundTrip) => {
    for (const ids of [
      [1, 2, 3],
      [1, 2, 3, 4, 5],
    ]) {
      const group = new DistantGroup(roundTrip, ids);
      await group.load(5_000);
      for (const [restarted, firstAsked] of [
        [ids, ids],
        [ids, [2]],
        [ids, [2, 3]],
        [[1], ids],
        [[2], ids],
      ]) {
        const { term, written } = group;
        for (const id of restarted!) group.start(id);
        await group.load(200, firstAsked);
        await group.load(2_300);
        const scenario = `${restarted} of ${ids.length} restarted, ${firstAsked} asked first`;
        expect(group.written - written, scenario).toBeGreaterThan(5);
        await group.load(4_500);
        expect(group.term - term, scenario).toBeLessThanOrEqual(2);
        expect(group.driver(1).isLeader, scenario).toBe(true);
      }
    }
  },
  60_000,
);

it('elects the preferred replica in one term when another is woken first', async () => {
  const group = new DistantGroup(() => 100);
  await group.load(1_000, [3]);
  expect([group.term, group.driver(3).leader]).toEqual([1, 1]);
});

it('scales timeouts with the round trip, on followers too', async () => {
  const group = new DistantGroup(() => 800);
  await group.load(10_000);
  expect(group.term).toBe(1);
  for (const id of [1, 2, 3]) expect(group.driver(id).roundTrips.timeouts.election).toBeGreaterThanOrEqual(3_200);
});

it('commits each write in one round trip while others are in flight', async () => {
  const group = new DistantGroup(() => 300);
  await group.load(3_000, [1]);
  const rounds: number[] = [];
  for (let n = 0; n < 20; n++) {
    const start = group.now;
    void group.write(1).then(() => rounds.push((group.now - start) / 300));
    await group.load(70, []);
  }
  await group.load(1_000, []);
  expect(rounds).toHaveLength(20);
  expect(Math.max(...rounds)).toBeLessThan(1.1);
});

it('backs off from a preferred replica that fails whenever it leads', async () => {
  const group = new DistantGroup(() => 20);
  await group.load(5_000);
  let failures = 0;
  for (const end = group.now + 120_000; group.now < end;) {
    await group.load(500);
    if (!group.driver(1).isLeader) continue;
    failures++;
    group.members.delete(1);
    await group.load(2_500);
    group.start(1);
  }
  // Without the backoff it would lead every 5 s.
  expect(failures).toBeGreaterThan(2);
  expect(failures).toBeLessThanOrEqual(10);
}, 60_000);

it('elects a leader although the preferred replica can send but not receive', async () => {
  const group = new DistantGroup(() => 300);
  const { transit } = group;
  group.transit = (from, to, frame) => (to === 1 ? Promise.reject(new Error('cut')) : transit!(from, to, frame));
  await group.load(8_000);
  expect(group.written).toBeGreaterThan(30);
  expect(group.term).toBeLessThanOrEqual(2);
});

it('a leader does not count its own stalls as silence of its followers', async () => {
  const group = new DistantGroup(() => 100);
  await group.load(2_000, [1]);
  const leadsAfterTwoPeriods = (stalledMs: number) => {
    for (let period = 0; period < 2; period++) {
      group.now += 1_000;
      group.driver(1).tick(stalledMs);
    }
    return group.driver(1).isLeader;
  };
  expect([leadsAfterTwoPeriods(1_000), leadsAfterTwoPeriods(0)]).toEqual([true, false]);
});
