import type { Random } from '../random.ts';
import type { Clients } from './clients.ts';
import type { Operator } from './operator.ts';

/** One kind of operation. */
export interface Step {
  name: string;
  /** Returns the part that a kill may interrupt. */
  begin(): Promise<() => Promise<unknown>>;
}

/** Every kind of operation once, in random order. A move runs beside another operation. */
export function roundOf(operator: Operator, created: Clients, builtIn: Clients, random: Random): Step[] {
  const step = (name: string, run: () => Promise<unknown>): Step => ({ name, begin: async () => run });
  const repair = (name: string): Step => ({
    name: `repair ${name}`,
    async begin() {
      const lost = await operator.loseDisk(name, [created, builtIn]);
      return () => operator.replace(name, lost);
    },
  });
  const move = (cluster: Clients, replicas: number): Step => {
    const beside = random.pick([
      () => operator.save(cluster),
      () => operator.clone(cluster),
      () => operator.rotateDataKey(cluster),
    ]);
    const name = cluster === created ? `move ${cluster.name} to ${replicas}` : `move ${cluster.name}`;
    return step(name, () => Promise.all([operator.move(cluster.name, replicas), beside()]));
  };
  const steps = [
    ...[1, 3, 5].map((replicas) => move(created, replicas)),
    move(builtIn, random.pick([1, 3, 5])),
    ...[created.name, builtIn.name, 'system'].map(repair),
    ...[created, builtIn].map((cluster) => step(`restore ${cluster.name}`, () => operator.restore(cluster))),
    step(`save ${created.name}`, () => operator.save(created)),
    step(`clone ${created.name}`, () => operator.clone(created)),
    step('rotate the data key', () => operator.rotateDataKey(created)),
    step('rotate the CAs', () => operator.rotateKeys(created.name, 'ca')),
    step('rotate the service account key', () => operator.rotateKeys(created.name, 'service-account')),
    step('rotate the root key', () => operator.rotateRootKey()),
  ];
  return steps
    .map((each) => ({ each, at: random.next() }))
    .sort((a, b) => a.at - b.at)
    .map(({ each }) => each);
}
