import * as v from 'valibot';
import type { authenticationSchema } from '../../../apiserver/config/authn/configuration.ts';
import {
  authenticationFaults,
  authenticationFile,
  jwtAndAnonymous,
  SIGNING_ALGORITHMS,
} from '../../../apiserver/config/authn/jwt.ts';
import { SERVICE_ACCOUNT_ISSUER } from '../../../apiserver/config/index.ts';
import { readCertificates, readGiven, readTokenFile } from '../../files/files.ts';
import { connectionOf } from '../../kubeconfig/webhook.ts';
import { UsageError } from '../../usage.ts';
import {
  type FlagGroup,
  flagGroup,
  givenValues,
  type ParsedFlags,
  toggle,
  type Values,
  withDefaults,
} from '../group.ts';
import { bool, checked, converted, duration, file, list, oneOf, orEmpty, reject, repeated, string } from '../values.ts';
import { readConfigFile } from './config-file.ts';

/** What the flags of authentication were given, by the flags' names; those that were not are absent. */
export type AuthenticationFlags = Partial<Values<typeof authenticationFlags>>;

const jwtList = jwtAndAnonymous.jwt;

/** What the Worker is given of them. */
type Given = v.InferInput<typeof authenticationSchema>;

const optional = orEmpty(string());
const names = list(checked(string('NAME'), (name) => name.trim() === '' && 'has a blank name'));
/** Spaces are kept: dropping them, as kube-apiserver does, would admit tokens that earlier releases rejected. */
const requiredClaim = converted(string('KEY=VALUE'), (text): [string, string] => {
  const end = text.indexOf('=');
  return end > 0 ? [text.slice(0, end), text.slice(end + 1)] : reject('must be KEY=VALUE');
});

export const authenticationFlags = {
  'authentication-config': { type: file, help: 'AuthenticationConfiguration: OpenID issuers and anonymous access' },
  'anonymous-auth': {
    type: bool,
    default: 'true',
    help: 'serve requests without credentials as system:anonymous; off with AlwaysAllow',
  },
  'oidc-issuer-url': { type: optional, help: 'OpenID issuer whose tokens are accepted' },
  'oidc-client-id': { type: optional, help: 'audience of its tokens' },
  'oidc-ca-file': { type: file, help: "the issuer's CA, in place of the public roots" },
  'oidc-username-claim': { type: optional, default: 'sub', help: 'claim with the user name' },
  'oidc-username-prefix': {
    type: optional,
    help: 'prefix of user names, or - for none; by default the issuer and #, except for the email claim',
  },
  'oidc-groups-claim': { type: optional, help: 'claim with the groups' },
  'oidc-groups-prefix': { type: optional, help: 'prefix of groups' },
  'oidc-signing-algs': {
    type: list({ ...oneOf(...SIGNING_ALGORITHMS), placeholder: 'ALG' }),
    default: 'RS256',
    help: 'accepted signature algorithms',
  },
  'oidc-required-claim': { type: repeated(requiredClaim), help: 'claim that tokens must have; may be repeated' },
  'authentication-token-webhook-config-file': { type: file, help: 'kubeconfig of the TokenReview webhook' },
  'authentication-token-webhook-version': {
    type: oneOf('v1', 'v1beta1'),
    default: 'v1beta1',
    help: 'version of the TokenReview',
  },
  'authentication-token-webhook-cache-ttl': {
    type: duration,
    default: '2m',
    help: 'how long its responses are cached',
  },
  'requestheader-client-ca-file': { type: file, help: "the front proxy's CA" },
  'requestheader-allowed-names': {
    type: list(string('NAME')),
    help: 'common names of the front proxy; any if empty',
    notice: (allowed: string[]) =>
      allowed.some((name) => name.trim() === '') && 'it has a blank name, which kube-apiserver refuses',
  },
  'requestheader-username-headers': {
    type: names,
    help: 'headers with the user name',
    notice: (_: string[], { given }: ParsedFlags) =>
      !given['requestheader-client-ca-file'] && 'no effect without --requestheader-client-ca-file',
  },
  'requestheader-uid-headers': { type: names, help: 'headers with the uid' },
  'requestheader-group-headers': { type: names, help: 'headers with the groups' },
  'requestheader-extra-headers-prefix': { type: names, help: 'prefixes of headers with extra attributes' },
};

export const authenticationGroups: readonly FlagGroup[] = [
  flagGroup(authenticationFlags, (_, parsed) => {
    const [issuer = SERVICE_ACCOUNT_ISSUER] = (parsed.values['service-account-issuer'] ?? []) as string[];
    return { authentication: authenticationOf(givenValues(authenticationFlags, parsed), issuer) };
  }),
  flagGroup({ 'token-auth-file': { type: file, help: 'CSV lines: token,user,uid,"group1,group2"' } }, (values) => ({
    staticTokens: readTokenFile(values['token-auth-file']),
  })),
  flagGroup(
    { 'client-ca-file': { type: file, help: "CAs of client certificates, in addition to the cluster's" } },
    ({ 'client-ca-file': path }) => ({ clientCA: path ? readCertificates('client CA file', path) : '' }),
  ),
  toggle('enable-bootstrap-token-auth', 'bootstrapTokenAuth', 'accept the bootstrap tokens stored in kube-system'),
];

