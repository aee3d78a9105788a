import { expect, it } from 'vitest';
import { catalogOf } from '../../../../src/apiserver/discovery/catalog.ts';
import type { AggregatedVersion } from '../../../../src/machinery/api/api-service.ts';

it('a catalog has the group versions of its own bundle, also where the custom resources are those of another', () => {
  const custom = new Map();
  const others = (...names: string[]) =>
    new Map(
      names.map((name) => [
        `${name}/v1`,
        { groupVersion: `${name}/v1`, group: name, version: 'v1' } as AggregatedVersion,
      ]),
    );
  const has = (catalog: ReturnType<typeof catalogOf>) =>
    ['a.io', 'b.io'].filter((name) => catalog.groups.some((group) => group.name === name));
  const [none, one] = [new Map(), others('a.io')];
  const both = new Map([...one, ...others('b.io')]);
  for (const [aggregated, names] of [
    [none, []],
    [one, ['a.io']],
    [both, ['a.io', 'b.io']],
    [one, ['a.io']],
    [none, []],
  ] as const) {
    expect(has(catalogOf(custom, aggregated))).toEqual(names);
    expect(catalogOf(custom, aggregated)).toBe(catalogOf(custom, aggregated));
  }
});
