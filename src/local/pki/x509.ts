/** Questions about certificates that have been parsed once already. */
import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { DAY_MS } from '../../apiserver/tenants/pki.ts';
import { pemCertificates } from '../../util/pem.ts';

/** A generated certificate with less time left is renewed, and a user's draws a warning. */
const RENEW_BEFORE_MS = 30 * DAY_MS;

export const parseBundle = (pem: string): X509Certificate[] =>
  pemCertificates(pem).map((block) => new X509Certificate(block));

/** PEM without duplicates. */
export const bundleOf = (certificates: readonly X509Certificate[]): string =>
  [...new Set(certificates.map(String))].join('');

export const isIssuedBy = (certificate: X509Certificate, issuer: X509Certificate): boolean =>
  certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);

/** The certificate, its issuer among `candidates`, that one's issuer, and so on. */
export function chainOf(certificate: X509Certificate, candidates: readonly X509Certificate[]): X509Certificate[] {
  const others = candidates.filter(({ raw }) => !raw.equals(certificate.raw));
  const issuer = others.find((candidate) => isIssuedBy(certificate, candidate));
  return [certificate, ...(issuer ? chainOf(issuer, others) : [])];
}

/** As for Go, the common name does not count. */
export const hasName = (certificate: X509Certificate, name: string): boolean =>
  (isIP(name) ? certificate.checkIP(name) : certificate.checkHost(name, { subject: 'never' })) !== undefined;

export const endsSoon = ({ validTo }: X509Certificate): boolean => Date.parse(validTo) - Date.now() <= RENEW_BEFORE_MS;

/** Why a certificate is not valid now. */
export function validityError({ validFrom, validTo }: X509Certificate): string | undefined {
  if (Date.parse(validTo) < Date.now()) return `expired on ${validTo}`;
  return Date.parse(validFrom) > Date.now() ? `is not valid before ${validFrom}` : undefined;
}

export const validityWarning = (certificate: X509Certificate): string | undefined =>
  validityError(certificate) ?? (endsSoon(certificate) ? `expires on ${certificate.validTo}` : undefined);
