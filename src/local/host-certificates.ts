/** Certificates for NAME.localhost. One per name, because OpenSSL and browsers reject the wildcard `*.localhost`. */
import { createSecureContext, type SecureContext, type TlsOptions } from 'node:tls';
import { LRUCache } from 'lru-cache';
import { DAY_MS, type KeyPair } from '../tenants/pki.ts';
import { type ClusterKeys, makeServer } from './certificates.ts';

const CLUSTER_HOST = /^[a-z0-9-]{1,63}\.localhost$/;
const MAX_CACHED = 256;

export type ServerTls = KeyPair & Pick<TlsOptions, 'SNICallback'>;

export function serverTls({ ca, server }: Pick<ClusterKeys, 'ca' | 'server'>): ServerTls {
  const contexts = new LRUCache<string, SecureContext>({
    max: MAX_CACHED,
    ttl: DAY_MS,
    ignoreFetchAbort: true,
    fetchMethod: async (host) => createSecureContext(await makeServer(ca, [host])),
  });
  return {
    ...server,
    SNICallback(name, done) {
      const host = name.toLowerCase();
      if (CLUSTER_HOST.test(host)) contexts.fetch(host).then((context) => done(null, context), done);
      else done(null);
    },
  };
}
