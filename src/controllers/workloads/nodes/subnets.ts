import type { PodRange } from '../../../apiserver/config/fields/pod-ranges.ts';
import { addressText, type Cidr, masked } from '../../../machinery/meta/cidr.ts';

const sizeOf = ({ family }: Cidr, length: number): bigint => 1n << BigInt((family === 4 ? 32 : 128) - length);

export const overlap = (a: Cidr, b: Cidr): boolean =>
  a.family === b.family && masked(a) < masked(b) + sizeOf(b, b.length) && masked(b) < masked(a) + sizeOf(a, a.length);

/** The parts of a range that overlap none of `taken`, in ascending order. */
export function* freeSubnets(range: PodRange, taken: readonly Cidr[]): Generator<string, undefined> {
  const step = sizeOf(range, range.maskSize);
  const end = range.address + sizeOf(range, range.length);
  const spans = taken
    .filter(({ family }) => family === range.family)
    .map((cidr) => ({ from: masked(cidr), to: masked(cidr) + sizeOf(cidr, cidr.length) }))
    .sort((a, b) => Number(a.from - b.from));
  let next = range.address;
  for (const { from, to } of [...spans, { from: end, to: end }]) {
    for (; next + step <= from && next < end; next += step)
      yield `${addressText(range.family, next)}/${range.maskSize}`;
    if (to > next) next = ((to + step - 1n) / step) * step;
  }
}
