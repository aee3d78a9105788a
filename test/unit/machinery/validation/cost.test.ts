// What a request may cost in errors, warnings and added fields. `npm run test:growth` measures the time.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { covers, mergeTolerations } from '../../../../src/apiserver/admission/tolerations.ts';
import { podWarnings } from '../../../../src/apiserver/registry/warnings/pods.ts';
import { parseLabelSelector } from '../../../../src/apiserver/request/selectors.ts';
import { deepEqual, type JsonObject } from '../../../../src/machinery/api/object.ts';
import { unifiedDiff } from '../../../../src/machinery/meta/unified-diff.ts';
import { MAX_CAUSES } from '../../../../src/machinery/status/cause-limit.ts';
import { testApp } from '../../../support/app.ts';

const CORE = '/api/v1/namespaces/default';
const MIB = 1 << 20;
const app = await testApp();
await app.call('POST', `${CORE}/serviceaccounts`, { metadata: { name: 'default' } });

const times = <T>(count: number, item: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => item(i));
const metadata = { name: 'a' };
const container = { name: 'a', image: 'a' };
const owner = (i: number): object => ({ apiVersion: 'v1', kind: 'Pod', name: 'a', uid: `${i}`, controller: true });

describe('errors', () => {
  it.each([
    ['empty containers', 'pods', { metadata, spec: { containers: times(5_000, () => ({})) } }],
    ['errors that each quote their list', 'resourcequotas', { metadata, spec: { scopes: times(1_500, () => 'a') } }],
    ['controllers', 'configmaps', { metadata: { ...metadata, ownerReferences: times(500, owner) } }],
    ['IP families', 'services', { metadata, spec: { ports: [{ port: 1 }], ipFamilies: times(20_000, () => 'a') } }],
  ])('are cut off for %s', async (_, resource, object) => {
    const { status, body } = await app.call('POST', `${CORE}/${resource}`, object);
    expect(status).toBe(422);
    expect(body.details.causes.length).toBeLessThanOrEqual(MAX_CAUSES + 1);
    expect(body.details.causes.at(-1).message).toBe('Too many errors: correct these to see the others');
    expect(JSON.stringify(body).length).toBeLessThan(2 * MIB);
  });

  it('are all listed up to the limit', async () => {
    const data = Object.fromEntries(times(MAX_CAUSES, (i) => [`!${i}`, '']));
    const { body } = await app.call('POST', `${CORE}/configmaps`, { metadata, data });
    expect(body.details.causes.map(({ field }: JsonObject) => field).sort()).toEqual(
      Object.keys(data)
        .map((key) => `data[${key}]`)
        .sort(),
    );
  });

  it('quote the start of a long value, and still give the reason', async () => {
    const labels = { a: '\u0001'.repeat(100_000) };
    const { body } = await app.call('POST', `${CORE}/configmaps`, { metadata: { ...metadata, labels } });
    expect(body.details.causes[0].message).toMatch(/\.\.\.": must be no more than 63 bytes$/);
    expect(JSON.stringify(body).length).toBeLessThan(MIB / 4);
  });

  it('leave out the difference of large pods', async () => {
    const pod = (value: string): object => ({
      spec: { containers: [{ ...container, env: times(3_000, (i) => ({ name: `name-${i}`, value })) }] },
    });
    await app.call('POST', `${CORE}/pods`, { metadata, ...pod('a') });
    const { body } = await app.call('PATCH', `${CORE}/pods/a`, pod('b'), {
      'content-type': 'application/merge-patch+json',
    });
    expect(body.message).toMatch(/pod updates may not change.*\n\(too large to show the difference\)/);
  });

  it('show a bounded difference', () => {
    const [before, after] = ['a', 'b'].map((mark) => times(20_000, (i) => (i % 2 ? mark : i)).join('\n'));
    expect(unifiedDiff(before!, after!).split('\n').length).toBeLessThan(6_000);
  });
});

it('a selector in a review has a limited length', () => {
  expect(parseLabelSelector('a,'.repeat(30_000).concat('a'))).toHaveLength(30_001);
  expect(() => parseLabelSelector('a,'.repeat(200_000).concat('a'))).toThrow('at most 262144 characters');
});

it('warnings do not list every pair of equal ports', () => {
  const ports = times(1_000, () => ({ containerPort: 80, protocol: 'TCP' }));
  const warnings = podWarnings({ spec: { containers: [{ ...container, ports }] } }, '');
  expect(warnings[0]).toBe('spec.containers[0].ports[1]: duplicate port definition with spec.containers[0].ports[0]');
  expect(warnings.length).toBeLessThanOrEqual(10_000);
});

it('LimitRanger refuses to multiply many defaults by many containers', async () => {
  const own = await testApp();
  await own.call('POST', `${CORE}/serviceaccounts`, { metadata: { name: 'default' } });
  const defaults = Object.fromEntries(times(300, (i) => [`a.io/r${i}`, '1']));
  await own.call('POST', `${CORE}/limitranges`, {
    metadata,
    spec: { limits: [{ type: 'Container', default: defaults }] },
  });
  const create = (count: number): ReturnType<typeof own.call> =>
    own.call('POST', `${CORE}/pods?dryRun=All`, {
      metadata,
      spec: { containers: times(count, (i) => ({ name: `c${i}`, image: 'a' })) },
    });
  expect((await create(10)).status).toBe(201);
  expect((await create(300)).body.message).toContain(
    "300 containers are too many for the 601 entries of this namespace's LimitRanges",
  );
});

it('merges tolerations as a comparison of all pairs does', async () => {
  const toleration = fc
    .record({
      key: fc.constantFrom('a', 'b', undefined),
      operator: fc.constantFrom('Exists', 'Equal', undefined),
      value: fc.constantFrom('x', 'y', undefined),
      effect: fc.constantFrom('NoExecute', 'NoSchedule', undefined),
      tolerationSeconds: fc.constantFrom(1, 2, undefined),
    })
    .filter(({ key, operator, value }) => (operator === 'Exists' ? value === undefined : key !== undefined))
    .filter(({ effect, tolerationSeconds }) => effect === 'NoExecute' || tolerationSeconds === undefined);
  const byPairs = (all: JsonObject[]): JsonObject[] =>
    all.filter((one, i) => !all.some((other, j) => (deepEqual(other, one) ? j < i : covers(other, one))));
  await fc.assert(
    fc.property(fc.array(toleration, { maxLength: 8 }), (all) => {
      expect(mergeTolerations(all)).toEqual(byPairs(all));
    }),
    { seed: 1, numRuns: 500 },
  );
});
