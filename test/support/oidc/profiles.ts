/** How common OpenID providers depart from the standards, with the settings of docs/providers.md or stricter ones. */

export interface Reply {
  status: number;
  /** An error that the authorization endpoint redirects with. A string is a page, on which the user is stuck. */
  body: Record<string, string> | string;
}

/** Refuses a request by its parameters. */
type Rule = (parameters: Record<string, string>) => Reply | false | undefined;

export interface Profile {
  /** Of the issuer. */
  path?: string;
  metadata?: object;
  redirectUri?: RegExp;
  claims?: object;
  secret?: { value: string; method: 'post' | 'basic' };
  verificationField?: string;
  pendingStatus?: number;
  /** Default: if `offline_access` was asked for. */
  givesRefreshToken?(authorization: Record<string, string>): boolean;
  authorize?: Rule;
  device?: Rule;
  /** The page that a device code leads to, if that is a dead end. */
  devicePage?: string;
  /** Gets the parameters of the authorization. */
  exchange?: Rule;
  /** For a refresh token that is no longer valid. */
  refreshError?: Reply;
}

export const refuse = (error: string, description = '', status = 400): Reply => ({
  status,
  body: { error, error_description: description },
});

const FIXED_PORT = /^http:\/\/localhost:8000$/;

export const PROFILES = {
  // Observed on 26.7.3: a client that requires PKCE, a realm with a scope that the client lacks, a user without offline access.
  Keycloak: {
    path: '/realms/main',
    metadata: { authorization_response_iss_parameter_supported: true },
    redirectUri: /^http:\/\/127\.0\.0\.1:\d+\/callback$/,
    claims: { preferred_username: 'ann' },
    givesRefreshToken: () => true,
    authorize: ({ scope }) => scope!.includes('groups') && refuse('invalid_scope'),
    device: ({ code_challenge }) =>
      !code_challenge && refuse('invalid_request', 'Missing parameter: code_challenge_method'),
    exchange: ({ scope }) =>
      scope!.includes('offline') && refuse('not_allowed', 'Offline tokens not allowed for the user or client'),
  },
  // Its source: validateRedirectURI, and server/grants/refresh.go.
  Dex: { path: '/dex', redirectUri: FIXED_PORT, refreshError: refuse('invalid_request', '', 500) },
  // Its documentation: redirect URI restrictions, troubleshooting consent, and the ID token claims reference.
  'Entra ID': {
    path: '/TENANT_ID/v2.0',
    metadata: { scopes_supported: ['openid', 'profile', 'email', 'offline_access'] },
    redirectUri: /^http:\/\/localhost:\d+\/?$/,
    claims: { oid: 'ann', email: undefined, groups: Array.from({ length: 200 }, () => crypto.randomUUID()) },
    authorize: ({ prompt }) => prompt === 'consent' && { status: 200, body: 'Need admin approval' },
  },
  // Its documentation of sign-in redirect URIs. The application lacks the device grant.
  Okta: { redirectUri: FIXED_PORT, device: () => refuse('unauthorized_client') },
  // Its documentation: OAuth 2.0 for desktop apps, and for limited-input devices.
  Google: {
    metadata: { scopes_supported: ['openid', 'email', 'profile'] },
    claims: { hd: 'example.com', groups: undefined },
    secret: { value: 'CLIENT_SECRET', method: 'post' },
    givesRefreshToken: () => true,
    verificationField: 'verification_url',
    pendingStatus: 428,
    authorize: ({ scope }) => /offline|groups/.test(scope!) && { status: 400, body: 'invalid_scope' },
    device: () => refuse('invalid_client', 'Invalid client type.', 401),
  },
} satisfies Record<string, Profile>;
