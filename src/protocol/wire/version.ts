/**
 * The header of every call and connection to a replica: `VERSION` or `VERSION;DEPTH`. It travels as an HTTP header or as the
 * last RPC argument, both of which the first release ignores. A connection's version covers every message on it, and a
 * response has the version of its request.
 */

/** Raise it only for a change that an older replica would misread. A call without a header has version 1. */
export const PROTOCOL_VERSION = 1;

export const CALL_HEADER = 'Gunwale-Call';

export interface CallHeader {
  supported: boolean;
  /** Position of the callee in the chain of invocations. Only replicas send it. */
  depth: number | undefined;
}

export function encodeCallHeader(depth?: number): string {
  return depth === undefined ? `${PROTOCOL_VERSION}` : `${PROTOCOL_VERSION};${depth}`;
}

export function decodeCallHeader(text: string | null | undefined): CallHeader {
  const [version = 0, depth] = (text ?? '1').split(';').map(Number);
  return { supported: version >= 1 && version <= PROTOCOL_VERSION, depth: Number.isInteger(depth) ? depth : undefined };
}
