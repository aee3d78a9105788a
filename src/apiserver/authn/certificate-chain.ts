/** Verifies a client's certificate chain (RFC 5280), as far as Go's crypto/x509 does. */
import type { Certificate } from '../../machinery/certificates/x509/certificate.ts';
import { permitsNames } from '../../machinery/certificates/x509/name-constraints.ts';
import { satisfiesPolicies } from '../../machinery/certificates/x509/policies.ts';
import { isWeak, signatureError, usesSha1 } from '../../machinery/certificates/x509/signature.ts';

const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';
const ANY_USAGE = '2.5.29.37.0';
/** Issuers that are tried for one chain at most. */
const MAX_CANDIDATES = 100;
/** Go's TLS server rejects larger keys, because they are slow to use. */
const MAX_KEY_BITS = 8192;

/** What every certificate of a chain must satisfy. */
function isUsable(
  { notBefore, notAfter, extendedUsages = [], hasUnhandledCritical }: Certificate,
  now: number,
): boolean {
  if (now < notBefore || now > notAfter || hasUnhandledCritical) return false;
  return extendedUsages.length === 0 || extendedUsages.includes(CLIENT_AUTH) || extendedUsages.includes(ANY_USAGE);
}

/** Only a root that predates extensions may lack basic constraints. */
function mayIssue(issuer: Certificate, casBelow: number, isRoot: boolean): boolean {
  const isCA = issuer.isCA ?? (isRoot && issuer.version < 3);
  return isCA && !issuer.forbidsSigning && casBelow <= (issuer.maxPathLength ?? casBelow);
}

const isSignedBy = ({ signature }: Certificate, { publicKey }: Certificate): boolean =>
  !usesSha1(signature) && signatureError(signature, publicKey) === undefined;

/** A chain may not pass through one subject and key twice. */
const isSameEntity = (a: Certificate, b: Certificate): boolean =>
  a.rawSubject.equals(b.rawSubject) &&
  a.publicKey?.spki.toString('hex') === b.publicKey?.spki.toString('hex') &&
  JSON.stringify(a.names) === JSON.stringify(b.names);

const satisfiesNameConstraints = (chain: readonly Certificate[]): boolean =>
  chain.every(
    ({ nameConstraints }, i) =>
      !nameConstraints || chain.slice(0, i).every(({ names }) => !names || permitsNames(nameConstraints, names)),
  );

/** A chain from the leaf to one of the roots that is valid for client authentication at `now` (ms), if there is one. */
export function chainTo(
  leaf: Certificate,
  roots: readonly Certificate[],
  intermediates: readonly Certificate[],
  now: number,
): Certificate[] | undefined {
  let candidates = 0;

  function mayExtend(chain: readonly Certificate[], issuer: Certificate, isRoot: boolean): boolean {
    const last = chain.at(-1)!;
    if (!issuer.rawSubject.equals(last.rawIssuer) || ++candidates > MAX_CANDIDATES) return false;
    if (chain.some((below) => isSameEntity(below, issuer))) return false;
    return isUsable(issuer, now) && mayIssue(issuer, chain.length - 1, isRoot) && isSignedBy(last, issuer);
  }

  function* complete(chain: Certificate[]): Generator<Certificate[]> {
    for (const root of roots) if (mayExtend(chain, root, true)) yield [...chain, root];
    for (const issuer of intermediates) if (mayExtend(chain, issuer, false)) yield* complete([...chain, issuer]);
  }

  if ([leaf, ...intermediates].some(({ publicKey }) => (publicKey?.bits ?? 0) > MAX_KEY_BITS)) return undefined;
  // A TLS proxy may accept a proof of possession with a key that Go would not.
  if (leaf.publicKey === undefined || isWeak(leaf.publicKey) || !isUsable(leaf, now)) return undefined;
  if (roots.some(({ raw }) => raw.equals(leaf.raw))) return [leaf];
  return complete([leaf]).find((chain) => satisfiesPolicies(chain) && satisfiesNameConstraints(chain));
}
