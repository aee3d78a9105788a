import type { RequestInfo, UserInfo } from '../../machinery/api/identity.ts';
import { forbidden, type StatusError } from '../../machinery/status/status.ts';
import type { Attributes } from '../policy/authorizer.ts';
import { type FieldRequirement, parseFieldTerms, parseLabelSelector, unlessMalformed } from '../request/selectors.ts';

/** The attributes of a request. */
export function attributesOf(user: UserInfo, info: RequestInfo): Attributes {
  const { verb, isResourceRequest, path, group, version, resource, subresource, namespace, name } = info;
  const { fieldSelector: fields, labelSelector: labels } = info;
  return {
    user,
    verb,
    isResourceRequest,
    path,
    group,
    version,
    resource,
    subresource,
    namespace,
    name,
    ...(fields === '' ? {} : { fieldSelector: fieldRequirements(fields) }),
    ...(labels === '' ? {} : { labelSelector: unlessMalformed(parseLabelSelector, labels) ?? [] }),
  };
}

/** Empty for a malformed selector, which limits nothing. */
export const fieldRequirements = (selector: string): FieldRequirement[] =>
  unlessMalformed(parseFieldTerms, selector) ?? [];

const escapes: Record<string, string> = { '&': '&amp;', '<': '&lt;', '>': '&gt;' };
const quote = (s: string) => JSON.stringify(s);

function describe(a: Attributes): string {
  const who = `User ${quote(a.user.name)} cannot ${a.verb}`;
  if (!a.isResourceRequest) return `${who} path ${quote(a.path)}`;
  const resource = a.subresource === '' ? a.resource : `${a.resource}/${a.subresource}`;
  const scope = a.namespace === '' ? 'at the cluster scope' : `in the namespace ${quote(a.namespace)}`;
  return `${who} resource ${quote(resource)} in API group ${quote(a.group)} ${scope}`;
}

/** The 403 of a refused request, in the words that clients know; `reason` may be empty. */
export function forbiddenError(a: Attributes, reason: string): StatusError {
  const text = describe(a).replace(/[&<>]/g, (c) => escapes[c]!);
  const why = reason === '' ? text : `${text}: ${reason}`;
  return forbidden(
    { group: a.group, name: a.isResourceRequest ? a.resource : '' },
    a.isResourceRequest ? a.name : '',
    why,
  );
}
