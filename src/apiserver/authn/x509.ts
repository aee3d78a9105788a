import type { UserInfo } from '../../machinery/api/identity.ts';
import { type Certificate, parseCertificate } from '../../machinery/certificates/x509/certificate.ts';
import { orError, X509Error } from '../../machinery/certificates/x509/der.ts';
import { unauthorized } from '../../machinery/status/status.ts';
import { ExpiringCache, hex } from '../../util/cache.ts';
import { decodeBundle } from '../../util/pem-der.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { withAuthenticated } from './anonymous.ts';
import { chainTo } from './certificate-chain.ts';
import { perConfig } from './per-config.ts';
import type { Authenticated, AuthenticationDeps } from './types.ts';

interface Trust {
  /** PEM certificates. */
  readonly clientCA: string;
}

type CertifiedSubject = Omit<UserInfo, 'uid'> & { uids: readonly string[] };

/** A verified certificate: who it is, and for how long it and its chain are good. */
interface Verified {
  user: CertifiedSubject;
  notBefore: number;
  notAfter: number;
  /** Of the client's own certificate. */
  expires: number;
}

/**
 * Certificates that this isolate has verified, by the settings that hold the CA bundle, then by the certificate and its
 * chain: a signature check per request would cost more than most requests. Validity in time is still checked on each.
 */
const verifiedBy = perConfig((_: Trust) => new ExpiringCache<Verified>(1000, 10 * 60 * 1000, 2048));

/** A malformed CA vouches for nobody, and does not lock out the users of the others. */
const parseRoots = (pem: string): Certificate[] =>
  decodeBundle(pem).flatMap(({ type, headers, rawData }) => {
    const root = orError(() => parseCertificate(rawData));
    return type !== 'CERTIFICATE' || headers > 0 || root instanceof X509Error ? [] : [root];
  });

async function verify(
  der: Uint8Array<ArrayBuffer>,
  chain: Uint8Array<ArrayBuffer>[],
  roots: string,
  now: number,
  onCertificate: AuthenticationDeps['onCertificate'],
): Promise<Verified> {
  const certificate = parseCertificate(der);
  const { notAfter: expires, subject } = certificate;
  onCertificate?.(expires);
  const whole = chainTo(certificate, parseRoots(roots), chain.map(parseCertificate), now);
  if (whole === undefined) throw unauthorized();
  const fingerprint = hex(await crypto.subtle.digest('SHA-256', der));
  const user: CertifiedSubject = {
    name: subject.commonName,
    groups: [...subject.organizations],
    uids: subject.uids,
    extra: { 'authentication.kubernetes.io/credential-id': [`X509SHA256=${fingerprint}`] },
  };
  return {
    user,
    expires,
    notBefore: Math.max(...whole.map(({ notBefore }) => notBefore)),
    notAfter: Math.min(...whole.map(({ notAfter }) => notAfter)),
  };
}

/** The byte sequences of an RFC 9440 header: `:base64:` or several, with commas between them. */
function byteSequences(header: string): Uint8Array<ArrayBuffer>[] {
  return [...header.matchAll(/:([A-Za-z0-9+/=]+):/g)].map(([, b]) => Uint8Array.from(atob(b!), (c) => c.charCodeAt(0)));
}

/**
 * The subject of the certificate that the edge passes on as `request.cf.tlsClientAuth.certRFC9440`; undefined without
 * one. Throws Unauthorized where it does not chain to `trust`, is not in its validity or is not
 * meant for client authentication.
 */
export async function certifiedSubject(
  request: ClientRequest,
  trust: Trust,
  now: number,
  onCertificate?: AuthenticationDeps['onCertificate'],
): Promise<CertifiedSubject | undefined> {
  const tls = (request.cf as { tlsClientAuth?: { certRFC9440?: string; certChainRFC9440?: string } } | undefined)
    ?.tlsClientAuth;
  const header = tls?.certRFC9440 ?? '';
  if (header === '') return undefined;
  const chain = tls?.certChainRFC9440 ?? '';
  const key = chain === '' ? header : `${header}\n${chain}`;
  const cache = verifiedBy(trust);
  const known = cache.get(key, now);
  if (known !== undefined) {
    onCertificate?.(known.expires);
    if (known.notBefore > now || known.notAfter < now) throw unauthorized();
    return known.user;
  }
  const [der] = byteSequences(header);
  if (der === undefined) throw unauthorized();
  const result = await verify(der, byteSequences(chain), trust.clientCA, now, onCertificate).catch(() => {
    throw unauthorized();
  });
  cache.set(key, result, now);
  return result.user;
}

/** Client certificates (x509) that chain to `config.clientCA`: the last CN is the user (without one nobody), each O a group. */
export async function clientCertificate(
  request: ClientRequest,
  deps: AuthenticationDeps,
): Promise<Authenticated | undefined> {
  const { clientCA, edgeClientCertificates } = deps.config;
  const subject =
    clientCA === '' || !edgeClientCertificates
      ? undefined
      : await certifiedSubject(request, deps.config, deps.now().getTime(), deps.onCertificate);
  if (subject === undefined || subject.name === '') return undefined;
  const { uids, ...user } = subject;
  const [uid] = uids;
  if (uids.length > 1 || uid === '') throw unauthorized();
  return { user: withAuthenticated(uid === undefined ? user : { ...user, uid }) };
}
