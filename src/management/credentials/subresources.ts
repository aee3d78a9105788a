/** `clusters/NAME/kubeconfig` issues a credential and `console` a sign-in link; `credentials` lists and revokes them. */

import * as v from 'valibot';
import { readJson, respondJson } from '../../apiserver/context/json-body.ts';
import { Tunnels } from '../../apiserver/nodes/tunnel.ts';
import type { CredentialFields } from '../../apiserver/policy/issued-credentials.ts';
import type { CredentialRequest, KubeconfigResponse } from '../../apiserver/tenants/credentials.ts';
import { badRequest } from '../../machinery/status/status.ts';
import { revokeInSystem } from '../nodes/revocation.ts';
import type { Subresource, SubresourceRequest } from '../operations.ts';
import { issuerName } from './allowance.ts';
import { createLink, linkEntries, secondsUpTo } from './sign-in.ts';
import { issueCredential, listCredentials, revokeCredentials, type Selector, validity } from './store.ts';

const DAY_SECONDS = 24 * 3600;
const MAX_DAYS = 3650;
const MAX_IDENTITY_BYTES = 1024;
const MAX_GROUPS = 32;

/** Names are forwarded in headers, which cannot hold control characters and lose outer spaces. */
export const identityName: v.GenericSchema<string> = v.pipe(
  v.string(),
  v.nonEmpty('must not be empty'),
  v.regex(/^\P{Cc}*$/u, 'must not contain control characters'),
  v.check((text) => text === text.trim(), 'must not begin or end with a space'),
);

export const lifetimeSchema = secondsUpTo(MAX_DAYS * DAY_SECONDS, `${MAX_DAYS} days`);

const identityEntries = {
  user: v.optional(identityName),
  groups: v.optional(v.pipe(v.array(identityName), v.maxLength(MAX_GROUPS, `at most ${MAX_GROUPS} are allowed`))),
};

type Identity = Pick<CredentialRequest, 'user' | 'groups'>;

const fitting = <T extends Identity>(schema: v.GenericSchema<unknown, T>): v.GenericSchema<unknown, T> =>
  v.pipe(
    schema,
    v.check(
      ({ user = '', groups = [] }) => new TextEncoder().encode(user + groups.join('')).length <= MAX_IDENTITY_BYTES,
      `user and groups may have ${MAX_IDENTITY_BYTES} bytes in all`,
    ),
  );

const requestSchema = fitting(
  v.strictObject({ ...identityEntries, expirationSeconds: v.optional(lifetimeSchema, DAY_SECONDS) }),
);
const linkSchema = fitting(v.strictObject({ ...identityEntries, ...linkEntries }));

const identityOf = ({ user, groups }: Identity): Required<Identity> =>
  user === undefined && groups === undefined
    ? { user: 'kubernetes-admin', groups: ['system:masters'] }
    : { user: user ?? 'kubernetes-user', groups: [...new Set(groups)] };

/** Issues a credential in the name of the request's user. */
export function issueFor(
  { tenant, deployment, user: issuer }: Pick<SubresourceRequest, 'tenant' | 'deployment' | 'user'>,
  fields: Pick<CredentialFields, 'user' | 'groups' | 'join' | 'host' | 'parent'>,
  expirationSeconds: number,
): Promise<KubeconfigResponse> {
  const now = deployment.now();
  const info = { ...fields, ...validity(now, expirationSeconds * 1000), issuedBy: issuerName(issuer.name) };
  const issuing = issueCredential(tenant, info, now);
  // Other policy writes may share its batch, so it must outlast a client that leaves.
  deployment.keep(issuing.catch(() => undefined));
  return issuing;
}

export const kubeconfig: Subresource = {
  async POST(call) {
    const { expirationSeconds, ...identity } = await readJson(call.request, requestSchema);
    return respondJson(await issueFor(call, identityOf(identity), expirationSeconds), 201);
  },
};

export const consoleLink: Subresource = {
  async POST({ request, tenant, deployment, user }) {
    const wanted = await readJson(request, linkSchema);
    const store = { config: await tenant.config(), keyspace: tenant.view(), now: deployment.now() };
    return respondJson(await createLink(store, { ...wanted, ...identityOf(wanted), issuedBy: user.name }), 201);
  },
};

function selectorOf(query: URLSearchParams): Selector {
  const given = [...query].filter(([name]) => ['id', 'user', 'all'].includes(name));
  const [name, value] = given.length === 1 ? given[0]! : [];
  if (name === 'all' && value === 'true') return () => true;
  if ((name === 'id' || name === 'user') && value) return (credential) => credential[name] === value;
  throw badRequest('select the credentials to revoke by exactly one of id=ID, user=USER and all=true');
}

export const credentials: Subresource = {
  GET: async ({ tenant, deployment }) => respondJson({ items: await listCredentials(tenant, deployment.now()) }),
  async DELETE({ tenant, deployment, url }) {
    const selects = selectorOf(url.searchParams);
    if (tenant.ref.name === 'system')
      return respondJson(await revokeInSystem({ deployment, tenant }, selects, url.searchParams.has('all')));
    const tunnels = new Tunnels(deployment.env, tenant.ref.uid);
    return respondJson(await revokeCredentials(tenant, selects, deployment.now(), tunnels));
  },
};
