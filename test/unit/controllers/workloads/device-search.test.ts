import { describe, expect, test } from 'vitest';
import { DeadEnds } from '../../../../src/controllers/workloads/devices/dead-ends.ts';
import type { Branch } from '../../../../src/controllers/workloads/devices/picks.ts';
import type { Tree } from '../../../e2e/api.ts';
import { hardScenarioOf, siteOf } from '../../../upstream/devices/hard-scenario.ts';
import { PODS } from '../objects.ts';
import { smallProblem } from './device-search-cases.ts';
import { finish, type Options, search } from './device-search-support.ts';
import {
  addSlice,
  claimAndSchedule,
  DRIVER,
  deviceCluster,
  FULL,
  gpus,
  PAIRS,
  request,
  triples,
} from './device-support.ts';

const range = (from: number, count: number) => Array.from({ length: count }, (_, i) => from + i);
const picks = (name: string, from: number, count: number) => range(from, count).map((i) => `${name}=gpu-${i}`);
const where = (test: string) => ({ selectors: [{ cel: { expression: `device.attributes['${DRIVER}'].${test}` } }] });
const match = (name: string, ...requests: string[]) => ({ matchAttribute: `${DRIVER}/${name}`, requests });
const distinct = (name: string) => ({ distinctAttribute: `${DRIVER}/${name}` });

/** Each has its `index`, and `numa` by the sizes of the NUMA nodes. */
const numaNodes = (sizes: number[], more: (i: number) => object = () => ({})) => {
  const nodes = sizes.flatMap((size, numa) => range(0, size).map(() => numa));
  return gpus(nodes.length, (i) => ({ attributes: { index: { int: i }, numa: { int: nodes[i] } }, ...more(i) }));
};

const prioritized = (name: string, ...counts: number[]) => ({
  name,
  firstAvailable: counts.map((count) => ({ name: `n${count}`, deviceClassName: 'gpu', count })),
});

/** With a fiftieth of a node's steps. */
const solve = (
  devices: Tree[],
  requests: Tree[],
  constraints: Tree[] = [],
  sharedCounters?: Tree[],
  options?: Options,
) =>
  search(siteOf('gpu', { devices, claims: [{ requests, constraints }], ...(sharedCounters && { sharedCounters }) }), {
    limit: 1_000_000,
    ...options,
  }).outcome;

