/** Signs a person in to an OpenID provider. */

import * as oidc from 'openid-client';
import { hasBrowser } from '../../local/platform/desktop.ts';
import { oneLine } from '../../local/terminal.ts';
import { UsageError } from '../../local/usage.ts';
import { say } from '../shared/output.ts';
import { type Attempt, attemptsFrom, USUAL_SCOPES } from './attempts.ts';
import { type Hints, renewalTime, type Token, type TokenCache } from './cache.ts';
import { type Session, type Tokens, withBrowser, withDeviceCode } from './flows.ts';
import { ProviderConnection, type ProviderFlags } from './provider.ts';
import { isUnreachable, reasonOf, whatWasRefused } from './refusals.ts';

const SIGN_IN_MINUTES = 5;
const MAX_PROMPTS = 5;

/** Asks the user only if there is no refresh token, or the provider does not honour it. */
export async function signIn(
  flags: ProviderFlags,
  cache: TokenCache,
  refreshToken: string | undefined,
): Promise<Token> {
  const signal = AbortSignal.timeout(SIGN_IN_MINUTES * 60_000);
  try {
    const provider = new ProviderConnection(flags);
    const config = await provider.discover();
    const refreshed = refreshToken === undefined ? undefined : await refresh(config, refreshToken);
    return refreshed ?? (await askUser({ provider, config, signal, prompts: 0 }, cache));
  } catch (error) {
    const reason = signal.aborted ? `it was not completed within ${SIGN_IN_MINUTES} minutes` : reasonOf(error as Error);
    throw new UsageError(`Signing in to ${flags.issuer} failed: ${oneLine(reason)}`);
  }
}

async function refresh(config: oidc.Configuration, refreshToken: string): Promise<Token | undefined> {
  try {
    return tokenOf(await oidc.refreshTokenGrant(config, refreshToken), refreshToken);
  } catch (error) {
    if (isUnreachable(error as Error)) throw error;
    return undefined;
  }
}

function firstAttempts({ config, provider: { flags } }: Session, hints: Hints): Attempt[] {
  const metadata = config.serverMetadata();
  const usual = USUAL_SCOPES.filter((name) => metadata.scopes_supported?.includes(name));
  const scopes = [...new Set(['openid', ...(flags.scope ?? usual)])];
  // OpenID Connect demands `prompt=consent` for a refresh token, but Entra ID then blocks users who may not consent.
  // Until a sign-in has shown which holds, support for RFC 9207 is the sign of a strict provider.
  const needsConsent = hints.needsConsent ?? metadata.authorization_response_iss_parameter_supported === true;
  const browser: Attempt = { flow: 'browser', scopes, hasExtras: needsConsent && scopes.includes('offline_access') };
  const device: Attempt = { flow: 'device', scopes, hasExtras: true };
  const hasDeviceCodes = metadata.device_authorization_endpoint !== undefined;
  if (flags.flow === 'device' && !hasDeviceCodes) throw new Error('the provider offers no device codes');
  if (flags.flow === 'device') return [device];
  if (flags.flow === 'browser' || !hasDeviceCodes) return [browser];
  // One may just have been interrupted.
  const isStuck = (hints.unfinishedDeviceCodes ?? 0) > 1;
  return hasBrowser() || isStuck ? [browser, device] : [device, browser];
}

async function askUser(session: Session, cache: TokenCache): Promise<Token> {
  const hints = cache.readHints();
  const unfinishedDeviceCodes = (hints.unfinishedDeviceCodes ?? 0) + 1;
  const firsts = firstAttempts(session, hints);
  const attempts = attemptsFrom(firsts);
  const reasons = new Set<string>();
  for (
    let attempt = attempts.next().value;
    attempt !== undefined && session.prompts < MAX_PROMPTS && !session.signal.aborted;
  ) {
    const { flow, scopes, hasExtras } = attempt;
    // A provider may refuse on its own page, and never return. Then the next run starts differently.
    cache.writeHints(flow === 'device' ? { ...hints, unfinishedDeviceCodes } : { needsConsent: false });
    try {
      const token = tokenOf(await (flow === 'device' ? withDeviceCode : withBrowser)(session, attempt));
      const isRenewable = token.refreshToken !== undefined;
      const learned = flow === 'device' ? { unfinishedDeviceCodes: 0 } : { needsConsent: hasExtras === isRenewable };
      cache.writeHints({ ...hints, ...learned });
      const lacking = firsts[0]!.scopes.filter((name) => !scopes.includes(name));
      if (lacking.length > 0) say(`Signed in without the scopes that the provider refuses: ${lacking.join(', ')}.`);
      return token;
    } catch (error) {
      const reason = oneLine(reasonOf(error as Error));
      attempt = attempts.next(whatWasRefused(error as Error)).value;
      if (attempt !== undefined && !reasons.has(reason) && !session.signal.aborted)
        say(`Trying another way to sign in, after: ${reason}`);
      reasons.add(reason);
    }
  }
  throw new Error([...reasons].slice(0, MAX_PROMPTS).join('; '));
}

function tokenOf(tokens: Tokens, previousRefreshToken?: string): Token {
  const claims = tokens.claims();
  if (claims === undefined) throw new Error('the provider returned no ID token');
  const refreshToken = tokens.refresh_token ?? previousRefreshToken;
  return { token: tokens.id_token!, renewAt: renewalTime((claims.exp - claims.iat) * 1000), refreshToken };
}
