/** Which certificate a client is shown, and what it must trust to accept that. */
import type { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls';
import { normalizeAddress } from '../../apiserver/config/fields/network.ts';
import type { KeyPair } from '../../apiserver/tenants/pki.ts';
import { PKI } from '../data/data-folder.ts';
import { warn } from '../files/files.ts';
import { protocolOf, servingFlags } from '../flags/tls.ts';
import type { Options } from '../options.ts';
import { UsageError } from '../usage.ts';
import type { ClusterKeys } from './certificates.ts';
import { readKeyPair } from './pem.ts';
import { type PairFiles, pairFiles } from './stored-pair.ts';
import { bundleOf, chainOf, hasName, isIssuedBy, parseBundle, validityError, validityWarning } from './x509.ts';

/** A client that asks for this name always gets a certificate of the cluster's CA. */
export const LOOPBACK_NAME = 'gunwale-loopback-client';

export interface ServingCertificate {
  file: string;
  /** The server's own first. */
  chain: X509Certificate[];
  options: SecureContextOptions;
  context: SecureContext;
}

export interface ServingCertificates {
  default: ServingCertificate;
  /** By host name, wildcard or IP address. */
  named: ReadonlyMap<string, ServingCertificate>;
  /** The cluster's CA, and the CAs above it. */
  authorities: X509Certificate[];
}

/** Where the default certificate is, and whether the flags name the files themselves. Throws UsageError. */
export function defaultPairFiles(options: Options): PairFiles & { given: boolean } {
  const { 'tls-cert-file': cert, 'tls-private-key-file': key, 'cert-dir': folder } = servingFlags.values(options);
  if (cert !== undefined && key !== undefined) return { cert, key, given: true };
  if ((cert ?? key) !== undefined)
    throw new UsageError('--tls-cert-file and --tls-private-key-file must be given together.');
  return { ...(folder ? pairFiles(folder, 'apiserver') : pairFiles(join(options.data, PKI), 'server')), given: false };
}

/** The chain is completed from `authorities`. */
export function servingCertificate(
  file: string,
  { cert, key }: KeyPair,
  protocol: SecureContextOptions,
  authorities: readonly X509Certificate[],
): ServingCertificate {
  const given = parseBundle(cert);
  const added = chainOf(given.at(-1)!, authorities).filter((one, index) => index > 0 && !isIssuedBy(one, one));
  const chain = [...given, ...added];
  const options = { ...protocol, cert: bundleOf(chain), key };
  try {
    return { file, chain, options, context: createSecureContext(options) };
  } catch (error) {
    const { reason, message } = error as Error & { reason?: string };
    throw new UsageError(`The serving certificate ${file} cannot be used: ${reason ?? message}.`);
  }
}

/** Throws UsageError. */
export function readServingCertificate(
  options: Options,
  files: PairFiles,
  authorities: readonly X509Certificate[] = [],
): ServingCertificate {
  const pair = readKeyPair('serving certificate', files.cert, 'serving key', files.key);
  return servingCertificate(files.cert, pair, protocolOf(options), authorities);
}

function namesIn({ subject = '', subjectAltName = '' }: X509Certificate): string[] {
  const common = [...subject.matchAll(/^CN=(.*)$/gm)].map(([, name = '']) => name).filter((name) => !isIP(name));
  return [...common, ...[...subjectAltName.matchAll(/(?:^|, )DNS:([^,]+)/g)].map(([, name = '']) => name)];
}

/** As in kube-apiserver, names in a flag win over those in a certificate, and otherwise the earlier flag wins. */
export function readNamedCertificates(
  options: Options,
  authorities: readonly X509Certificate[] = [],
): ServingCertificates['named'] {
  const given = servingFlags.values(options)['tls-sni-cert-key'] ?? [];
  const byPriority = given.toSorted((a, b) => Number(a.names.length === 0) - Number(b.names.length === 0));
  const entries = byPriority.flatMap((files) => {
    const certificate = readServingCertificate(options, files, authorities);
    const names = files.names.length > 0 ? files.names : namesIn(certificate.chain[0]!);
    return names.map((name) => [normalizeAddress(name.toLowerCase()), certificate] as const);
  });
  return new Map(entries.reverse());
}

/** Throws UsageError. */
export function readServingCertificates(options: Options, { ca, caIssuers = '' }: ClusterKeys): ServingCertificates {
  const authorities = parseBundle(ca.cert + caIssuers);
  const certificates = {
    default: readServingCertificate(options, defaultPairFiles(options), authorities),
    named: readNamedCertificates(options, authorities),
    authorities,
  };
  for (const { file, chain } of allOf(certificates)) {
    const warning = validityWarning(chain[0]!);
    if (warning !== undefined) warn('serving certificate', file, `it ${warning}`);
  }
  return certificates;
}

const allOf = (certificates: ServingCertificates): ServingCertificate[] => [
  certificates.default,
  ...certificates.named.values(),
];

/** For the name that a client sent, or else the address that it connected to. */
export function namedCertificate({ named }: ServingCertificates, name: string): ServingCertificate | undefined {
  if (named.size === 0) return undefined;
  if (isIP(name)) return named.get(normalizeAddress(name));
  return named.get(name.toLowerCase()) ?? named.get(name.toLowerCase().replace(/^[^.]*/, '*'));
}

export const certificateFor = (certificates: ServingCertificates, name: string): ServingCertificate =>
  namedCertificate(certificates, name) ?? certificates.default;

/** Whether one of `roots` has signed the certificate, directly or through its chain. */
export const isSignedBy = ({ chain }: ServingCertificate, roots: readonly X509Certificate[]): boolean =>
  chainOf(chain[0]!, chain).some((link) => roots.some((root) => isIssuedBy(link, root)));

/** `roots`, and for each certificate that they do not verify, the top of its chain. That may be the certificate itself. */
export function trustFor(certificates: ServingCertificates, roots: readonly X509Certificate[]): X509Certificate[] {
  const foreign = allOf(certificates).filter((certificate) => !isSignedBy(certificate, roots));
  return [...roots, ...foreign.map(({ chain }) => chainOf(chain[0]!, chain).at(-1)!)];
}

/** The `tls-server-name` that a client of `host` needs, if any. Trusting a certificate itself would last until its renewal. */
export function serverNameFor(
  certificates: ServingCertificates,
  trusted: readonly X509Certificate[],
  host: string,
): string | undefined {
  const served = certificateFor(certificates, host);
  const leaf = served.chain[0]!;
  const authorities = trusted.filter(({ raw }) => !raw.equals(leaf.raw));
  return hasName(leaf, host) && !validityError(leaf) && isSignedBy(served, authorities) ? undefined : LOOPBACK_NAME;
}
