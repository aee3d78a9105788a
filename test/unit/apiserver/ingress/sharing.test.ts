import { expect, test } from 'vitest';
import { affinityOf } from '../../../../src/apiserver/ingress/affinity.ts';
import type { Route } from '../../../../src/apiserver/ingress/plan.ts';
import { RateLimit } from '../../../../src/apiserver/ingress/rate-limit.ts';
import type { Endpoint } from '../../../../src/apiserver/ingress/services.ts';
import { parseTarget } from '../../../../src/apiserver/ingress/target.ts';

test('a flooded Ingress gets the whole rate and burst, and its neighbor loses no request', () => {
  const limit = new RateLimit(500);
  const passed = (ingress: string, now: number, count: number) =>
    Array.from({ length: count }).filter(() => limit.take(ingress, now)).length;
  expect([passed('flooded', 0, 5_000), passed('quiet', 0, 50)]).toEqual([1_000, 50]);
  let [flooded, quiet] = [0, 0];
  for (let now = 100; now <= 10_000; now += 100)
    [flooded, quiet] = [flooded + passed('flooded', now, 500), quiet + passed('quiet', now, 2)];
  expect(quiet).toBe(200);
  expect(flooded).toBeGreaterThan(4_500);
  expect(flooded + quiet).toBeLessThanOrEqual(5_050);
});

test('hashing spreads visitors evenly, and a new pod takes only its share of them', () => {
  const route = { options: { hashBy: '$arg_user' }, backend: { service: 'web' } } as Route;
  const podFor = (user: number, count: number) => {
    const variables = { host: 'h', target: parseTarget(`https://h/?user=${user}`), headers: {} };
    const { rank } = affinityOf(route, new Map(), variables)!;
    const ranks = Array.from({ length: count }, (_, i) => rank({ pod: `web-${i}` } as Endpoint));
    return ranks.indexOf(Math.max(...ranks));
  };
  const users = Array.from({ length: 2_000 }, (_, user) => [podFor(user, 3), podFor(user, 4)]);
  expect(users.filter(([before, after]) => after !== before && after !== 3)).toEqual([]);
  const counts = [0, 1, 2, 3].map((pod) => users.filter(([, after]) => after === pod).length);
  expect(Math.min(...counts)).toBeGreaterThan(420);
});
