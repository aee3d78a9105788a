// The X.509 library needs the metadata API, and needs it first.
import 'reflect-metadata';
import {
  type BasicConstraintsExtension,
  ExtendedKeyUsage,
  type ExtendedKeyUsageExtension,
  KeyUsageFlags,
  type KeyUsagesExtension,
  type X509Certificate,
} from '@peculiar/x509';

const BASIC_CONSTRAINTS = '2.5.29.19';
const EXTENDED_KEY_USAGE = '2.5.29.37';
const KEY_USAGE = '2.5.29.15';
const NAME_CONSTRAINTS = '2.5.29.30';
const ALTERNATIVE_NAMES = '2.5.29.17';
const ANY_EXTENDED_KEY_USAGE = '2.5.29.37.0';
/** Extensions that may be critical: Go's verifier knows them, or takes them for known. */
const KNOWN: ReadonlySet<string> = new Set([
  ...['14', '15', '17', '19', '30', '31', '32', '33', '35', '36', '37', '54'].map((last) => `2.5.29.${last}`),
]);
/** Signatures that are checked for one certificate at most, as Go does it. */
const MAX_SIGNATURES = 100;

function validAt(certificate: X509Certificate, now: number): boolean {
  return certificate.notBefore.getTime() <= now && now <= certificate.notAfter.getTime();
}

function mayAuthenticateClients(certificate: X509Certificate): boolean {
  const usage = certificate.getExtension<ExtendedKeyUsageExtension>(EXTENDED_KEY_USAGE);
  if (usage === null || usage === undefined) return true;
  return usage.usages.some((u) => u === ExtendedKeyUsage.clientAuth || u === ANY_EXTENDED_KEY_USAGE);
}

/** What is asked of every certificate of a chain. */
const isSound = (certificate: X509Certificate, now: number): boolean =>
  validAt(certificate, now) &&
  mayAuthenticateClients(certificate) &&
  certificate.extensions.every(({ type, critical }) => !critical || KNOWN.has(type));

/** Whether a certificate may sign others, with so many authorities below it. Roots without any extension are of old. */
function mayIssue(certificate: X509Certificate, below: number, isRoot: boolean): boolean {
  const constraints = certificate.getExtension<BasicConstraintsExtension>(BASIC_CONSTRAINTS);
  if (!constraints) return isRoot && certificate.extensions.length === 0;
  const usages = certificate.getExtension<KeyUsagesExtension>(KEY_USAGE)?.usages;
  if (usages !== undefined && (usages & KeyUsageFlags.keyCertSign) === 0) return false;
  return constraints.ca && (constraints.pathLength === undefined || below <= constraints.pathLength);
}

const has = (certificate: X509Certificate, type: string) => certificate.extensions.some((e) => e.type === type);

/** An authority that may only name some: it speaks for nobody here who has names of that kind, whichever they are. */
const isWithinNames = (issuer: X509Certificate, chain: readonly X509Certificate[]): boolean =>
  !has(issuer, NAME_CONSTRAINTS) || !chain.some((below) => has(below, ALTERNATIVE_NAMES));

/**
 * The certificates from a client's to one of the roots: each valid at `now` (ms), good for client authentication and
 * signed by the next, which may sign (RFC 5280, as far as Go's crypto/x509 checks it). Undefined where there is no such
 * chain. Name constraints are not compared: under an authority that has some, certificates with alternative names are
 * refused.
 */
export async function chainTo(
  certificate: X509Certificate,
  roots: readonly X509Certificate[],
  intermediates: readonly X509Certificate[],
  now: number,
): Promise<X509Certificate[] | undefined> {
  let signatures = 0;
  const signed = async (below: X509Certificate, { publicKey }: X509Certificate) =>
    ++signatures <= MAX_SIGNATURES && below.verify({ publicKey, signatureOnly: true }).catch(() => false);

  async function extended(chain: X509Certificate[]): Promise<X509Certificate[] | undefined> {
    const last = chain.at(-1)!;
    if (roots.some((root) => root.equal(last))) return chain;
    const issuers = [
      ...roots.map((issuer) => ({ issuer, isRoot: true })),
      ...intermediates.map((issuer) => ({ issuer, isRoot: false })),
    ];
    for (const { issuer, isRoot } of issuers) {
      if (issuer.subject !== last.issuer || chain.some((known) => known.equal(issuer))) continue;
      if (!isSound(issuer, now) || !mayIssue(issuer, chain.length - 1, isRoot) || !isWithinNames(issuer, chain))
        continue;
      if (!(await signed(last, issuer))) continue;
      const whole = isRoot ? [...chain, issuer] : await extended([...chain, issuer]);
      if (whole !== undefined) return whole;
    }
    return undefined;
  }
  return isSound(certificate, now) ? extended([certificate]) : undefined;
}
