/** Validation, admission, approval, signing and authentication share this folder's reader, so all see the same identity. */

import { Buffer } from 'node:buffer';
import { bitsOf, DerReader, fail, inside, integerBytesOf, integerOf, TAG, timeOf, withMessage } from './der.ts';
import { type Extensions, parseExtensions } from './extensions.ts';
import { type Algorithm, type PublicKey, type PublicKeyInfo, parsePublicKey, readAlgorithm } from './public-key.ts';
import type { Signature } from './signature.ts';
import { certificateSubject, type Subject } from './subject.ts';

export interface Certificate extends Extensions {
  raw: Buffer;
  version: number;
  rawIssuer: Buffer;
  rawSubject: Buffer;
  subject: Subject;
  /** Milliseconds since 1970. */
  notBefore: number;
  notAfter: number;
  publicKey: PublicKey | undefined;
  signature: Signature;
}

const field = <T>(name: string, read: () => T): T => withMessage(`x509: malformed ${name}`, read);

function readVersion(fields: DerReader): number {
  const version = field('version', () => {
    const element = fields.optional(TAG.constructed);
    if (element === undefined) return 1;
    const content = inside(element);
    const number = integerOf(content.read(TAG.integer));
    return number >= 0 && content.done ? number + 1 : fail('not a version');
  });
  return version > 3 ? fail('x509: invalid version') : version;
}

function readSignatureAlgorithm(fields: DerReader, outer: DerReader): Algorithm {
  const { raw } = field('signature algorithm identifier', () => fields.read(TAG.sequence));
  if (!raw.equals(field('algorithm identifier', () => outer.read(TAG.sequence)).raw))
    fail("x509: inner and outer signature algorithm identifiers don't match");
  return parseAlgorithm(raw);
}

function parseAlgorithm(der: Buffer): Algorithm {
  field('OID', () => new DerReader(der).sequence().oid());
  return field('parameters', () => readAlgorithm(new DerReader(der)));
}

function readKeyInfo(fields: DerReader): PublicKeyInfo {
  const info = field('spki', () => fields.sequence());
  return {
    algorithm: parseAlgorithm(field('public key algorithm identifier', () => info.read(TAG.sequence)).raw),
    data: field('subjectPublicKey', () => bitsOf(info.read(TAG.bitString))),
  };
}

function readTime(validity: DerReader): number {
  return timeOf(
    field('UTCTime', () => validity.optional(TAG.utcTime)) ??
      field('GeneralizedTime', () => validity.optional(TAG.generalizedTime)) ??
      fail('x509: unsupported time format'),
  );
}

function readExtensions(fields: DerReader, version: number): Extensions {
  if (version === 1) return {};
  field('issuerUniqueID', () => fields.optional(TAG.primitive + 1));
  field('subjectUniqueID', () => fields.optional(TAG.primitive + 2));
  const extensions = version === 3 && field('extensions', () => fields.optional(TAG.constructed + 3));
  return extensions ? parseExtensions(extensions) : {};
}

/** Reads the next certificate as Go does, and verifies nothing. Throws X509Error. */
export function readCertificate(input: DerReader): Certificate {
  const whole = field('certificate', () => input.read(TAG.sequence));
  const outer = inside(whole);
  const signed = field('tbs certificate', () => outer.read(TAG.sequence));
  const fields = inside(signed);
  const version = readVersion(fields);
  const serial = field('serial number', () => integerBytesOf(fields.read(TAG.integer)));
  if (serial.readInt8() < 0) fail('x509: negative serial number');
  const algorithm = readSignatureAlgorithm(fields, outer);
  const rawIssuer = field('issuer', () => fields.read(TAG.sequence)).raw;
  certificateSubject(rawIssuer);
  const validity = field('validity', () => fields.sequence());
  const [notBefore, notAfter] = [readTime(validity), readTime(validity)];
  // Go's message names the issuer here too.
  const rawSubject = field('issuer', () => fields.read(TAG.sequence)).raw;
  return {
    raw: whole.raw,
    version,
    rawIssuer,
    rawSubject,
    notBefore,
    notAfter,
    subject: certificateSubject(rawSubject),
    publicKey: parsePublicKey(readKeyInfo(fields)),
    ...readExtensions(fields, version),
    signature: { algorithm, data: signed.raw, value: field('signature', () => bitsOf(outer.read(TAG.bitString))) },
  };
}

/** Throws X509Error unless the bytes are exactly one certificate. */
export function parseCertificate(der: ArrayBuffer | Uint8Array): Certificate {
  const input = new DerReader(Buffer.from(new Uint8Array(der).buffer));
  const certificate = readCertificate(input);
  return input.done ? certificate : fail('x509: trailing data');
}
