import { Reader, Writer } from '../wire/bytes.ts';

/** What an isolate needs of a priority level. */
export interface SeatClaim {
  level: string;
  /** Seats that the level has in all isolates together. */
  seats: number;
  wanted: number;
}

/** An isolate's claims, under a name that it made up for itself. */
export interface SeatRequest {
  isolate: string;
  claims: readonly SeatClaim[];
}

/** Encodes what an isolate asks the leader of `main` for. */
export function encodeSeatRequest({ isolate, claims }: SeatRequest): Uint8Array {
  const writer = new Writer(256).string(isolate).varint(claims.length);
  for (const { level, seats, wanted } of claims) writer.string(level).varint(seats).varint(wanted);
  return writer.finish();
}

/** Decodes {@link encodeSeatRequest}. Throws RangeError on malformed input. */
export function decodeSeatRequest(bytes: Uint8Array): SeatRequest {
  const reader = new Reader(bytes);
  const isolate = reader.string();
  const claims = reader.list(() => ({ level: reader.string(), seats: reader.varint(), wanted: reader.varint() }));
  return { isolate, claims };
}

/** Encodes the seats granted, in the order of the claims. */
export function encodeGrants(grants: readonly number[]): Uint8Array {
  const writer = new Writer(32).varint(grants.length);
  for (const seats of grants) writer.varint(seats);
  return writer.finish();
}

/** Throws RangeError on malformed input. */
export function decodeGrants(payload: Uint8Array): readonly number[] {
  return new Reader(payload).list((reader) => reader.varint());
}

/** Asks for seats of priority levels; gives those that this isolate has, in order, or undefined where nobody can say. */
export type ClaimSeats = (claims: readonly SeatClaim[]) => Promise<readonly number[] | undefined>;
