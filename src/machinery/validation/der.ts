/** What Go's encoding/asn1 says of a certificate request that is none. */

const CLASS_SHIFT = 6;
const COMPOUND = 0x20;
const SEQUENCE = 16;
const FIELD =
  '{optional:false explicit:false application:false private:false defaultValue:<nil> tag:<nil> stringType:0 timeType:0 set:false omitEmpty:false}';

const syntax = (why: string) => `asn1: syntax error: ${why}`;

/** Reads the head of a sequence: where its content begins and ends, or what is wrong. */
function sequence(bytes: Uint8Array, at: number, end: number, field: string): [number, number] | string {
  if (at >= end) return syntax('sequence truncated');
  if (at + 1 >= end) return syntax('truncated tag or length');
  const [head, first] = [bytes[at]!, bytes[at + 1]!];
  let next = at + 2;
  let length = first & 0x7f;
  if (first === 0x80) return syntax('indefinite length found (not DER)');
  if (first > 0x80) {
    if (next + length > end) return syntax('truncated tag or length');
    const digits = bytes.subarray(next, next + length);
    next += length;
    length = digits.reduce((sum, digit) => sum * 256 + digit, 0);
  }
  const [kind, tag, compound] = [head >> CLASS_SHIFT, head & 0x1f, (head & COMPOUND) !== 0];
  if (kind !== 0 || tag !== SEQUENCE || !compound) {
    const found = `{class:${kind} tag:${tag} length:${length} isCompound:${compound}}`;
    return `asn1: structure error: tags don't match (${SEQUENCE} vs ${found}) ${FIELD} ${field} @2`;
  }
  return next + length > end ? syntax('data truncated') : [next, next + length];
}

/** The part of a well-formed request that its signature covers. */
export function signedPart(bytes: Uint8Array): Uint8Array {
  const [start, end] = sequence(bytes, 0, bytes.length, '') as [number, number];
  return bytes.subarray(start, (sequence(bytes, start, end, '') as [number, number])[1]);
}

/** What is wrong with the outer parts of a request's bytes. */
export function requestBytesFault(bytes: Uint8Array): string | undefined {
  const outer = sequence(bytes, 0, bytes.length, 'certificateRequest');
  if (typeof outer === 'string') return outer;
  if (outer[1] < bytes.length) return syntax('trailing data');
  const inner = sequence(bytes, outer[0], outer[1], 'tbsCertificateRequest');
  return typeof inner === 'string' ? inner : undefined;
}
