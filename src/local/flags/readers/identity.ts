import { resolve } from 'node:path';
import { durationMilliseconds } from '../../../apiserver/config/authz/configuration.ts';
import type { Config } from '../../../apiserver/config/index.ts';
import type { KeyPair } from '../../../apiserver/tenants/pki.ts';
import type { ClusterKeys } from '../../pki/certificates.ts';
import { readKeyPair } from '../../pki/pem.ts';
import { UsageError } from '../../usage.ts';

type IdentityFlag =
  | 'proxy-client-cert-file'
  | 'proxy-client-key-file'
  | 'cluster-signing-cert-file'
  | 'cluster-signing-key-file'
  | 'cluster-signing-duration';

/** What these flags were given, by name; those that were not are absent. */
export type IdentityFlags = Partial<Record<IdentityFlag, string>>;

/** The pair of files that two flags name together; undefined without them. Throws UsageError. */
export function pairOf(flags: Partial<Record<string, string>>, certFlag: string, keyFlag: string): KeyPair | undefined {
  const [certFile, keyFile] = [flags[certFlag], flags[keyFlag]];
  if (!certFile && !keyFile) return undefined;
  if (!certFile || !keyFile) throw new UsageError(`--${certFlag} and --${keyFlag} must be given together.`);
  return readKeyPair(`--${certFlag}`, resolve(certFile), `--${keyFlag}`, resolve(keyFile));
}

/** What the Worker is told of them: the cluster's own keys, where the flags say nothing else. Throws UsageError. */
export function identityOf(flags: IdentityFlags, keys: Pick<ClusterKeys, 'ca' | 'frontProxy' | 'frontProxyCA'>) {
  return {
    ...clusterSigningOf(flags, keys.ca),
    ...proxyClientOf(flags, keys.frontProxy),
    frontProxyCA: keys.frontProxyCA.cert,
    ...(!flags['proxy-client-cert-file'] && {
      proxyClientIssuer: { certificate: keys.frontProxyCA.cert, key: keys.frontProxyCA.key },
    }),
  };
}

export function clusterSigningOf(
  flags: IdentityFlags,
  fallback?: KeyPair,
): { clusterSigning: Partial<Config['clusterSigning']> } {
  const signing = pairOf(flags, 'cluster-signing-cert-file', 'cluster-signing-key-file') ?? fallback;
  const duration = durationMilliseconds(flags['cluster-signing-duration'] ?? '8760h0m0s');
  if (duration === undefined) throw new UsageError('--cluster-signing-duration must be a duration such as 8760h0m0s.');
  return {
    clusterSigning: {
      ...(signing && { certificate: signing.cert, key: signing.key }),
      durationSeconds: Math.floor(duration / 1000),
    },
  };
}

export function proxyClientOf(flags: IdentityFlags, fallback?: KeyPair): Pick<Config, 'proxyClient'> {
  const proxy = pairOf(flags, 'proxy-client-cert-file', 'proxy-client-key-file') ?? fallback;
  return proxy === undefined ? {} : { proxyClient: { certificate: proxy.cert, key: proxy.key } };
}
