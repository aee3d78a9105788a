/** The client certificate that a cluster presents to its kubelets. */
import { KUBELET_CLIENT_SUBJECT } from '../../machinery/certificates/kubelet-client.ts';
import type { Config } from '../config/index.ts';
import type { KeyPair } from './pki.ts';

type Identity = NonNullable<Config['kubelet']['identity']>;

const HOUR_MS = 3_600_000;
const LIFETIME_MS = 24 * HOUR_MS;
const RENEW_AFTER_MS = 12 * HOUR_MS;

/** By the settings of the CA, so that a new CA issues a new certificate. */
const issued = new WeakMap<object, { identity: Identity; renewAt: number }>();

export async function issueKubeletClient(ca: KeyPair, lifetimeMs: number): Promise<Identity> {
  const { makeLeaf } = await import('./pki.ts');
  const { cert, key } = await makeLeaf(ca, KUBELET_CLIENT_SUBJECT, 'clientAuth', [], lifetimeMs);
  return { certificate: cert, key };
}

/** The configured certificate, or else a short-lived one from the signing CA, which is never stored. */
export async function kubeletIdentityOf({ kubelet, clusterSigning: ca }: Config): Promise<Identity | undefined> {
  if (kubelet.identity !== undefined || ca === undefined) return kubelet.identity;
  const known = issued.get(ca);
  if (known !== undefined && Date.now() < known.renewAt) return known.identity;
  const identity = await issueKubeletClient({ cert: ca.certificate, key: ca.key }, LIFETIME_MS);
  issued.set(ca, { identity, renewAt: Date.now() + RENEW_AFTER_MS });
  return identity;
}
