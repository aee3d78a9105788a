/** Flags for service account tokens, and for the keys with which the server signs and calls others. */

import { externalHostnameError, KUBELET_ADDRESS_TYPES, KUBELET_PORT } from '../../apiserver/config/fields/keys.ts';
import {
  isDiscoverable,
  issuersError,
  jwksUriError,
  maxTokenSecondsError,
} from '../../apiserver/config/service-accounts.ts';
import { readCertificateChain } from '../pki/pem.ts';
import { readSigningKey, readVerificationKeys } from '../pki/token-keys.ts';
import { withSuggestion } from '../suggest.ts';
import { type FlagGroup, flagGroup, ignored, refused, setting, toggle } from './group.ts';
import { clusterSigningOf, pairOf, proxyClientOf } from './readers/identity.ts';
import {
  checked,
  converted,
  duration,
  file,
  integer,
  list,
  positiveDuration,
  repeated,
  signedDuration,
  string,
} from './values.ts';

const issuerFlags = flagGroup(
  {
    'service-account-issuer': {
      type: checked(repeated(string('URL')), issuersError),
      help: 'the first signs and all are accepted; by default https://kubernetes.default.svc, with /UID outside "default"',
      notice: ([issuer = '']: string[]) =>
        !isDiscoverable(issuer) &&
        'no discovery document or JWKS is served, because the first is not a plain https URL',
    },
  },
  // The default depends on the cluster.
  ({ 'service-account-issuer': issuers }) =>
    issuers === undefined ? {} : { serviceAccountIssuer: issuers[0], serviceAccountOtherIssuers: issuers.slice(1) },
);

const tokenKeyFlags = flagGroup(
  {
    'service-account-signing-key-file': {
      type: file,
      help: 'RSA or EC private key; replaces the generated key, whose tokens are then rejected',
    },
    'service-account-key-file': {
      type: repeated(file),
      help: 'more keys that verify tokens: PEM public keys, private keys or certificates, or a JWKS',
    },
  },
  ({ 'service-account-signing-key-file': signing, 'service-account-key-file': paths = [] }) => ({
    serviceAccountSigningKey: signing ? readSigningKey('--service-account-signing-key-file', signing) : null,
    serviceAccountPublicKeys: paths.flatMap((path) =>
      path ? readVerificationKeys('--service-account-key-file', path) : [],
    ),
  }),
);

export const serviceAccountFlags: readonly FlagGroup[] = [
  issuerFlags,
  setting('api-audiences', 'apiAudiences', {
    type: list(string('AUDIENCE')),
    default: '',
    help: 'a token must be for one of these; by default the issuers',
  }),
  tokenKeyFlags,
  setting('service-account-jwks-uri', 'serviceAccountJwksUri', {
    type: checked(string('URL'), jwksUriError),
    default: '',
    help: "jwks_uri in the discovery document; by default this server's",
  }),
  setting('service-account-max-token-expiration', 'serviceAccountMaxTokenSeconds', {
    type: converted(
      checked(duration, (ms) => maxTokenSecondsError(ms / 1000)),
      (ms) => Math.floor(ms / 1000),
    ),
    default: '0',
    help: 'longer token requests are shortened to this; 0: no limit',
  }),
  toggle(
    'service-account-extend-token-expiration',
    'serviceAccountExtendTokens',
    'tokens that admission mounts into pods last for a year',
  ),
  toggle('service-account-lookup', 'serviceAccountLookup', 'a legacy token needs its Secret and service account'),
  flagGroup({
    'service-account-signing-endpoint': refused(
      string('SOCKET'),
      'a Worker cannot call a signer on a Unix socket; use --service-account-signing-key-file',
    ),
  }),
];

const kubeletFlags = flagGroup(
  {
    'kubelet-certificate-authority': { type: file, help: "CAs of kubelets' certificates; by default any is accepted" },
    'kubelet-client-certificate': {
      type: file,
      help: 'certificate to present to kubelets; by default the signing CA issues one',
    },
    'kubelet-client-key': { type: file, help: 'its key' },
    'kubelet-preferred-address-types': {
      type: list(string('TYPE')),
      default: KUBELET_ADDRESS_TYPES.join(),
      help: 'node addresses at which kubelets are called',
      notice(types: string[]) {
        const unknown = types.find((type) => !KUBELET_ADDRESS_TYPES.includes(type));
        return (
          unknown &&
          withSuggestion(
            `${JSON.stringify(unknown)} is none of ${KUBELET_ADDRESS_TYPES.join(', ')}`,
            unknown,
            KUBELET_ADDRESS_TYPES,
          )
        );
      },
    },
    'kubelet-port': { type: integer(0, 65_535), default: `${KUBELET_PORT}`, help: 'for nodes that report no port' },
  },
  (values, { given }) => {
    const ca = values['kubelet-certificate-authority'];
    const pair = pairOf(given, 'kubelet-client-certificate', 'kubelet-client-key');
    return {
      kubelet: {
        authority: ca ? readCertificateChain('--kubelet-certificate-authority', ca) : '',
        ...(pair && { identity: { certificate: pair.cert, key: pair.key } }),
        addressTypes: values['kubelet-preferred-address-types'],
        port: values['kubelet-port'],
      },
    };
  },
);

const UNUSED = 'kube-apiserver does not use it either';

export const keyFlags: readonly FlagGroup[] = [
  setting('external-hostname', 'externalHostname', {
    type: checked(string('HOST[:PORT]'), externalHostnameError),
    default: '',
    help: 'address of the server in /api and in jwks_uri',
  }),
  kubeletFlags,
  flagGroup({
    'kubelet-timeout': ignored(signedDuration, UNUSED),
    'kubelet-read-only-port': ignored(integer(0), UNUSED),
  }),
  flagGroup(
    {
      'proxy-client-cert-file': {
        type: file,
        help: 'certificate to present to aggregated API servers; by default a generated one',
      },
      'proxy-client-key-file': { type: file, help: 'its key' },
    },
    (_, { given }) => proxyClientOf(given),
  ),
  flagGroup(
    {
      'cluster-signing-cert-file': {
        type: file,
        help: "CA that signs CertificateSigningRequests; by default the cluster's",
      },
      'cluster-signing-key-file': { type: file, help: 'its key' },
      'cluster-signing-duration': {
        type: checked(positiveDuration, (ms) => ms < 1000 && 'must be at least 1s'),
        default: '8760h0m0s',
        help: 'longest lifetime of the certificates that it signs',
      },
    },
    (_, { given }) => clusterSigningOf(given),
  ),
];
