/** Small seeded problems with every feature of a claim. Their devices are much alike, so that symmetry matters. */
import type { Tree } from '../../../e2e/api.ts';
import { Dice } from '../../../upstream/devices/dice.ts';
import { siteOf } from '../../../upstream/devices/hard-scenario.ts';

const DRIVER = 'small.example.com';
/** The last one fails for a device without the attribute. */
const TESTS = ['a == 0', 'a != 0', 'b == 1', 'b < 2', 'c == 0'];

export function smallProblem(seed: number, fewestCores = 1) {
  const { below, between, chance, oneOf, some } = new Dice(seed);
  const rate = (): number => oneOf([0, 0, 0.3, 1]);
  const [sharing, counting, admin, errors, all] = [rate(), rate(), rate() / 2, rate() / 4, rate() / 5];
  const amount = (least: number, most: number): Tree => ({ value: String(between(least, most)) });
  const sets = ['x', 'y'];
  const consumption = (counterSet: string): Tree => ({
    counterSet,
    counters: { cores: amount(fewestCores, 2), ...(chance(0.3) && { banks: amount(1, 1) }) },
  });
  const devices = some(4, 9, (i) => ({
    name: `d${i}`,
    attributes: { a: { int: below(2) }, b: { int: below(3) }, ...(chance(0.85) && { c: { int: below(2) } }) },
    capacity: { memory: amount(3, 4) },
    allowMultipleAllocations: chance(sharing),
    ...(chance(counting) && { consumesCounters: chance(0.2) ? sets.map(consumption) : [consumption(oneOf(sets))] }),
    ...(chance(0.05) && { taints: [{ key: 'poor', effect: 'NoSchedule' }] }),
  }));
  const selector = (test: string): Tree => ({ cel: { expression: `device.attributes['${DRIVER}'].${test}` } });
  const ask = (): Tree => ({
    deviceClassName: 'small',
    ...(chance(all) ? { allocationMode: 'All' } : { count: oneOf([1, 1, 2, 2, 3]) }),
    selectors: chance(errors) ? [selector(TESTS.at(-1)!)] : some(0, 1, () => selector(oneOf(TESTS.slice(0, -1)))),
    ...(chance(sharing) && { capacity: { requests: { memory: String(between(1, 3)) } } }),
  });
  const claims = some(1, 2, () => {
    const requests = some(1, 3, (i): Tree => {
      if (chance(0.7)) return { name: `r${i}`, exactly: { ...ask(), adminAccess: chance(admin) } };
      return { name: `r${i}`, firstAvailable: some(2, 3, (j) => ({ name: `s${j}`, ...ask() })) };
    });
    const names = requests.flatMap(({ name, firstAvailable }) => (firstAvailable ? [name, `${name}/s0`] : [name]));
    const constraints = some(0, 2, () => ({
      [chance(0.7) ? 'matchAttribute' : 'distinctAttribute']: `${DRIVER}/${oneOf(['a', 'b', 'b', 'c'])}`,
      requests: names.filter(() => chance(0.5)),
    }));
    return { requests, constraints };
  });
  const sharedCounters = sets.map((name) => ({ name, counters: { cores: amount(3, 7), banks: amount(1, 2) } }));
  const allocated = devices
    .filter(({ allowMultipleAllocations }) => chance(allowMultipleAllocations ? 0.3 : 0.05))
    .map(({ name, allowMultipleAllocations }) => ({
      driver: DRIVER,
      pool: 'small',
      device: name,
      ...(allowMultipleAllocations && { shareID: 'id', consumedCapacity: { memory: '1' } }),
    }));
  return { scenario: siteOf('small', { devices, sharedCounters, claims }), allocated };
}
