/** The two phases of a key rotation, as changes of a cluster's stored keys. */
import type { KeyKind } from '../../apiserver/tenants/credentials.ts';
import { issueKubeletClient } from '../../apiserver/tenants/kubelet-identity.ts';
import {
  CA_LIFETIME_MS,
  makeAuthority,
  makeFrontProxyClient,
  makeServiceAccountKey,
} from '../../apiserver/tenants/pki.ts';
import type { StoredSettings } from '../../apiserver/tenants/settings.ts';

export type Keys = StoredSettings['keys'];

interface Rotation {
  inProgress(keys: Keys): boolean;
  begin(keys: Keys): Promise<Keys>;
  finish(keys: Keys): Keys;
}

export const rotations: Record<KeyKind, Rotation> = {
  ca: {
    inProgress: ({ retiringCA }) => retiringCA !== undefined,
    async begin(keys) {
      // Some verifiers try only the first CA of a name.
      const suffix = crypto.randomUUID().slice(0, 8);
      const proxyCA = await makeAuthority(`gunwale-front-proxy-ca-${suffix}`);
      // Aggregated API servers must load this CA before they see its certificate, so that waits for `finish`.
      const nextFrontProxy = { ca: proxyCA, client: await makeFrontProxyClient(proxyCA, CA_LIFETIME_MS) };
      // Kubelets too must load the new CA first, and the old CA's key is not kept.
      const retiringKubeletClient = await issueKubeletClient(keys.ca, CA_LIFETIME_MS);
      const ca = await makeAuthority(`gunwale-ca-${suffix}`);
      return { ...keys, ca, retiringCA: keys.ca.cert, retiringKubeletClient, nextFrontProxy };
    },
    finish: ({ retiringCA: _retired, retiringKubeletClient: _client, nextFrontProxy: next, ...keys }) => ({
      ...keys,
      ...(next && { frontProxyCA: next.ca, frontProxy: next.client }),
    }),
  },
  'service-account': {
    inProgress: ({ serviceAccount }) => serviceAccount.length > 1,
    async begin(keys) {
      const algorithm = keys.serviceAccount[0]?.privateJwk.kty === 'RSA' ? 'RS256' : 'ES256';
      return { ...keys, serviceAccount: [await makeServiceAccountKey(algorithm), ...keys.serviceAccount] };
    },
    finish: (keys) => ({ ...keys, serviceAccount: keys.serviceAccount.slice(0, 1) }),
  },
};
