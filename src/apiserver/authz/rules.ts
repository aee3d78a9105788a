import type { UserInfo } from '../../machinery/api/identity.ts';
import type { JsonObject } from '../../machinery/api/object.ts';
import { aggregate } from '../../util/go-strings.ts';
import type { AuthorizationData } from '../policy/authorizer.ts';
import { isAbout } from './abac.ts';
import { nodeOf } from './node.ts';
import { grantsFor, missingRole } from './rbac.ts';

/** Rules and what is wrong with them. */
interface Rules {
  resourceRules: JsonObject[];
  nonResourceRules: JsonObject[];
  faults: string[];
  /** Whether some authorizer cannot tell all that it would allow. */
  incomplete: boolean;
}

function addAbac(rules: Rules, user: UserInfo, namespace: string, { chain }: AuthorizationData): void {
  for (const policy of chain.abac) {
    const { namespace: wanted, readonly, apiGroup, resource, nonResourcePath } = policy;
    if (!isAbout(policy, user) || (wanted !== '*' && wanted !== namespace)) continue;
    const verbs = readonly ? ['get', 'list', 'watch'] : ['*'];
    if (resource !== '') rules.resourceRules.push({ verbs, apiGroups: [apiGroup], resources: [resource] });
    if (nonResourcePath !== '') rules.nonResourceRules.push({ verbs, nonResourceURLs: [nonResourcePath] });
  }
}

/** Each binding lists its role again, so the result is not bounded by the size of the policy. */
const MAX_LENGTH = 3 << 20;

function addRbac(rules: Rules, user: UserInfo, namespace: string, { bundle }: AuthorizationData): void {
  let length = 0;
  for (const grant of grantsFor(bundle.rbac, user, namespace)) {
    if (grant.rules === undefined) rules.faults.push(missingRole(grant.binding));
    for (const rule of grant.rules ?? []) length += JSON.stringify(rule).length;
    if (length > MAX_LENGTH) {
      rules.faults.push('too many rules to list');
      rules.incomplete = true;
      return;
    }
    for (const { verbs, apiGroups, resources, resourceNames, nonResourceURLs } of grant.rules ?? []) {
      const names = resourceNames.length === 0 ? {} : { resourceNames };
      if (resources.length > 0) rules.resourceRules.push({ verbs, apiGroups, resources, ...names });
      if (nonResourceURLs.length > 0) rules.nonResourceRules.push({ verbs, nonResourceURLs });
    }
  }
}

const unable = (authorizer: string) => `${authorizer} authorizer does not support user rule resolution`;

/**
 * Status of a SelfSubjectRulesReview: what the authorizers that can tell would allow a user in a namespace, in the order
 * that they are asked.
 */
export function rulesOf(user: UserInfo, namespace: string, data: AuthorizationData): JsonObject {
  const rules: Rules = { resourceRules: [], nonResourceRules: [], faults: [], incomplete: false };
  const cannotTell = (authorizer: string) => {
    rules.faults.push(unable(authorizer));
    rules.incomplete = true;
  };
  for (const type of data.chain.types) {
    if (type === 'Node' && nodeOf(user) !== undefined) cannotTell('node');
    else if (type === 'Webhook') cannotTell('webhook');
    else if (type === 'RBAC') addRbac(rules, user, namespace, data);
    else if (type === 'ABAC') addAbac(rules, user, namespace, data);
    else if (type === 'AlwaysAllow') {
      rules.resourceRules.push({ verbs: ['*'], apiGroups: ['*'], resources: ['*'] });
      rules.nonResourceRules.push({ verbs: ['*'], nonResourceURLs: ['*'] });
    }
  }
  const { faults, ...told } = rules;
  return { ...told, ...(faults.length === 0 ? {} : { evaluationError: aggregate(faults) }) };
}
