import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { identifier, repeated, textFillers } from '../../faults/growth/fillers.ts';
import { BODY_LIMIT, type Case, grow, ladder, sizeOf } from '../../faults/growth/search.ts';
import { OWN_CHECKOUT, Subject } from '../../faults/growth/subject.ts';

const subject = await Subject.build(OWN_CHECKOUT, join(import.meta.dirname, '../../faults/growth/child/planted.ts'));
afterAll(() => subject[Symbol.dispose]());

const planted = (path: string, most?: number): Case => ({
  id: path,
  most,
  steps: (n) => [{ name: path, path, body: repeated(n, identifier) }],
});

it('grows tenfold, up to just below the request limit', () => {
  const grown = planted('linear');
  const rungs = ladder(grown);
  expect(rungs.slice(1).map((n, i) => Math.round(n / rungs[i]!))).toEqual([10, 10, 10, 10]);
  expect(sizeOf(grown.steps(rungs.at(-1)!)) / BODY_LIMIT).toBeCloseTo(0.98);
});

it.each(['linear', 'garbage'])('passes %s work', async (path) => {
  expect(await grow(subject, planted(path, 20_000))).toEqual([]);
});

it('reports quadratic CPU time, and where it went', async () => {
  const [finding] = await grow(subject, planted('quadraticTime', 200_000));
  expect(finding).toMatchObject({ resource: 'CPU', detail: expect.stringContaining('planted.ts') });
});

it('reports quadratic memory', async () => {
  const findings = await grow(subject, planted('quadraticMemory', 2_400));
  expect(findings).toContainEqual(expect.objectContaining({ resource: 'memory', kind: 'faster than the input' }));
});

it('stops a process that hangs, and goes on', async () => {
  expect(await grow(subject, planted('hang', 9), { hasty: true })).toMatchObject([{ resource: 'CPU' }]);
  expect(await grow(subject, planted('linear', 100))).toEqual([]);
});

it('profiles all of a stopped step, not only its end', async () => {
  const [cost] = await subject.trial([{ name: 'phases', path: 'phases', body: '1400' }], 1_500, 'profile');
  expect(cost).toMatchObject({ status: 0, hotSpot: expect.stringMatching(/^\S+planted\.ts longPhase /) });
});

it("repeats a sample's own tokens before a bad suffix", () => {
  expect(textFillers(['5ms'], false).map(({ text }) => text(2))).toEqual(
    expect.arrayContaining(['555ms!', '55ms55ms5ms!', '5mmms!', '2ms']),
  );
});
