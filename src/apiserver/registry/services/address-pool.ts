import { decodeStored } from '../../../machinery/codec/stored.ts';
import { builtinRow, lookUpEach } from '../../admission/lookup.ts';
import { serviceRanges } from '../../config/fields/network.ts';
import type { RequestContext } from '../../context/context.ts';
import { keyOf } from '../../resources/keys.ts';
import { addressKey } from './allocation.ts';
import { allocatableRanges, candidates, type Family, familyOf, isUsable, parseRange, type Range } from './ranges.ts';

const serviceCidrs = builtinRow('networking.k8s.io/v1', 'servicecidrs');
const DEFAULT_CIDR_KEY = keyOf(serviceCidrs, '', 'kubernetes');
/** Addresses checked by the first read, and by each later one. */
const FIRST_PROBE = 16;
const LATER_PROBE = 256;

const take = (addresses: Iterator<string>, count: number): string[] =>
  Array.from({ length: count }, () => addresses.next()).flatMap(({ done, value }) => (done ? [] : [value]));

/**
 * The free addresses in the stored ServiceCIDRs. The default one nearly always equals the configured range, so one read
 * both probes that range and confirms it. The others are listed only if that fails.
 */
export class AddressPool {
  readonly #ctx: RequestContext;
  readonly #configured: Range[];

  constructor(ctx: RequestContext) {
    this.#ctx = ctx;
    this.#configured = serviceRanges(ctx.config.serviceClusterIPRange).map(parseRange);
  }

  /** The primary one first. */
  get families(): Family[] {
    return this.#configured.map(({ family }) => family);
  }

  /** Those of the default ServiceCIDR first. */
  async *ranges(family: Family): AsyncGenerator<Range, void> {
    const ofFamily = (range: Range): boolean => range.family === family;
    yield* (await this.#probe([])).defaults.filter(ofFamily);
    for await (const serviceCidr of lookUpEach(this.#ctx, serviceCidrs, ''))
      if (serviceCidr.metadata.name !== 'kubernetes') yield* allocatableRanges(serviceCidr).filter(ofFamily);
  }

  async stateOf(address: string): Promise<'free' | 'taken' | 'outside'> {
    const first = await this.#probe([address], 'leader');
    if (first.free !== undefined && first.defaults.some((range) => isUsable(range, address))) return 'free';
    const { defaults, free } = await this.#probe([address]);
    const state = free === undefined ? 'taken' : 'free';
    if (defaults.some((range) => isUsable(range, address))) return state;
    for await (const range of this.ranges(familyOf(address))) if (isUsable(range, address)) return state;
    return 'outside';
  }

  /** The cost does not grow with the number of Services until a range is nearly full. */
  async findFree(family: Family): Promise<string | undefined> {
    const configured = this.#configured.find((range) => range.family === family)!;
    const { defaults, free } = await this.#probe(take(candidates(configured), FIRST_PROBE), 'leader');
    if (free !== undefined && defaults.some(({ cidr }) => cidr === configured.cidr)) return free;
    for await (const range of this.ranges(family)) {
      const rest = candidates(range);
      for (let batch = take(rest, FIRST_PROBE); batch.length > 0; batch = take(rest, LATER_PROBE)) {
        const found = (await this.#probe(batch)).free;
        if (found !== undefined) return found;
      }
    }
    return undefined;
  }

  /**
   * A missing default ServiceCIDR is about to be created from the configured ranges. That an address is free needs no
   * quorum, since the commit checks it.
   */
  async #probe(
    addresses: string[],
    type: 'linearizable' | 'leader' = 'linearizable',
  ): Promise<{ defaults: Range[]; free: string | undefined }> {
    const keys = [DEFAULT_CIDR_KEY, ...addresses.map(addressKey)];
    const [stored, ...taken] = (await this.#ctx.keyspace.get(keys, { type })).records;
    return {
      defaults: stored === undefined ? this.#configured : allocatableRanges(decodeStored(stored)),
      free: addresses.find((_, i) => taken[i] === undefined),
    };
  }
}
