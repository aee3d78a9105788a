import * as v from 'valibot';
import { issuersError, jwkError, jwksUriError, maxTokenSecondsError } from '../service-accounts.ts';
import { hostPort } from './network.ts';
import { nonNegative, positive } from './numbers.ts';

export const checkedBy = <T>(errorOf: (value: T) => string | undefined) =>
  v.rawCheck<T>(({ dataset, addIssue }) => {
    const message = dataset.typed ? errorOf(dataset.value) : undefined;
    if (message !== undefined) addIssue({ message });
  });

/** The messages replace those that would quote a key given as text. */
const jwk = (kind: 'private' | 'public') =>
  v.pipe(
    v.record(v.string(), v.unknown(), 'must be a JWK'),
    checkedBy((key) => jwkError(kind, key)),
  );
const KEY_WITH_ID = 'must be an object with a kid and a JWK';

/** A token without a key id is tried with every key. */
const MAX_PUBLIC_KEYS = 100;

const HOST_AND_PORT = /^(?:([\w.-]+|\[[\da-f:.]+\])(:\d{1,5})?|[\da-f.]*(:[\da-f.]*){2,})$/i;

export const externalHostnameError = (host: string): string | undefined =>
  host === '' || HOST_AND_PORT.test(host) ? undefined : 'must be a host name or IP address, with an optional port';

/** `host:port` for generated URLs; undefined if none is configured. */
export function externalAddress(config: { externalHostname: string; securePort: number }): string | undefined {
  const host = config.externalHostname;
  if (host === '') return undefined;
  return HOST_AND_PORT.exec(host)?.[2] ? host : hostPort(host.replace(/^\[|\]$/g, ''), config.securePort);
}

/** Where kubelets are called, the preferred first. */
export const KUBELET_ADDRESS_TYPES: readonly string[] = [
  'Hostname',
  'InternalDNS',
  'InternalIP',
  'ExternalDNS',
  'ExternalIP',
];
export const KUBELET_PORT = 10250;

/** A service account signing key: a private JWK and its key id; the first in the list signs, all verify. */
const signingKey = v.object({ kid: v.string(), privateJwk: v.record(v.string(), v.unknown()) });

/** The issuer of service account tokens where none is configured. */
export const SERVICE_ACCOUNT_ISSUER = 'https://kubernetes.default.svc';

export const keyFields = {
  serviceAccountKeys: v.optional(v.array(signingKey), []),
  /** Replaces `serviceAccountKeys`, which then neither sign nor verify. */
  serviceAccountSigningKey: v.exactOptional(
    v.nullable(v.object({ kid: v.string(), privateJwk: jwk('private') }, KEY_WITH_ID)),
  ),
  /** Keys that verify tokens, besides those that can sign. */
  serviceAccountPublicKeys: v.optional(
    v.pipe(
      v.array(v.object({ kid: v.string(), publicJwk: jwk('public') }, KEY_WITH_ID), 'must be a list'),
      v.maxLength(MAX_PUBLIC_KEYS),
    ),
    [],
  ),
  serviceAccountIssuer: v.optional(v.string(), SERVICE_ACCOUNT_ISSUER),
  /** Issuers whose tokens are accepted as well. */
  serviceAccountOtherIssuers: v.optional(v.pipe(v.array(v.string()), checkedBy<string[]>(issuersError)), []),
  /** `jwks_uri` of the discovery document; empty: this server's. */
  serviceAccountJwksUri: v.optional(v.pipe(v.string(), checkedBy(jwksUriError)), ''),
  /** Whether a legacy token needs its Secret and service account. */
  serviceAccountLookup: v.optional(v.boolean(), true),
  /** Longest lifetime of a requested token; 0: no limit. */
  serviceAccountMaxTokenSeconds: v.optional(v.pipe(nonNegative, checkedBy(maxTokenSecondsError)), 0),
  /** Whether the tokens that admission mounts into pods last for a year. */
  serviceAccountExtendTokens: v.optional(v.boolean(), true),
  /** A token must be for one of these; empty: the issuers. */
  apiAudiences: v.optional(v.array(v.string()), []),
  /** Host, with an optional port, in the URLs that the server generates. */
  externalHostname: v.optional(v.pipe(v.string(), checkedBy(externalHostnameError)), ''),
  /** How kubelets are known and called. */
  kubelet: v.optional(
    v.object({
      /** PEM certificates that theirs must chain to; empty: any certificate is taken. */
      authority: v.optional(v.string(), ''),
      /** PEM certificate and key to show to them. */
      identity: v.exactOptional(v.object({ certificate: v.string(), key: v.string() })),
      /** Kinds of node addresses, the preferred first. */
      addressTypes: v.exactOptional(v.array(v.string())),
      /** For nodes whose status names no port. */
      port: v.exactOptional(v.pipe(nonNegative, v.maxValue(65_535))),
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
  /** The CA of a generated `proxyClient`. It signs the certificates that agents present in its place. */
  proxyClientIssuer: v.exactOptional(v.object({ certificate: v.string(), key: v.string() })),
};
