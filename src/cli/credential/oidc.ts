/** Signs a person in to an OpenID provider. */
import * as oidc from 'openid-client';
import { openBrowser } from '../../local/platform/desktop.ts';
import { oneLine } from '../../local/terminal.ts';
import { UsageError } from '../../local/usage.ts';
import { say } from '../output.ts';
import { renewalTime, type Token } from './cache.ts';
import { awaitCallback, parseRedirectUrl } from './callback.ts';
import type { PluginFlags } from './flags.ts';
import { send, UnreachableError } from './http.ts';

const SIGN_IN_MINUTES = 5;
/** Asked for if the provider lists them. */
const USUAL_SCOPES = ['offline_access', 'email', 'profile', 'groups'];

type Tokens = oidc.TokenEndpointResponse & oidc.TokenEndpointResponseHelpers;

export type ProviderFlags = PluginFlags & { issuer: string; clientId: string };

/** Asks the user only if there is no refresh token, or the provider rejects it. */
export async function signIn(flags: ProviderFlags, refreshToken: string | undefined): Promise<Token> {
  const signal = AbortSignal.timeout(SIGN_IN_MINUTES * 60_000);
  try {
    const config = await discover(flags);
    const refreshed = refreshToken === undefined ? undefined : await refresh(config, refreshToken);
    if (refreshed?.id_token) return tokenOf(refreshed, refreshToken);
    const flow = usesDeviceCode(config, flags) ? withDeviceCode : withBrowser;
    return tokenOf(await flow(config, flags, signal));
  } catch (error) {
    const reason = signal.aborted ? `it was not completed within ${SIGN_IN_MINUTES} minutes` : reasonOf(error as Error);
    throw new UsageError(`Signing in to ${flags.issuer} failed: ${oneLine(reason)}`);
  }
}

function discover({ issuer, issuerCaData = '', clientId }: ProviderFlags): Promise<oidc.Configuration> {
  const ca = Buffer.from(issuerCaData, 'base64').toString();
  const secret = process.env.GUNWALE_OIDC_CLIENT_SECRET || undefined;
  return oidc.discovery(new URL(issuer), clientId, secret, undefined, {
    [oidc.customFetch]: (url, options) => send(url, options, ca),
  });
}

async function refresh(config: oidc.Configuration, refreshToken: string): Promise<Tokens | undefined> {
  try {
    return await oidc.refreshTokenGrant(config, refreshToken);
  } catch (error) {
    if (error instanceof oidc.ResponseBodyError && error.status < 500) return undefined;
    throw error;
  }
}

function usesDeviceCode(config: oidc.Configuration, { flow }: PluginFlags): boolean {
  const isOffered = config.serverMetadata().device_authorization_endpoint !== undefined;
  if (flow === 'device' && !isOffered) throw new Error('the provider offers no device codes');
  if (flow !== 'auto') return flow === 'device';
  const { BROWSER, DISPLAY, WAYLAND_DISPLAY, SSH_CONNECTION } = process.env;
  const isDesktop = process.platform !== 'linux' && !SSH_CONNECTION;
  return isOffered && !(BROWSER || DISPLAY || WAYLAND_DISPLAY || isDesktop);
}

function scopesOf(config: oidc.Configuration, { scope }: PluginFlags): string[] {
  const supported = config.serverMetadata().scopes_supported ?? [];
  return [...new Set(['openid', ...(scope ?? USUAL_SCOPES.filter((name) => supported.includes(name)))])];
}

async function withBrowser(config: oidc.Configuration, flags: PluginFlags, signal: AbortSignal): Promise<Tokens> {
  const [verifier, state, nonce] = [oidc.randomPKCECodeVerifier(), oidc.randomState(), oidc.randomNonce()];
  const scopes = scopesOf(config, flags);
  const parameters = {
    scope: scopes.join(' '),
    state,
    nonce,
    code_challenge: await oidc.calculatePKCECodeChallenge(verifier),
    code_challenge_method: 'S256',
    // OpenID Connect requires it for a refresh token.
    ...(scopes.includes('offline_access') && { prompt: 'consent' }),
  };
  const open = (redirect: string): void => {
    const { href } = oidc.buildAuthorizationUrl(config, { ...parameters, redirect_uri: redirect });
    say(`Sign in at ${href}`);
    openBrowser(href);
  };
  const callback = await awaitCallback(parseRedirectUrl(flags.redirectUrl), state, open, signal);
  return oidc.authorizationCodeGrant(config, callback, {
    pkceCodeVerifier: verifier,
    expectedState: state,
    expectedNonce: nonce,
  });
}

async function withDeviceCode(config: oidc.Configuration, flags: PluginFlags, signal: AbortSignal): Promise<Tokens> {
  const device = await oidc.initiateDeviceAuthorization(config, { scope: scopesOf(config, flags).join(' ') });
  say(`Sign in at ${device.verification_uri_complete ?? device.verification_uri} with the code ${device.user_code}`);
  return oidc.pollDeviceAuthorizationGrant(config, device, undefined, { signal });
}

function tokenOf(tokens: Tokens, previousRefreshToken?: string): Token {
  const claims = tokens.claims();
  if (claims === undefined) throw new Error('the provider returned no ID token');
  const refreshToken = tokens.refresh_token ?? previousRefreshToken;
  return { token: tokens.id_token!, renewAt: renewalTime((claims.exp - claims.iat) * 1000), refreshToken };
}

/** Only messages: the library's errors also hold responses, with their tokens. */
function reasonOf(error: Error): string {
  if (error instanceof oidc.ResponseBodyError || error instanceof oidc.AuthorizationResponseError)
    return [error.error, error.error_description].filter(Boolean).join(': ');
  const { cause, message } = error;
  if (cause instanceof UnreachableError) return cause.message;
  if (cause instanceof Response)
    return `the provider responded with ${cause.status}, and not as OpenID Connect requires`;
  return cause instanceof Error ? `${message}: ${cause.message}` : message;
}
