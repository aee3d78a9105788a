import { SharedSeats } from '../../../util/shared-seats.ts';

/** Fewer than a queue of the memory budget holds, so that tenants cannot fill one. */
export const isolateSeats: SharedSeats = new SharedSeats(800);
