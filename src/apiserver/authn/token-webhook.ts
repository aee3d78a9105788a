import { mapOf, text, texts } from '../../machinery/api/fields.ts';
import { userFromJson } from '../../machinery/api/identity.ts';
import type { JsonObject } from '../../machinery/api/object.ts';
import { logLimited } from '../../protocol/platform-errors.ts';
import { ExpiringCache, hex } from '../../util/cache.ts';
import { jsonBytes } from '../../util/json-bytes.ts';
import type { Config } from '../config/index.ts';
import { ReviewError, sendReview } from '../outbound/review-client.ts';
import { apiAudiences } from './audiences.ts';
import { perConfig } from './per-config.ts';
import { TokenFault, type TokenIdentity } from './token.ts';
import type { TokenDeps } from './types.ts';

const TIMEOUT_MILLISECONDS = 30_000;
const CACHED_ANSWERS = 4096;

/** Answers by token: for how long is the configuration's. The isolate's, by configuration. */
const answersOf = perConfig(
  ({ authentication }: Config) =>
    new ExpiringCache<JsonObject>(CACHED_ANSWERS, authentication.tokenWebhook?.cacheMilliseconds ?? 0),
);

/** A name for a token and what it is asked for: a digest, so that no token is kept. */
async function keyOf(token: string, audiences: readonly string[]): Promise<string> {
  const bytes = jsonBytes([token, audiences]);
  return hex(await crypto.subtle.digest('SHA-256', bytes));
}

async function ask(token: string, audiences: readonly string[], deps: TokenDeps): Promise<JsonObject> {
  const webhook = deps.config.authentication.tokenWebhook!;
  const review = {
    apiVersion: `authentication.k8s.io/${webhook.version}`,
    kind: 'TokenReview',
    spec: { token, audiences: [...audiences] },
    status: { user: {} },
  };
  try {
    return await sendReview(review, webhook.connection, TIMEOUT_MILLISECONDS, deps);
  } catch (error) {
    if (!(error instanceof ReviewError)) throw error;
    // The webhook may say again what it was sent.
    logLimited('webhook authenticator', error.message.replaceAll(token, '<token>'), 'warn');
    throw new TokenFault(error.message);
  }
}

/**
 * Tokens that a webhook knows: it is sent a TokenReview, and its answer, yes or no, is remembered for as long as the
 * configuration says. One that fails is asked again by the next request.
 */
export async function webhookToken(
  token: string,
  audiences: readonly string[],
  deps: TokenDeps,
): Promise<TokenIdentity | undefined> {
  const { tokenWebhook } = deps.config.authentication;
  if (tokenWebhook === undefined) return undefined;
  const known = answersOf(deps.config);
  const key = await keyOf(token, audiences);
  const now = deps.now().getTime();
  let status = known.get(key, now);
  if (status === undefined) {
    status = await ask(token, audiences, deps);
    if (tokenWebhook.cacheMilliseconds > 0) known.set(key, status, now);
  }
  const given = texts(status.audiences);
  const good = (given.length === 0 ? apiAudiences(deps) : given).filter((audience) => audiences.includes(audience));
  if (good.length === 0) return undefined;
  if (status.authenticated === true) return { user: userFromJson(mapOf(status.user), 'username'), audiences: good };
  const why = text(status.error);
  if (why !== '') throw new TokenFault(why);
  return undefined;
}
