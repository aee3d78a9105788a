import type { SeatClaim } from '../../protocol/services/seats.ts';
import { OPERATIONS } from '../../protocol/wire/operations.ts';
import { type Route, tryCall } from '../routing/route.ts';

const CALL_MS = 1_000;

/** Claims seats from a shard's leader under an isolate's name. Undefined if the leader is unknown or does not serve. */
export async function claimSeats(
  route: Route,
  isolate: string,
  claims: readonly SeatClaim[],
): Promise<readonly number[] | undefined> {
  const { leader } = route.memory;
  const response =
    leader === 0 ? undefined : await tryCall(route, leader, OPERATIONS.seats, { isolate, claims }, CALL_MS);
  return response?.status === 'ok' ? response.result() : undefined;
}
