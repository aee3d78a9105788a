import { isIP } from 'node:net';
import { resolve } from 'node:path';
import { createSecureContext, type SecureContextOptions } from 'node:tls';
import { normalizeAddress } from '../../apiserver/config/fields/network.ts';
import { readCertificateChain } from '../pki/pem.ts';
import { withSuggestion } from '../suggest.ts';
import {
  CIPHER_SUITES,
  CURVES,
  cipherSuiteNotice,
  isRequiredByHttp2,
  protocolOptions,
  TLS_VERSIONS,
} from '../tls-protocol.ts';
import { UsageError } from '../usage.ts';
import { type FlagGroup, flagGroup, type ParsedFlags } from './group.ts';
import { bool, checked, directory, file, integer, list, oneOf, orEmpty, reject, repeated, string } from './values.ts';

export interface SniFiles {
  cert: string;
  key: string;
  /** Empty: the names in the certificate. */
  names: string[];
}

function readSniFiles(text: string): SniFiles {
  const [, files = '', names] = /^([^:]*)(?::(.*))?$/s.exec(text) ?? [];
  if (names?.trim() === '') reject('empty names list is not allowed');
  const [cert, key, ...more] = files.split(',').map((part) => part.trim());
  if (!cert || !key || more.length > 0) return reject('expected comma separated certificate and key file paths');
  return { cert: resolve(cert), key: resolve(key), names: names?.split(',').map((name) => name.trim()) ?? [] };
}

const HOST_NAME = /^(\*\.(?=.*\.))?[\w-]{1,63}(\.[\w-]{1,63})*$/;

const alternativeName = checked(
  { placeholder: 'NAME', read: (text: string) => normalizeAddress(text.trim().toLowerCase()) },
  (name) => !HOST_NAME.test(name) && (!isIP(name) || name.includes('%')) && `${name} is not a host name or IP address`,
);

const cipherSuite = checked(
  string('SUITE'),
  (name) =>
    !CIPHER_SUITES.includes(name) &&
    withSuggestion(`Cipher suite ${name} not supported or doesn't exist`, name, CIPHER_SUITES),
);

const curves = checked(list(integer(1, 65535)), (ids) => {
  const unknown = ids.find((id) => !CURVES.has(id));
  if (unknown !== undefined) return `curve preference ${unknown} is none of ${[...CURVES.keys()].join(', ')}`;
  const repeat = ids.find((id, index) => ids.indexOf(id) < index);
  return repeat !== undefined && `duplicate curve preference ${repeat}`;
});

const unlessOwnCertificate = (_: unknown, { values }: ParsedFlags): string | false =>
  values['tls-cert-file'] !== undefined && 'no effect with --tls-cert-file';

export const servingFlags = flagGroup({
  'tls-cert-file': { type: file, help: 'serving certificate, followed by its chain, in place of the generated one' },
  'tls-private-key-file': { type: file, help: 'its key' },
  'tls-sni-cert-key': {
    type: repeated({ placeholder: 'CERT,KEY[:NAME,...]', read: readSniFiles }),
    help: 'serving certificate for the given names, or else for those in it; may be repeated',
  },
  'tls-san': {
    type: list(alternativeName),
    help: 'more host names and IP addresses for the generated certificate',
    notice: unlessOwnCertificate,
  },
  'cert-dir': {
    type: directory,
    help: 'folder with apiserver.crt and apiserver.key, which are generated if both are missing',
    notice: unlessOwnCertificate,
  },
  'tls-min-version': {
    type: orEmpty({
      ...oneOf(...(Object.keys(TLS_VERSIONS) as (keyof typeof TLS_VERSIONS)[])),
      placeholder: 'VERSION',
    }),
    default: 'VersionTLS12',
    help: 'oldest TLS version, from VersionTLS10 to VersionTLS13',
  },
  'tls-cipher-suites': {
    type: list(cipherSuite),
    help: "cipher suites before TLS 1.3, by Go's names",
    notice: cipherSuiteNotice,
  },
  'tls-curve-preferences': {
    type: curves,
    help: "allowed key exchanges, by Go's CurveID: 23 is P-256, 29 X25519, 4588 X25519MLKEM768",
  },
  'disable-http2-serving': { type: bool, default: 'false', help: 'serve HTTP/1.1 only' },
});

/** Throws UsageError. */
export function protocolOf(parsed: ParsedFlags): SecureContextOptions {
  const flags = servingFlags.values(parsed);
  const { 'tls-min-version': version, 'tls-cipher-suites': suites = [] } = flags;
  const needsHttp2Suite = suites.length > 0 && version !== 'VersionTLS13' && !flags['disable-http2-serving'];
  if (needsHttp2Suite && !suites.some(isRequiredByHttp2))
    throw new UsageError(
      '--tls-cipher-suites is missing an HTTP/2-required cipher: add TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 or TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256.',
    );
  const options = protocolOptions(version, suites, flags['tls-curve-preferences'] ?? []);
  try {
    if (options.ecdhCurve !== undefined) createSecureContext(options);
  } catch {
    throw new UsageError(`--tls-curve-preferences: Node.js ${process.version} lacks one of ${options.ecdhCurve}.`);
  }
  return options;
}

const rootCA = flagGroup(
  { 'root-ca-file': { type: file, help: "CAs to publish as kube-root-ca.crt, in place of the server's" } },
  ({ 'root-ca-file': path }) => ({ serverCA: path && readCertificateChain('--root-ca-file', path) }),
);

export const tlsFlags: readonly FlagGroup[] = [servingFlags, rootCA];
