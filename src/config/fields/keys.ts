import * as v from 'valibot';
import { positive } from './numbers.ts';

/** A service account signing key: a private JWK and its key id; the first in the list signs, all verify. */
const signingKey = v.object({ kid: v.string(), privateJwk: v.record(v.string(), v.unknown()) });

/** The issuer of service account tokens where none is configured. */
export const SERVICE_ACCOUNT_ISSUER = 'https://kubernetes.default.svc';

export const keyFields = {
  serviceAccountKeys: v.optional(v.array(signingKey), []),
  serviceAccountIssuer: v.optional(v.string(), SERVICE_ACCOUNT_ISSUER),
  /** How kubelets are known and called. */
  kubelet: v.optional(
    v.object({
      /** PEM certificates that theirs must chain to; empty: any certificate is taken. */
      authority: v.optional(v.string(), ''),
      /** PEM certificate and key to show to them. */
      identity: v.exactOptional(v.object({ certificate: v.string(), key: v.string() })),
      /** Kinds of node addresses, the preferred first. */
      addressTypes: v.exactOptional(v.array(v.string())),
    }),
    {},
  ),
  /** The authority that signs requests for certificates of clients and kubelets: PEM, the key in PKCS #8. */
  clusterSigning: v.exactOptional(
    v.object({ certificate: v.string(), key: v.string(), durationSeconds: v.optional(positive, 365 * 24 * 3600) }),
  ),
  /** PEM certificates by which aggregated API servers know this one, where there is no other front proxy. */
  frontProxyCA: v.optional(v.string(), ''),
  /** PEM certificate and key by which aggregated API servers know this one, and believe it who a request's user is. */
  proxyClient: v.exactOptional(v.object({ certificate: v.string(), key: v.string() })),
};
