/**
 * A record whose revision the built-in scheduler reads before it plans, and that each of its device allocations is
 * conditional on. Whatever could make that plan hand out a device twice writes the record.
 */
export const ALLOCATION_FENCE_KEY = '/gunwale/allocation-fence';
