import { decodeAnswer } from '../protocol/messages.ts';
import { logPlatformError } from '../protocol/platform-errors.ts';
import { encodeSeatRequest, readGrants, type SeatClaim } from '../protocol/seats.ts';
import type { Route } from './route.ts';

const CALL_MS = 1_000;

/** Asks the leader of a shard for seats under an isolate's name; undefined where it cannot say. */
export async function claimSeats(
  { memory, link }: Route,
  isolate: string,
  claims: readonly SeatClaim[],
): Promise<readonly number[] | undefined> {
  if (memory.leader === 0) return undefined;
  try {
    const body = encodeSeatRequest({ isolate, claims });
    const { status, payload } = decodeAnswer(await link(memory.leader).call('seats', body, CALL_MS));
    return status === 'ok' ? readGrants(payload) : undefined;
  } catch (error) {
    logPlatformError('seat claim', error);
    return undefined;
  }
}
