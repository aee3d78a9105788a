/** One attempt to sign in, with a browser on this machine or with a device code. */

import * as oidc from 'openid-client';
import { hasBrowser, openBrowser } from '../../local/platform/desktop.ts';
import { say } from '../shared/output.ts';
import type { Attempt } from './attempts.ts';
import { awaitCallback } from './callback.ts';
import { parseRedirectUrl } from './flags.ts';
import type { ProviderConnection } from './provider.ts';

export type Tokens = oidc.TokenEndpointResponse & oidc.TokenEndpointResponseHelpers;

export interface Session {
  provider: ProviderConnection;
  config: oidc.Configuration;
  signal: AbortSignal;
  /** How often the user has been asked. */
  prompts: number;
}

async function newPkce(): Promise<{ verifier: string; challenge: Record<string, string> }> {
  const verifier = oidc.randomPKCECodeVerifier();
  return {
    verifier,
    challenge: { code_challenge: await oidc.calculatePKCECodeChallenge(verifier), code_challenge_method: 'S256' },
  };
}

/** Providers compare it as text. One that was given without a path may be registered with a slash or without. */
async function redirectUriOf(
  provider: ProviderConnection,
  { origin, href, pathname }: URL,
  linkFor: (uri: string) => string,
): Promise<string> {
  if (pathname !== '/' || provider.flags.redirectUrl?.endsWith('/')) return href;
  const isRejected = async (uri: string): Promise<boolean> => (await provider.preflight(linkFor(uri))) === 400;
  return (await isRejected(origin)) && !(await isRejected(href)) ? href : origin;
}

export async function withBrowser(session: Session, { scopes, hasExtras }: Attempt): Promise<Tokens> {
  const { provider, config, signal } = session;
  const [{ verifier, challenge }, state, nonce] = [await newPkce(), oidc.randomState(), oidc.randomNonce()];
  const parameters = {
    ...challenge,
    scope: scopes.join(' '),
    state,
    nonce,
    ...(hasExtras && scopes.includes('offline_access') && { prompt: 'consent' }),
  };
  const linkFor = (uri: string): string =>
    oidc.buildAuthorizationUrl(config, { ...parameters, redirect_uri: uri }).href;
  const open = async (listening: URL): Promise<void> => {
    provider.redirectUri = await redirectUriOf(provider, listening, linkFor);
    const link = linkFor(provider.redirectUri);
    if (session.prompts > 0) await provider.preflight(link);
    session.prompts++;
    say(`Sign in at ${link}`);
    if (!hasBrowser())
      say(`For a browser on another machine, first run: ssh -L ${listening.port}:${listening.host} THIS_HOST`);
    openBrowser(link);
  };
  const callback = await awaitCallback(parseRedirectUrl(provider.flags.redirectUrl), state, open, signal);
  return oidc.authorizationCodeGrant(config, callback, {
    pkceCodeVerifier: verifier,
    expectedState: state,
    expectedNonce: nonce,
  });
}

export async function withDeviceCode(session: Session, { scopes, hasExtras }: Attempt): Promise<Tokens> {
  const { config, signal } = session;
  const pkce = hasExtras ? await newPkce() : undefined;
  const device = await oidc.initiateDeviceAuthorization(config, { ...pkce?.challenge, scope: scopes.join(' ') });
  session.prompts++;
  say(`Sign in at ${device.verification_uri_complete ?? device.verification_uri} with the code ${device.user_code}`);
  return oidc.pollDeviceAuthorizationGrant(config, device, pkce && { code_verifier: pkce.verifier }, { signal });
}
