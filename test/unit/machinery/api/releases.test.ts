import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { isEnabled } from '../../../../src/machinery/api/features.ts';
import { RELEASES } from '../../../../src/machinery/api/releases.ts';
import { knownApis } from '../../../../src/machinery/api/resource.ts';
import { featuresOnRead } from '../../../../src/machinery/api/stored-forms.ts';
import { applyChanges, releaseTable } from '../../../../src/machinery/api/table-changes.ts';
import { wireMessage } from '../../../../src/machinery/codec/protobuf/wire-table.ts';
import { changesBetween } from '../../../generator/changes.ts';
import { committedTable } from '../../../generator/checkout.ts';
import { forAll } from '../../../support/property.ts';

test('the changes between two tables give the later one, in its order', async () => {
  const { tree } = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 3 },
      fc.constantFrom(null, 0, 1, 'a'),
      tie('tree'),
      fc.array(tie('value'), { maxLength: 4 }),
    ),
    tree: fc.dictionary(fc.constantFrom('a', 'b', 'name', '0', '1', '-', '+', '__proto__'), tie('value'), {
      maxKeys: 5,
    }),
  }));
  await forAll(fc.tuple(tree, tree), ([earlier, later]) => {
    const changes = JSON.parse(JSON.stringify(changesBetween(earlier, later) ?? {}));
    expect(JSON.stringify(applyChanges(earlier, changes))).toBe(JSON.stringify(later));
  });
});

test('a later table shares what did not change, and leaves the earlier one alone', () => {
  const oldest = { same: { a: 1 }, other: { b: 1 } };
  const tableOf = releaseTable<typeof oldest>(oldest, { '1.37': { '~': { other: { '+': { c: [0, 2] } } } } });
  expect(tableOf('1.37').same).toBe(oldest.same);
  expect([tableOf('1.37').other, tableOf('1.36').other]).toEqual([{ c: 2, b: 1 }, { b: 1 }]);
});

test('a gate has the default of the release; one that it lacks is off until it appears, and keeps its last default', () => {
  const values = (gate: Parameters<typeof isEnabled>[1]) =>
    RELEASES.slice(0, 2).map((kubernetesVersion) => isEnabled({ kubernetesVersion }, gate));
  expect(values('ClusterTrustBundle')).toEqual([false, true]);
  expect(values('HPAGeneration')).toEqual([false, true]);
  expect(values('SidecarContainers')).toEqual([true, true]);
  expect(values('GangScheduling')).toEqual([false, false]);
  expect(isEnabled({ featureGates: { AllBeta: true, HPAGeneration: true } }, 'HPAGeneration')).toBe(false);
});

test('no field number changes its name or type, so one codec can store all releases', () => {
  const tables = RELEASES.map((release) => (committedTable('protobuf.json')(release) as { messages: object }).messages);
  const meanings = [...new Set(tables.flatMap(Object.keys))].flatMap((name) =>
    RELEASES.flatMap((release) => wireMessage(name, release)?.fields ?? []).map((field) => ({
      place: `${name} ${field.number}`,
      meaning: `${field.json ?? field.name} ${field.type} ${field.label}`,
    })),
  );
  const changed = [...Map.groupBy(meanings, ({ place }) => place)].filter(
    ([, found]) => new Set(found.map(({ meaning }) => meaning)).size > 1,
  );
  expect(meanings.length).toBeGreaterThan(5000);
  expect(changed).toEqual([]);
});

test('all releases store a resource in the same version', () => {
  const rows = RELEASES.flatMap((release) => [...knownApis(release).values()].flatMap((all) => [...all.values()]));
  const stored = new Set(rows.flatMap(({ storage }) => (storage ? `${storage.prefix} ${storage.apiVersion}` : [])));
  expect(stored.size).toBe(new Set(rows.flatMap(({ storage }) => storage?.prefix ?? [])).size);
});

test('every kind whose defaults differ between releases gets them when it is read', () => {
  const observed = RELEASES.map((release) => committedTable('observed.json')(release) as Record<string, unknown>);
  const differing = [...knownApis(RELEASES[0]!).values()]
    .flatMap((rows) => [...rows.values()])
    .filter(
      (row) => new Set(observed.map((table) => JSON.stringify(table[`${row.groupVersion} ${row.kind}`]))).size > 1,
    );
  const copied = differing.filter(({ group, resource }) =>
    RELEASES.every((kubernetesVersion) => featuresOnRead(group, resource, { kubernetesVersion }) === undefined),
  );
  expect(differing.length).toBeGreaterThan(0);
  expect(copied.map(({ resource }) => resource)).toEqual([]);
});
