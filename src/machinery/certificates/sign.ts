// The X.509 library needs the metadata API, and needs it first.
import 'reflect-metadata';
import {
  BasicConstraintsExtension,
  ExtendedKeyUsageExtension,
  Extension,
  KeyUsageFlags,
  KeyUsagesExtension,
  X509Certificate,
  X509CertificateGenerator,
} from '@peculiar/x509';
import { firstDer } from '../../util/pem-der.ts';
import { deepEqual } from '../api/object.ts';
import { issuedBy } from './authority.ts';
import { copiedAttributes, literalName } from './issued-name.ts';
import type { VerifiedRequest } from './requests.ts';
import { ALTERNATIVE_NAMES, countNames, encodeAlternativeNames, noNames } from './x509/alternative-names.ts';
import { type Certificate, parseCertificate } from './x509/certificate.ts';
import { fail } from './x509/der.ts';

/** Who signs, and for how long at most. */
export interface SigningAuthority {
  /** PEM. */
  certificate: string;
  /** PEM, PKCS #8. */
  key: string;
  durationSeconds: number;
}

/** What a certificate may be used for, by the names of the API. */
const KEY_USAGES: Readonly<Record<string, KeyUsageFlags>> = {
  signing: KeyUsageFlags.digitalSignature,
  'digital signature': KeyUsageFlags.digitalSignature,
  'content commitment': KeyUsageFlags.nonRepudiation,
  'key encipherment': KeyUsageFlags.keyEncipherment,
  'key agreement': KeyUsageFlags.keyAgreement,
  'data encipherment': KeyUsageFlags.dataEncipherment,
  'cert sign': KeyUsageFlags.keyCertSign,
  'crl sign': KeyUsageFlags.cRLSign,
  'encipher only': KeyUsageFlags.encipherOnly,
  'decipher only': KeyUsageFlags.decipherOnly,
};
/** In the order in which a certificate lists them. */
const EXTENDED_KEY_USAGES: Readonly<Record<string, string>> = {
  any: '2.5.29.37.0',
  'server auth': '1.3.6.1.5.5.7.3.1',
  'client auth': '1.3.6.1.5.5.7.3.2',
  'code signing': '1.3.6.1.5.5.7.3.3',
  'email protection': '1.3.6.1.5.5.7.3.4',
  's/mime': '1.3.6.1.5.5.7.3.4',
  'ipsec end system': '1.3.6.1.5.5.7.3.5',
  'ipsec tunnel': '1.3.6.1.5.5.7.3.6',
  'ipsec user': '1.3.6.1.5.5.7.3.7',
  timestamping: '1.3.6.1.5.5.7.3.8',
  'ocsp signing': '1.3.6.1.5.5.7.3.9',
  'microsoft sgc': '1.3.6.1.4.1.311.10.3.3',
  'netscape sgc': '2.16.840.1.113730.4.1',
};
const MINUTE = 60;
/** Validity begins so long ago, for clocks that are behind. */
const BACKDATE = 5 * MINUTE;
const SHORTEST = 10 * MINUTE;
/** Certificates that live shorter have their whole time from now on. */
const SHORT = 8 * 60 * MINUTE;
/** A larger request's certificate would not fit into `status.certificate`. */
const MAX_REQUEST_BYTES = 90 << 10;

/** The request cannot be signed now; the message says why. */
export class SigningError extends Error {}

/**
 * Signs a request: a certificate of its subject, alternative names and key, in PEM. It lives as long as it asks, between
 * ten minutes and the authority's time. Throws SigningError, or X509Error for a request that can never be signed.
 */
export async function signRequest(
  request: VerifiedRequest,
  usages: readonly string[],
  expirationSeconds: number | undefined,
  authority: SigningAuthority,
  now: Date,
): Promise<string> {
  const issuer = new X509Certificate(firstDer(authority.certificate));
  if (request.signature.data.length > MAX_REQUEST_BYTES) fail(`the request is larger than ${MAX_REQUEST_BYTES} bytes`);
  const lifetime = Math.min(
    Math.max(expirationSeconds ?? Number.POSITIVE_INFINITY, SHORTEST),
    authority.durationSeconds,
  );
  const after = (seconds: number) => new Date(now.getTime() + seconds * 1000);
  const end = after(lifetime < SHORT ? lifetime : lifetime - BACKDATE).getTime();
  if (issuer.notAfter <= now) throw new SigningError('the signer has expired');
  const issued = await issuedBy(issuer, authority.key);
  const subject = copiedAttributes(request.subject);
  const extensions = [...usageExtensions(usages), ...issued.extensions];
  if (countNames(request.names) > 0)
    extensions.push(
      new Extension(ALTERNATIVE_NAMES, subject.length === 0, new Uint8Array(encodeAlternativeNames(request.names))),
    );
  const certificate = await X509CertificateGenerator.create({
    ...issued,
    subject: literalName(subject),
    publicKey: new Uint8Array(request.publicKey.spki),
    notBefore: after(-BACKDATE),
    notAfter: new Date(Math.min(end, issuer.notAfter.getTime())),
    extensions,
  });
  if (!matchesRequest(parseCertificate(certificate.rawData), request))
    fail('the certificate would not have the requested identity');
  return `${certificate.toString('pem')}\n`;
}

function usageExtensions(usages: readonly string[]): Extension[] {
  const unknown = usages.filter((one) => !(Object.hasOwn(KEY_USAGES, one) || Object.hasOwn(EXTENDED_KEY_USAGES, one)));
  if (unknown.length > 0) throw new SigningError(`unrecognized usage values: ${JSON.stringify(unknown)}`);
  const flags = usages.reduce((sum, usage) => sum | (KEY_USAGES[usage] ?? 0), 0);
  const extended = Object.entries(EXTENDED_KEY_USAGES).filter(([name]) => usages.includes(name));
  return [
    ...(flags === 0 ? [] : [new KeyUsagesExtension(flags, true)]),
    ...(extended.length === 0 ? [] : [new ExtendedKeyUsageExtension([...new Set(extended.map(([, oid]) => oid))])]),
    new BasicConstraintsExtension(false, undefined, true),
  ];
}

/** `issued` comes from the parser that authentication uses. */
function matchesRequest(issued: Certificate, { subject, names, publicKey }: VerifiedRequest): boolean {
  return (
    issued.subject.commonName === subject.commonName &&
    deepEqual(issued.subject.organizations.toSorted(), subject.organizations.toSorted()) &&
    issued.subject.uids.length === 0 &&
    encodeAlternativeNames(issued.names ?? noNames()).equals(encodeAlternativeNames(names)) &&
    issued.publicKey?.spki.equals(publicKey.spki) === true
  );
}
