import { at, condition, texts } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { addressText, masked, parseCidr, parseLeniently } from '../../../machinery/meta/cidr.ts';

export type Family = 'IPv4' | 'IPv6';

/** A range of addresses: `first` is the network's own, which no one gets. */
export interface Range {
  family: Family;
  cidr: string;
  first: bigint;
  size: bigint;
}

export const familyOf = (address: string): Family => (address.includes(':') ? 'IPv6' : 'IPv4');

/** An address as a number; undefined for other text. */
const parseAddress = (text: string): bigint | undefined => parseLeniently(text)?.address;

/** A number as an address in canonical form (RFC 5952). */
export const formatAddress = (value: bigint, family: Family): string => addressText(family === 'IPv4' ? 4 : 6, value);

/** Throws TypeError, because ranges are validated before they are stored. */
export function parseRange(cidr: string): Range {
  const parsed = parseCidr(cidr);
  if (parsed === undefined) throw new TypeError(`${cidr} is not a CIDR`);
  const size = 1n << BigInt((parsed.family === 4 ? 32 : 128) - parsed.length);
  return { family: familyOf(cidr), cidr, first: masked(parsed), size };
}

export const rangesOf = (serviceCidr: KubeObject): Range[] => texts(at(serviceCidr, 'spec', 'cidrs')).map(parseRange);

/** The ranges of a ServiceCIDR that new addresses may come from. kube-apiserver passes over those larger than a /64. */
export function allocatableRanges(serviceCidr: KubeObject): Range[] {
  const ready = condition(at(serviceCidr, 'status', 'conditions'), 'Ready')?.status ?? 'True';
  if (ready !== 'True' || serviceCidr.metadata.deletionTimestamp !== undefined) return [];
  return rangesOf(serviceCidr).filter(({ size }) => size <= 1n << 64n);
}

const lastOffset = ({ family, size }: Range): bigint => size - (family === 'IPv4' ? 2n : 1n);

/** Whether an address is in a range and may be given out. */
export function isUsable(range: Range, address: string): boolean {
  const offset = (parseAddress(address) ?? 0n) - range.first;
  return familyOf(address) === range.family && offset >= 1n && offset <= lastOffset(range);
}

/** The numbers from `first` to `last`, starting at a random one and wrapping around. */
export function* fromRandomStart(first: bigint, last: bigint): Generator<bigint> {
  const span = last - first + 1n;
  const start = crypto.getRandomValues(new BigUint64Array(1))[0]!;
  for (let i = 0n; i < span; i++) yield first + ((start + i) % span);
}

/** How many of a range's lowest values are allocated last, so that they stay free for requests that name one. */
export const staticBand = (size: number, divisor: number, most: number): number =>
  size <= 16 ? 0 : Math.min(Math.max(16, Math.floor(size / divisor)), most);

/** Every usable address, in the order of allocation. */
export function* candidates(range: Range): Generator<string> {
  const band = BigInt(staticBand(Number(range.size), 16, 256));
  for (const offsets of [fromRandomStart(band + 1n, lastOffset(range)), fromRandomStart(1n, band)])
    for (const offset of offsets) yield formatAddress(range.first + offset, range.family);
}