describe('a claim whose first choices are wrong', () => {
  test('skips a NUMA node that is too small', () => {
    expect(solve(numaNodes([14, 64]), [request({ count: 16 })], [match('numa')])).toEqual(picks('gpu', 14, 16));
  });

  test('skips a NUMA node that is too small for its requests together', () => {
    const requests = [request({ count: 12 }, 'a'), request({ count: 12 }, 'b')];
    expect(
      solve(numaNodes([23, 24]), requests, [match('numa'), { ...distinct('index'), requests: ['a', 'b'] }]),
    ).toEqual([...picks('a', 23, 12), ...picks('b', 35, 12)]);
  });

  test('leaves a later request the only devices that it can use', () => {
    const requests = [request({ count: 12 }, 'any'), request({ count: 8, ...where('index < 8') }, 'low')];
    expect(solve(numaNodes([64]), requests)).toEqual([...picks('any', 8, 12), ...picks('low', 0, 8)]);
  });

  test('falls through the entries of a prioritized list that no NUMA node can serve', () => {
    expect(solve(numaNodes([19, 23, 20]), [prioritized('gpu', 24, 21, 4)], [match('numa')])).toEqual(
      picks('gpu/n21', 19, 21),
    );
  });

  test('falls through an entry that would exceed the size of a claim', () => {
    expect(solve(numaNodes([64]), [prioritized('a', 20, 4), request({ count: 16 }, 'b')], [distinct('index')])).toEqual(
      [...picks('a/n4', 0, 4), ...picks('b', 4, 16)],
    );
  });

  test('leaves a later request the only distinct value that it can use', () => {
    const requests = [request({ count: 15 }, 'any'), request(where('numa == 0'), 'first')];
    expect(solve(numaNodes(range(0, 16).map(() => 4)), requests, [distinct('numa')])).toEqual([
      ...range(1, 15).map((numa) => `any=gpu-${4 * numa}`),
      'first=gpu-0',
    ]);
  });

  test('passes over the partitions that would use up a counter', () => {
    const counters = (value: number) => ({ cores: { value: String(value) } });
    const devices = numaNodes([64], (i) => ({
      consumesCounters: [{ counterSet: 'chip', counters: counters(i < 48 ? 1_001 + i * i : 1_000) }],
    }));
    expect(
      solve(devices, [request({ count: 16 })], [], [{ name: 'chip', counters: counters(16_000) }], {
        limit: 5_000_000,
      }),
    ).toEqual(picks('gpu', 48, 16));
  });

  test('passes over devices that save one counter at a higher cost in another', () => {
    const counters = (a: number, b: number) => ({ a: { value: String(a) }, b: { value: String(b) } });
    const costOf = (i: number) =>
      i >= 56 ? counters(500, 500) : i % 2 ? counters(100 + i, 950) : counters(950, 100 + i);
    const devices = numaNodes([64], (i) => ({ consumesCounters: [{ counterSet: 'chip', counters: costOf(i) }] }));
    const chip = { name: 'chip', counters: counters(4_000, 4_000) };
    expect(solve(devices, [request({ count: 8 })], [], [chip])).toEqual(picks('gpu', 56, 8));
  });

  test('skips a NUMA node whose devices have too little capacity to share', () => {
    const devices = numaNodes([7, 8], () => ({
      allowMultipleAllocations: true,
      capacity: { memory: { value: '100' } },
    }));
    const requests = range(0, 8).map((i) => request({ capacity: { requests: { memory: `${51 + i}` } } }, `r${i}`));
    expect(solve(devices, requests, [match('numa')])).toEqual(range(0, 8).map((i) => `r${i}=gpu-${7 + i}`));
  });

  test('still fails on a selector that the skipped choices would have reached', () => {
    const devices = numaNodes([14, 64]);
    const requests = [
      request({ count: 16 }, 'a'),
      request(where('missing == 1'), 'b'),
      request(where('index < 0'), 'c'),
    ];
    expect(solve(devices, requests, [match('numa')])).toContain('CEL runtime error: no such key: missing');
  });
});

describe('a claim without a solution is refused', () => {
  test('with the error that another choice meets, although a later request can never be served', () => {
    const devices = gpus(2, (i) => ({ attributes: { index: { int: i }, ...(i === 1 && { fast: { bool: true } }) } }));
    const requests = [request({}, 'a'), request(where('fast'), 'b'), request(where('index < 0'), 'c')];
    expect(solve(devices, requests)).toContain('no such key: fast');
  });

  test('for more requests than devices', () => {
    const requests = range(0, 20).map((i) => request({}, `r${i}`));
    expect(solve(numaNodes([19]), requests, [distinct('index')])).toBe('none');
  });

  test('for too few distinct values', () => {
    expect(solve(numaNodes(range(0, 15).map(() => 4)), [request({ count: 16 })], [distinct('numa')])).toBe('none');
  });

  test('for groups that fit only in sum, because equal devices are tried once', () => {
    const requests = range(0, 4).map((i) => request({ count: 8 }, `r${i}`));
    const constraints = requests.map(({ name }) => match('numa', name));
    expect(solve(numaNodes([15, 15, 15]), requests, constraints, undefined, { limit: 5_000_000 })).toBe('none');
  });
});

test('a search stops at its limit of steps', () => {
  const { outcome, work } = search(
    siteOf('gpu', {
      devices: triples(11),
      claims: [{ requests: PAIRS.requests.slice(0, 12), constraints: PAIRS.constraints.slice(0, 12) }],
    }),
    { limit: 300_000 },
  );
  expect(outcome).toBe('exceeded');
  expect(work).toBeLessThan(330_000);
});

