/** The token that identifies the user to cluster `system`. */
import { UsageError } from '../../local/usage.ts';
import { isFresh, renewalTime, type Token, TokenCache } from './cache.ts';
import type { PluginFlags } from './flags.ts';
import { jobToken } from './github-actions.ts';

/** GitHub's tokens last about five minutes. */
const JOB_TOKEN_MS = 120_000;
const ID_TOKEN = 'id-token';

export interface Identity {
  cache: TokenCache;
  /** Call it while the cache is locked. `rejected` is a token that must not be returned again. */
  token(rejected?: Token): Promise<Token & { isCached?: true }>;
}

export function identityOf(flags: PluginFlags): Identity {
  const { GITHUB_ACTIONS, ACTIONS_ID_TOKEN_REQUEST_URL } = process.env;
  const isJob = GITHUB_ACTIONS === 'true' || Boolean(ACTIONS_ID_TOKEN_REQUEST_URL);
  return flags.flow === 'github-actions' || (flags.flow === 'auto' && isJob) ? job(flags) : person(flags);
}

function job({ clientId, audience = clientId }: PluginFlags): Identity {
  if (audience === undefined) throw new UsageError("GitHub Actions' token needs --audience.");
  const { ACTIONS_ID_TOKEN_REQUEST_URL, ACTIONS_ID_TOKEN_REQUEST_TOKEN } = process.env;
  return {
    // Jobs of different repositories can share a runner.
    cache: new TokenCache([ACTIONS_ID_TOKEN_REQUEST_URL, ACTIONS_ID_TOKEN_REQUEST_TOKEN, audience]),
    token: async () => ({ token: await jobToken(audience), renewAt: renewalTime(JOB_TOKEN_MS) }),
  };
}

function person(flags: PluginFlags): Identity {
  const { issuer, issuerCaData, clientId, scope } = flags;
  if (issuer === undefined && flags.audience !== undefined)
    throw new UsageError('This kubeconfig works only in GitHub Actions: it names no OIDC provider for people.');
  if (issuer === undefined || clientId === undefined)
    throw new UsageError('Signing in needs --issuer and --client-id.');
  const cache = new TokenCache([issuer, issuerCaData, clientId, scope]);
  return {
    cache,
    async token(rejected) {
      const cached = cache.read(ID_TOKEN);
      const refreshToken = cached?.refreshToken;
      if (isFresh(cached) && cached.token !== rejected?.token) return { ...cached, isCached: true };
      const { signIn } = await import('./oidc.ts');
      return cache.write(ID_TOKEN, await signIn({ ...flags, issuer, clientId }, cache, refreshToken));
    },
  };
}