const requiredClaims = (flags: AuthenticationFlags): { claim: string; requiredValue: string }[] =>
  [...new Map(flags['oidc-required-claim'])].map(([claim, requiredValue]) => ({ claim, requiredValue }));

/** The one issuer of the flags `--oidc-…`, with upstream's defaults. */
function flagIssuer(flags: AuthenticationFlags): Pick<Given, 'jwt' | 'signingAlgorithms'> {
  const url = flags['oidc-issuer-url'];
  const audience = flags['oidc-client-id'];
  if (!Object.keys(flags).some((flag) => flag.startsWith('oidc-'))) return {};
  if (url === undefined || audience === undefined)
    throw new UsageError('--oidc-issuer-url and --oidc-client-id must be given together.');
  const claim = flags['oidc-username-claim'] ?? 'sub';
  const wanted = flags['oidc-username-prefix'] ?? '';
  const prefix = wanted === '-' ? '' : wanted === '' && claim !== 'email' ? `${url}#` : wanted;
  const groups = flags['oidc-groups-claim'];
  const authority = flags['oidc-ca-file'];
  const algorithms = flags['oidc-signing-algs'] ?? [];
  const issuer = {
    url,
    audiences: [audience],
    ...(authority && { certificateAuthority: readGiven('issuer CA file', authority) }),
  };
  const mappings = {
    username: { claim, prefix },
    ...(groups && { groups: { claim: groups, prefix: flags['oidc-groups-prefix'] ?? '' } }),
  };
  return {
    jwt: [{ issuer, claimMappings: mappings, claimValidationRules: requiredClaims(flags) }],
    signingAlgorithms: algorithms.length > 0 ? algorithms : ['RS256'],
  };
}

function requestHeader(flags: AuthenticationFlags): Pick<Given, 'requestHeader'> {
  const path = flags['requestheader-client-ca-file'];
  if (path === undefined) return {};
  const clientCA = readCertificates('front proxy CA file', path);
  return {
    requestHeader: {
      clientCA,
      allowedNames: flags['requestheader-allowed-names'] ?? [],
      usernameHeaders: flags['requestheader-username-headers'] ?? [],
      uidHeaders: flags['requestheader-uid-headers'] ?? [],
      groupHeaders: flags['requestheader-group-headers'] ?? [],
      extraHeaderPrefixes: flags['requestheader-extra-headers-prefix'] ?? [],
    },
  };
}

function tokenWebhook(flags: AuthenticationFlags): Pick<Given, 'tokenWebhook'> {
  const path = flags['authentication-token-webhook-config-file'];
  if (path === undefined) return {};
  const {
    'authentication-token-webhook-version': version,
    'authentication-token-webhook-cache-ttl': cacheMilliseconds,
  } = withDefaults(authenticationFlags, flags);
  return { tokenWebhook: { version, cacheMilliseconds, connection: connectionOf('webhook configuration', path) } };
}

/**
 * What the Worker is told of authentication. `ownIssuer`: of the cluster's service accounts. Throws UsageError with the
 * path and the reason for a file or flag that is wrong.
 */
export function authenticationOf(flags: AuthenticationFlags, ownIssuer: string): Given {
  const path = flags['authentication-config'];
  const anonymous = flags['anonymous-auth'];
  const file =
    path === undefined ? undefined : readConfigFile('authentication configuration', path, authenticationFile);
  const issuer = flagIssuer(flags);
  if (file !== undefined && file.jwt.length > 0 && issuer.jwt !== undefined)
    throw new UsageError('--authentication-config and the flags --oidc-… cannot both name issuers.');
  if (file?.anonymous !== undefined && anonymous !== undefined)
    throw new UsageError('--anonymous-auth cannot be given where --authentication-config says it.');
  const said = file?.anonymous ?? { enabled: anonymous ?? true, conditions: [] };
  const fromFile = file !== undefined && file.jwt.length > 0;
  const issuers = fromFile ? { jwt: file.jwt } : issuer;
  const [fault] = authenticationFaults(v.parse(jwtList, issuers.jwt), said, ownIssuer);
  if (fault !== undefined) {
    const what = issuer.jwt === undefined ? `The authentication configuration ${path} is` : 'The flags --oidc-… are';
    throw new UsageError(`${what} wrong: ${fault}`);
  }
  return { ...issuers, anonymous: said, ...requestHeader(flags), ...tokenWebhook(flags) };
}
