/** Translates Go's names of TLS versions, cipher suites and curves for OpenSSL. */
import type { SecureContextOptions, SecureVersion } from 'node:tls';

export const TLS_VERSIONS = {
  VersionTLS10: 'TLSv1',
  VersionTLS11: 'TLSv1.1',
  VersionTLS12: 'TLSv1.2',
  VersionTLS13: 'TLSv1.3',
} as const satisfies Record<string, SecureVersion>;

/** As in Go, these cannot be turned off. */
const TLS13_SUITES = ['TLS_AES_128_GCM_SHA256', 'TLS_AES_256_GCM_SHA384', 'TLS_CHACHA20_POLY1305_SHA256'];

/** Go's default, in its order of preference. */
const SECURE_SUITES = {
  TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256: 'ECDHE-ECDSA-AES128-GCM-SHA256',
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256: 'ECDHE-RSA-AES128-GCM-SHA256',
  TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384: 'ECDHE-ECDSA-AES256-GCM-SHA384',
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384: 'ECDHE-RSA-AES256-GCM-SHA384',
  TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256: 'ECDHE-ECDSA-CHACHA20-POLY1305',
  TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305: 'ECDHE-ECDSA-CHACHA20-POLY1305',
  TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256: 'ECDHE-RSA-CHACHA20-POLY1305',
  TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305: 'ECDHE-RSA-CHACHA20-POLY1305',
  TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA: 'ECDHE-ECDSA-AES128-SHA',
  TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA: 'ECDHE-RSA-AES128-SHA',
  TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA: 'ECDHE-ECDSA-AES256-SHA',
  TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA: 'ECDHE-RSA-AES256-SHA',
};

const INSECURE_SUITES = {
  TLS_RSA_WITH_AES_128_GCM_SHA256: 'AES128-GCM-SHA256',
  TLS_RSA_WITH_AES_256_GCM_SHA384: 'AES256-GCM-SHA384',
  TLS_RSA_WITH_AES_128_CBC_SHA: 'AES128-SHA',
  TLS_RSA_WITH_AES_256_CBC_SHA: 'AES256-SHA',
  TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256: 'ECDHE-ECDSA-AES128-SHA256',
  TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256: 'ECDHE-RSA-AES128-SHA256',
  TLS_RSA_WITH_AES_128_CBC_SHA256: 'AES128-SHA256',
};

/** Go has these, and Node.js does not. */
const UNAVAILABLE_SUITES = [
  'TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA',
  'TLS_RSA_WITH_3DES_EDE_CBC_SHA',
  'TLS_ECDHE_ECDSA_WITH_RC4_128_SHA',
  'TLS_ECDHE_RSA_WITH_RC4_128_SHA',
  'TLS_RSA_WITH_RC4_128_SHA',
];

const SUITES: Readonly<Record<string, string>> = { ...SECURE_SUITES, ...INSECURE_SUITES };

/** By Go's `tls.CurveID`, in its order of preference. */
export const CURVES: ReadonlyMap<number, string> = new Map([
  [4588, 'X25519MLKEM768'],
  [4587, 'SecP256r1MLKEM768'],
  [4589, 'SecP384r1MLKEM1024'],
  [29, 'X25519'],
  [23, 'P-256'],
  [24, 'P-384'],
  [25, 'P-521'],
]);

export const CIPHER_SUITES: readonly string[] = [...TLS13_SUITES, ...Object.keys(SUITES), ...UNAVAILABLE_SUITES];

/** RFC 9113, 9.2.2. */
export const isRequiredByHttp2 = (name: string): boolean => /^TLS_ECDHE_\w+_AES_128_GCM_SHA256$/.test(name);

export function cipherSuiteNotice(names: readonly string[]): string {
  return [
    ...names.filter((name) => name in INSECURE_SUITES).map((name) => `${name} is insecure`),
    ...names.filter((name) => UNAVAILABLE_SUITES.includes(name)).map((name) => `${name} is never offered`),
  ].join('; ');
}

/** An empty list means the default. As in Go, the order of a list is ignored. */
export function protocolOptions(
  version: keyof typeof TLS_VERSIONS,
  suites: readonly string[],
  curves: readonly number[],
): SecureContextOptions {
  const allowed = suites.length > 0 ? suites : Object.keys(SECURE_SUITES);
  const ciphers = Object.entries(SUITES).flatMap(([name, cipher]) => (allowed.includes(name) ? [cipher] : []));
  // Versions before 1.2 sign with SHA-1, which OpenSSL allows only at this level.
  const level = version < 'VersionTLS12' && ciphers.length > 0 ? ['@SECLEVEL=0'] : [];
  const groups = [...CURVES].flatMap(([id, name]) => (curves.includes(id) ? [name] : []));
  return {
    minVersion: ciphers.length > 0 ? TLS_VERSIONS[version] : 'TLSv1.3',
    ciphers: [...TLS13_SUITES, ...ciphers, ...level].join(':'),
    honorCipherOrder: true,
    ...(groups.length > 0 && { ecdhCurve: groups.join(':') }),
  };
}
