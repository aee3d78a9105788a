import { mapOf, text, texts } from '../../../machinery/api/fields.ts';
import { userToJson } from '../../../machinery/api/identity.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { badRequest, StatusError } from '../../../machinery/status/status.ts';
import { anonymous } from '../../authn/anonymous.ts';
import { apiAudiences } from '../../authn/audiences.ts';
import { authenticateToken } from '../../authn/bearer.ts';
import { TokenFault, type TokenIdentity } from '../../authn/token.ts';
import type { Config } from '../../config/index.ts';
import type { RequestContext } from '../../context/context.ts';

const API_VERSION = 'authentication.k8s.io/v1';

/** SelfSubjectReview: who the server thinks the asker is; all of the body is ignored. */
export async function selfSubjectReview(ctx: RequestContext): Promise<KubeObject> {
  return {
    kind: 'SelfSubjectReview',
    apiVersion: API_VERSION,
    metadata: { creationTimestamp: `${ctx.now().toISOString().slice(0, 19)}Z` },
    status: { userInfo: userToJson(ctx.user) },
  };
}

const reasonOf = (fault?: TokenFault) =>
  fault === undefined ? 'invalid bearer token' : `[invalid bearer token, ${fault.message}]`;

/**
 * Who a token is, as if it had come after `Bearer ` in a request: a word of its own ends it, and where a space comes first
 * there is none, which is the anonymous user. `error` says why it is nobody.
 */
async function identityOf(
  config: Config,
  ctx: RequestContext,
  sent: string,
  audiences: string[],
): Promise<Required<TokenIdentity> | { error?: string }> {
  const { tenant, now, outbound, sleep } = ctx;
  // A review reads nothing passively, and all of it under the policy that allowed it.
  const guarded = { records: ctx.keyspace, policy: ctx.policy.bare.policy };
  const keyspace = { ...ctx.policy.bare, ...guarded, passive: guarded };
  const deps = { config, tenant, keyspace, now, outbound, sleep, loopbackFetch: ctx.loopbackFetch };
  const [token = ''] = sent.trimEnd().split(' ');
  try {
    if (token === '') return { user: anonymous({ config, path: '' }).user, audiences };
    const identity = await authenticateToken(token, audiences, deps);
    if (identity === undefined) return { error: reasonOf() };
    const own = new Set(apiAudiences(deps));
    return { user: identity.user, audiences: identity.audiences ?? audiences.filter((a) => own.has(a)) };
  } catch (error) {
    if (error instanceof TokenFault) return { error: reasonOf(error) };
    if (token === '' && error instanceof StatusError) return {};
    throw error;
  }
}

/** TokenReview: who a token is and for which of the audiences it is good; a bad one is told in `status.error`. */
export async function tokenReview(config: Config, ctx: RequestContext, body: KubeObject): Promise<KubeObject> {
  const spec = mapOf(body.spec);
  const token = text(spec.token);
  if (token === '') throw badRequest('token is required for TokenReview in authentication');
  const asked = texts(spec.audiences);
  const audiences = asked.length === 0 ? apiAudiences({ config }) : asked;
  const found = await identityOf(config, ctx, token, audiences);
  // What the sender put into the status stays where nothing takes its place.
  const { authenticated: _, ...sent } = mapOf(body.status);
  const status =
    'user' in found
      ? { ...sent, authenticated: true, user: userToJson(found.user), audiences: found.audiences }
      : { user: {}, ...sent, ...found };
  return { ...body, status };
}
