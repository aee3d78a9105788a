/** The routes that sign a browser in to the console and out again. */

import * as v from 'valibot';
import type { RequestContext } from '../../apiserver/context/context.ts';
import { readJson, respondJson } from '../../apiserver/context/json-body.ts';
import type { RequestPolicy } from '../../apiserver/policy/guard.ts';
import type { IssuedCredential } from '../../apiserver/policy/issued-credentials.ts';
import type { AppDeps, PathHandler } from '../../apiserver/routes/deps.ts';
import type { SignInLink } from '../../apiserver/tenants/sign-in.ts';
import { ANONYMOUS } from '../../machinery/api/identity.ts';
import { forbiddenPath, tooManyRequests } from '../../machinery/status/status.ts';
import { TokenBucket } from '../../util/token-bucket.ts';
import { ownIdentityError } from '../credentials/login.ts';
import { closeSession, createLink, linkEntries, openSession } from '../credentials/sign-in.ts';
import type { PolicyStore } from '../credentials/store.ts';

const LINK_BURST = 20;
const LINK_SECONDS = 5;
/** Each link changes the policy of the whole cluster, so a user without any rights may not repeat that at will. */
const budgets = new WeakMap<IssuedCredential, TokenBucket>();

function spendBudget(credential: IssuedCredential, now: Date): void {
  const budget = budgets.get(credential) ?? new TokenBucket(LINK_BURST, LINK_SECONDS * 1000);
  budgets.set(credential, budget);
  if (!budget.take(now.getTime())) throw tooManyRequests('too many sign-in links, please try again', LINK_SECONDS);
}

function storeOf({ now }: RequestContext, policy: RequestPolicy, { config }: AppDeps): PolicyStore {
  return { config, keyspace: policy.bare, now: now() };
}

export const serveLink: PathHandler = async (ctx, policy, deps) =>
  respondJson(await linkForCaller(ctx, policy, storeOf(ctx, policy, deps)), 201);

export const serveSignIn: PathHandler = async (ctx, policy, deps) => {
  const { issued } = policy;
  if (issued?.link === undefined) throw forbiddenPath('this is not the code of a sign-in link: run "gunwale console"');
  return respondJson(await openSession(storeOf(ctx, policy, deps), issued), 201);
};

export const serveSignOut: PathHandler = async (ctx, policy, deps) => {
  const { issued } = policy;
  if (!issued?.session) throw forbiddenPath('this is not the credential of a console session');
  await closeSession(storeOf(ctx, policy, deps), issued);
  return respondJson({});
};

async function linkForCaller(
  { request, user }: RequestContext,
  policy: RequestPolicy,
  store: PolicyStore,
): Promise<SignInLink> {
  const { issued } = policy;
  const times = await readJson(request, v.strictObject(linkEntries));
  if (user.name === ANONYMOUS) throw forbiddenPath('a sign-in link needs a user, and this request has no credentials');
  if (request.headers.get('impersonate-user') !== null) throw forbiddenPath('a sign-in link cannot impersonate');
  if (issued?.session || (issued?.node ?? issued?.join) !== undefined)
    throw forbiddenPath('the credential of a console session or a node cannot create sign-in links');
  const identity = { user: user.name, groups: user.groups.filter((group) => group !== 'system:authenticated') };
  const error = ownIdentityError(identity.user, identity.groups);
  if (error !== undefined)
    throw forbiddenPath(`your user name and groups do not fit a sign-in link (${error}): sign in with a token`);
  if (issued !== undefined) spendBudget(issued, store.now);
  await policy.confirm();
  return createLink(store, { ...identity, issuedBy: user.name, ...times }, issued);
}