test('the dead ends of a search have a bound on their memory', () => {
  const ends = finish(DeadEnds.of([], new Map(), undefined as never));
  const [states, branch] = [range(0, 5_000).map((i) => `${i}`.padEnd(1_000)), { from: 0, needed: 0 } as Branch];
  for (const state of states) ends.add(state, branch);
  expect(ends.has(states.at(-1)!, branch)).toBe(true);
  expect(states.filter((state) => ends.has(state, branch)).length).toBeLessThan(2_000);
});

test('a search does without pruning if that would fill the memory', () => {
  const later = range(0, 16).map((i) => prioritized(`r${i}`, ...range(1, 8)));
  const devices = numaNodes([8, 1_000]);
  expect(
    solve(devices, [request({ count: 9 }), ...later], [match('numa', 'gpu')], undefined, { limit: 50_000_000 }),
  ).toEqual([...picks('gpu', 8, 9), ...range(0, 16).map((i) => `r${i}/n1=gpu-${i < 8 ? i : i + 9}`)]);
});

test('pruning changes neither the devices nor the error of a search', () => {
  const kinds = new Set<string>();
  // In the last two, a selector fails on a device whose counters are used up.
  for (const seed of [...range(1, 1_500), 13_933, 59_963]) {
    const { scenario, allocated } = smallProblem(seed);
    const run = (stepsBeforePruning: number) =>
      search(scenario, { allocated, stepsBeforePruning, limit: 500_000 }).outcome;
    const plain = run(Infinity);
    if (plain !== 'exceeded') expect(run(0), `seed ${seed}`).toEqual(plain);
    kinds.add(typeof plain === 'string' ? plain.split(' ')[0]! : 'placed');
  }
  expect([...kinds]).toEqual(expect.arrayContaining(['placed', 'none', 'error']));
});

test('a device that consumes a negative amount makes room for others', () => {
  for (const seed of [1902, 2709, 3891]) {
    const { scenario, allocated } = smallProblem(seed, -3);
    const run = (stepsBeforePruning: number) => search(scenario, { allocated, stepsBeforePruning }).outcome;
    expect(run(0), `seed ${seed}`).toEqual(run(Infinity));
  }
});

test('the first hard claims of the suite `devices` are all decided', () => {
  const outcomes = range(1, 90).map((seed) => search(hardScenarioOf(seed)).outcome);
  expect(outcomes).not.toContain('exceeded');
  expect(outcomes.filter(Array.isArray).length).toBeGreaterThan(60);
});

describe('a selector that compares a version with a string', () => {
  const ERROR = 'CEL runtime error: no such overload';
  const fateWith = async (requests: Tree[]) => {
    const cluster = await deviceCluster();
    await addSlice(
      cluster,
      'a',
      gpus(1, () => ({ attributes: { level: { version: '8.6.0' } } })),
    );
    const fate = await claimAndSchedule(cluster, 'p', requests);
    return [(await cluster.find(`${PODS}/p`)).status.conditions[0].reason, fate];
  };

  test.each([
    ["level == '8.6.0'", 'SchedulerError', ERROR],
    ["level in ['8.6.0']", 'SchedulerError', 'hash of unhashable type cel.Semver'],
    ["level == semver('8.7.0')", 'Unschedulable', FULL],
  ])('%s is %s', async (test, reason, message) => {
    expect(await fateWith([request(where(test))])).toEqual([reason, expect.stringContaining(message)]);
  });

  test('does not fall through to the next entry of a prioritized list', async () => {
    const firstAvailable = [where("level == '8.6.0'"), {}].map((more, i) => ({
      name: `s${i}`,
      deviceClassName: 'gpu',
      ...more,
    }));
    expect(await fateWith([{ name: 'gpu', firstAvailable }])).toEqual([
      'SchedulerError',
      expect.stringContaining(ERROR),
    ]);
  });

  test('is true with !=', async () => {
    expect((await fateWith([request(where("level != '8.6.0'"))]))[1]).toBe('a');
  });
});
