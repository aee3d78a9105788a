import type { UserInfo } from '../../machinery/api/identity.ts';
import type { AbacPolicy } from '../config/authz/abac.ts';
import type { Attributes, Verdict } from '../policy/authorizer.ts';
import { pathMatches } from './rbac.ts';

/** Whether a policy is about a user: both its user and its group are, as far as it names them. */
export function isAbout(policy: AbacPolicy, user: UserInfo): boolean {
  const { user: name, group } = policy;
  if (name === '' && group === '') return false;
  if (name !== '' && name !== user.name) return false;
  return group === '' || user.groups.includes(group);
}

/** Reading, also as somebody else: constrained impersonation asks for it by a verb of its own. */
const READING = /^(impersonate-on:[^:]+:)?(get|list|watch)$/;

const matches = (pattern: string, value: string) => pattern === '*' || pattern === value;

function allows(policy: AbacPolicy, a: Attributes): boolean {
  if (!isAbout(policy, a.user) || (policy.readonly && !READING.test(a.verb))) return false;
  if (!a.isResourceRequest) return pathMatches(policy.nonResourcePath, a.path);
  return (
    matches(policy.namespace, a.namespace) && matches(policy.resource, a.resource) && matches(policy.apiGroup, a.group)
  );
}

/** The ABAC authorizer: allows what some line allows, and has no opinion else. */
export function authorizeByAbac(policies: readonly AbacPolicy[], attributes: Attributes): Verdict {
  const allowed = policies.some((policy) => allows(policy, attributes));
  return allowed ? { decision: 'allow', reason: '' } : { decision: 'noOpinion', reason: 'No policy matched.' };
}
