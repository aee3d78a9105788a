/** PKCS #10 certificate requests. */
import type { Buffer } from 'node:buffer';
import { ALTERNATIVE_NAMES, type AlternativeNames, noNames, parseAlternativeNames } from './alternative-names.ts';
import {
  bitsOf,
  DerReader,
  type Element,
  fail,
  inside,
  integerOf,
  orError,
  syntaxError,
  TAG,
  X509Error,
} from './der.ts';
import { readExtension } from './extensions.ts';
import { type PublicKey, parsePublicKey, readAlgorithm, readPublicKeyInfo } from './public-key.ts';
import type { Signature } from './signature.ts';
import { requestSubject, type Subject } from './subject.ts';

/** All that a signer may take from a request. */
export interface CertificateRequest {
  subject: Subject;
  names: AlternativeNames;
  publicKey: PublicKey | undefined;
  signature: Signature;
}

/** DER of the OID 1.2.840.113549.1.9.14. */
const EXTENSION_REQUEST = '06092a864886f70d01090e';

/** Go ignores a malformed attribute, and all values but the first. */
function requestedExtensions({ tag, content }: Element): Iterable<Element> {
  const length = EXTENSION_REQUEST.length / 2;
  if (tag !== TAG.sequence || content.subarray(0, length).toString('hex') !== EXTENSION_REQUEST) return [];
  const values = orError(() => inside(new DerReader(content.subarray(length)).read(TAG.set)).items());
  const [first] = values instanceof X509Error ? [] : values;
  return first === undefined ? [] : new DerReader(first.raw).sequence().items(TAG.sequence);
}

function requestedNames(attributes: Iterable<Element>): AlternativeNames {
  const seen = new Set<string>();
  let names: Buffer | undefined;
  for (const attribute of attributes)
    for (const extension of requestedExtensions(attribute)) {
      const { oid, value } = readExtension(inside(extension));
      if (seen.has(oid)) fail('x509: certificate request contains duplicate requested extensions');
      seen.add(oid);
      if (oid === ALTERNATIVE_NAMES) names = value;
    }
  return names === undefined ? noNames() : parseAlternativeNames(names);
}

/** Does not verify the signature. Throws X509Error. */
export function parseCertificateRequest(der: Buffer): CertificateRequest {
  const input = new DerReader(der);
  const request = input.sequence('certificateRequest');
  const signed = request.read(TAG.sequence, 'tbsCertificateRequest');
  const fields = inside(signed);
  integerOf(fields.read(TAG.integer, 'int'));
  const name = fields.read();
  const keyInfo = readPublicKeyInfo(fields);
  const attributes = inside(fields.read(TAG.constructed)).items();
  const algorithm = readAlgorithm(request);
  const value = bitsOf(request.read(TAG.bitString, 'BitString'));
  if (!input.done) syntaxError('trailing data');
  return {
    publicKey: parsePublicKey(keyInfo),
    subject: requestSubject(name.raw),
    names: requestedNames(attributes),
    signature: { algorithm, data: signed.raw, value },
  };
}
