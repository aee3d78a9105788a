/**
 * Chooses the certificate of a connection, and issues those for NAME.localhost: one per name, because OpenSSL and browsers
 * reject the wildcard `*.localhost`. Applications share a wildcard that has no name of the API, so that browsers do not
 * use one connection for both.
 */
import type { SecureContext } from 'node:tls';
import { LRUCache } from 'lru-cache';
import { DAY_MS, type KeyPair } from '../../apiserver/tenants/pki.ts';
import { LOCAL_INGRESS_DOMAIN } from '../../machinery/meta/ingress.ts';
import type { FrontOptions } from '../tls-proxy/front.ts';
import { isApplicationHost } from '../tls-proxy/request-head.ts';
import { makeServer } from './certificates.ts';
import {
  certificateFor,
  LOOPBACK_NAME,
  namedCertificate,
  type ServingCertificates,
  servingCertificate,
} from './serving-certificates.ts';
import { hasName } from './x509.ts';

const CLUSTER_HOST = /^[a-z0-9-]{1,63}\.localhost$/;
const MAX_CACHED = 256;

/** `current` is asked for each connection. */
export function serverTls(ca: KeyPair, current: () => ServingCertificates): FrontOptions['tls'] {
  const issued = new LRUCache<string, SecureContext>({
    max: MAX_CACHED,
    ttl: DAY_MS,
    ignoreFetchAbort: true,
    async fetchMethod(host) {
      const { default: standard, authorities } = current();
      return servingCertificate(host, await makeServer(ca, [host]), standard.options, authorities).context;
    },
  });
  async function contextFor(host: string): Promise<SecureContext | undefined> {
    if (host === LOOPBACK_NAME) return issued.fetch(host);
    const certificates = current();
    const named = namedCertificate(certificates, host);
    if (named !== undefined) return named.context;
    const { chain, context } = certificates.default;
    const name = isApplicationHost(host) ? `*.${LOCAL_INGRESS_DOMAIN}` : CLUSTER_HOST.test(host) && host;
    return name && !hasName(chain[0]!, host) ? issued.fetch(name) : context;
  }
  return {
    forAddress: (address) => certificateFor(current(), address).options,
    SNICallback: (name, done) => void contextFor(name.toLowerCase()).then((context) => done(null, context), done),
  };
}
