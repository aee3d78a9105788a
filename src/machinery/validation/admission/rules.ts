import { repeatedIndexes } from '../../../util/lists.ts';
import type { JsonObject } from '../../api/object.ts';
import type { ExpressionCompiler } from '../../cel/expressions.ts';
import { each, has, oneOf, parts, requiredText, text, texts } from '../../meta/checks.ts';
import { qualifiedNameErrors } from '../../meta/labels.ts';
import { pathSegment } from '../../meta/names.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { labelSelectorErrors } from '../shared/label-selector.ts';

/** What webhooks and policies ask for: rules, selectors, match conditions (pkg/apis/admissionregistration/validation). */

const FAILURE_POLICIES = ['Fail', 'Ignore'];
const MATCH_POLICIES = ['Equivalent', 'Exact'];
const OPERATIONS = ['*', 'CONNECT', 'CREATE', 'DELETE', 'UPDATE'];
const SCOPES = ['*', 'Cluster', 'Namespaced'];
const MAX_CONDITIONS = 64;

/** A cause where a field is none of its values; `required`: also where it is not there. */
export function choiceErrors(
  object: JsonObject,
  key: string,
  at: string,
  known: readonly string[],
  required: boolean,
): StatusCause[] {
  if (!has(object, key)) return required ? [causes.required(`${at}.${key}`)] : [];
  return oneOf(object[key], `${at}.${key}`, known);
}

export const failurePolicyErrors = (object: JsonObject, at: string, required: boolean): StatusCause[] =>
  choiceErrors(object, 'failurePolicy', at, FAILURE_POLICIES, required);

export const matchPolicyErrors = (object: JsonObject, at: string, required: boolean): StatusCause[] =>
  choiceErrors(object, 'matchPolicy', at, MATCH_POLICIES, required);

/** A cause where a wildcard stands beside others. */
function loneWildcard(values: readonly string[], at: string, others: string): StatusCause[] {
  if (values.length < 2 || !values.includes('*')) return [];
  return [causes.invalid(at, values, `if '*' is present, must not specify other ${others}`)];
}

function resourceErrors(resources: readonly string[], at: string): StatusCause[] {
  if (resources.length === 0) return [causes.required(at)];
  const out: StatusCause[] = [];
  const wholly = new Set<string>();
  const everywhere = new Set<string>();
  let isLastWithoutSubresource = false;
  for (const [i, name] of resources.entries()) {
    const where = `${at}[${i}]`;
    const slash = name.indexOf('/');
    if (name === '') out.push(causes.required(where));
    else if (slash < 0) isLastWithoutSubresource = name !== '*';
    else {
      const [resource, subresource] = [name.slice(0, slash), name.slice(slash + 1)];
      for (const [known, all] of [
        [wholly.has(resource), `${resource}/*`],
        [everywhere.has(subresource), `*/${subresource}`],
      ] as const) {
        if (known) out.push(causes.invalid(where, name, `if '${all}' is present, must not specify ${name}`));
      }
      if (subresource === '*') wholly.add(resource);
      if (resource === '*') everywhere.add(subresource);
    }
  }
  if (resources.length > 1 && resources.includes('*/*')) {
    out.push(causes.invalid(at, resources, "if '*/*' is present, must not specify other resources"));
  }
  if (resources.includes('*') && isLastWithoutSubresource) {
    const why = "if '*' is present, must not specify other resources without subresources";
    out.push(causes.invalid(at, resources, why));
  }
  return out;
}

/** Causes in a RuleWithOperations. */
export function ruleErrors(rule: JsonObject, at: string): StatusCause[] {
  const [operations, groups, versions] = ['operations', 'apiGroups', 'apiVersions'].map((key) => texts(rule, key));
  const needed = (values: readonly string[], key: string) =>
    values.length === 0 ? [causes.required(`${at}.${key}`)] : [];
  return [
    ...needed(operations!, 'operations'),
    ...loneWildcard(operations!, `${at}.operations`, 'operations'),
    ...operations!.flatMap((operation, i) => oneOf(operation, `${at}.operations[${i}]`, OPERATIONS)),
    ...needed(groups!, 'apiGroups'),
    ...loneWildcard(groups!, `${at}.apiGroups`, 'API groups'),
    ...needed(versions!, 'apiVersions'),
    ...loneWildcard(versions!, `${at}.apiVersions`, 'API versions'),
    ...versions!.flatMap((version, i) => (version === '' ? [causes.required(`${at}.apiVersions[${i}]`)] : [])),
    ...resourceErrors(texts(rule, 'resources'), `${at}.resources`),
    ...choiceErrors(rule, 'scope', at, SCOPES, false),
  ];
}

function namedRuleErrors(rule: JsonObject, at: string): StatusCause[] {
  const names = texts(rule, 'resourceNames');
  const again = repeatedIndexes(names);
  const where = (i: number) => `${at}.resourceNames[${i}]`;
  return [
    ...names.flatMap((name, i) => [
      ...each(where(i), name, pathSegment(name, false)),
      ...(again.has(i) ? [causes.duplicate(where(i), name)] : []),
    ]),
    ...ruleErrors(rule, at),
  ];
}

/** Causes in a MatchResources. */
export function matchResourcesErrors(match: JsonObject, at: string): StatusCause[] {
  return [
    ...matchPolicyErrors(match, at, true),
    ...['namespaceSelector', 'objectSelector'].flatMap((key) =>
      has(match, key) ? labelSelectorErrors(match[key], `${at}.${key}`) : [causes.required(`${at}.${key}`)],
    ),
    ...['resourceRules', 'excludeResourceRules'].flatMap((key) =>
      parts(match, key).flatMap((rule, i) => namedRuleErrors(rule, `${at}.${key}[${i}]`)),
    ),
  ];
}

/** A cause where an expression does not compile, or makes another type. */
export function expressionErrors(
  source: string,
  at: string,
  compile: (source: string) => { error?: string; internal?: boolean },
): StatusCause[] {
  const { error, internal } = compile(source);
  if (error === undefined) return [];
  return [internal === true ? causes.internal(at, error) : causes.invalid(at, source, error)];
}

/** Causes in match conditions. The compiler knows no variables of the policy. */
export function matchConditionErrors(
  conditions: readonly JsonObject[],
  at: string,
  compiler: ExpressionCompiler,
): StatusCause[] {
  const again = repeatedIndexes(conditions.map(({ name }) => text(name)));
  const out = conditions.length > MAX_CONDITIONS ? [causes.tooMany(at, conditions.length, MAX_CONDITIONS)] : [];
  for (const [i, { name, expression }] of conditions.entries()) {
    const source = text(expression).trim();
    if (source === '') out.push(causes.required(`${at}[${i}].expression`));
    else out.push(...expressionErrors(source, `${at}[${i}].expression`, (s) => compiler.compile(s, ['bool'], true)));
    out.push(...requiredText(name, `${at}[${i}].name`, qualifiedNameErrors));
    if (text(name) !== '' && again.has(i)) out.push(causes.duplicate(`${at}[${i}].name`, text(name)));
  }
  return out;
}
