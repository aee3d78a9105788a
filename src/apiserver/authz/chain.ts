import { type Features, isEnabled, withGates } from '../../machinery/api/features.ts';
import { parseAbacPolicy } from '../config/authz/abac.ts';
import type { AuthorizerConfiguration } from '../config/authz/configuration.ts';
import type { Config } from '../config/index.ts';
import type { ReviewRuntime } from '../outbound/review-client.ts';
import type { Authorizer, AuthorizerChain } from '../policy/authorizer.ts';
import { authorizeByAbac } from './abac.ts';
import { authorizeByNode } from './node.ts';
import { authorizeByRbac } from './rbac.ts';
import { WebhookAuthorizer } from './webhook/index.ts';

const rbac: Authorizer = (attributes, { bundle }) => authorizeByRbac(bundle.rbac, attributes);

function authorizerOf(
  { type, webhook }: AuthorizerConfiguration,
  abacPolicies: ReturnType<typeof parseAbacPolicy>,
  runtime: ReviewRuntime,
  now: () => Date,
  gates?: Features,
): Authorizer {
  switch (type) {
    case 'Node':
      return (attributes, { keyspace }) => authorizeByNode(attributes, keyspace, gates);
    case 'RBAC':
      return rbac;
    case 'ABAC':
      return (attributes) => authorizeByAbac(abacPolicies, attributes);
    case 'AlwaysAllow':
      return () => ({ decision: 'allow', reason: '' });
    case 'AlwaysDeny':
      return () => ({ decision: 'noOpinion', reason: 'Everything is forbidden.' });
    default: {
      if (type !== 'Webhook' || webhook === undefined) throw new TypeError(`${type} is no authorizer`);
      const peer = withGates(gates, () => new WebhookAuthorizer(webhook, runtime, () => now().getTime()));
      return (attributes) => peer.authorize(attributes);
    }
  }
}

/** Puts the name before the reason for having no opinion. The reason for a decision stays as it is. */
function withNamedReasons(name: string, authorizer: Authorizer): Authorizer {
  return async (attributes, data) => {
    const verdict = await authorizer(attributes, data);
    if (verdict.decision !== 'noOpinion' || verdict.reason === '') return verdict;
    return { ...verdict, reason: `${name}: ${verdict.reason}` };
  };
}

/** Makes the authorizers that a configuration names. Throws TypeError for one that was not checked. */
export function authorizerChain(
  { authorizers, abacPolicy }: Config['authorization'],
  runtime: ReviewRuntime,
  now: () => Date,
  gates?: Features,
): AuthorizerChain {
  const abac = parseAbacPolicy(abacPolicy);
  return {
    authorizers: authorizers.map((one) => {
      const authorizer = authorizerOf(one, abac, runtime, now, gates);
      return isEnabled(gates, 'AuthorizerNameInReasons') ? withNamedReasons(one.name, authorizer) : authorizer;
    }),
    types: authorizers.map(({ type }) => type),
    abac,
  };
}
