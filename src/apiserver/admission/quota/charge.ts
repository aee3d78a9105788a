import type { Features } from '../../../machinery/api/features.ts';
import { mapOf, objects, text, texts } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { compareQuantities } from '../../../machinery/api/quantity.ts';
import {
  add,
  growth,
  listOf,
  only,
  type ResourceList,
  sameList,
  showList,
  withoutZeros,
} from '../../../machinery/api/resource-lists.ts';
import { firstByKey } from '../../../util/lists.ts';
import type { Evaluator, ScopeRequirement, Write } from './evaluator.ts';

/** The requirements that a quota's scopes are. */
function scopesOf({ spec }: KubeObject): ScopeRequirement[] {
  const { scopes, scopeSelector } = mapOf(spec);
  return [
    ...texts(scopes).map((scopeName) => ({ scopeName, operator: 'Exists', values: [] })),
    ...objects(mapOf(scopeSelector).matchExpressions).map(({ scopeName, operator, values }) => ({
      scopeName: text(scopeName),
      operator: text(operator),
      values: texts(values),
    })),
  ];
}

/** Whether an object is in every scope of a quota. */
export const isInScopes = (evaluator: Evaluator, quota: KubeObject, object: KubeObject): boolean => {
  // Without values, a scope has the same result each time it is named, and may take a pass over the object.
  const distinct = firstByKey(scopesOf(quota), (one) => (one.values.length === 0 ? one.scopeName + one.operator : one));
  return [...distinct.values()].every((requirement) => evaluator.inScope(requirement, object));
};

/** The limits of a quota that are in force. */
const hardOf = (quota: KubeObject): ResourceList => listOf(mapOf(quota.status).hard);
const usedOf = (quota: KubeObject): ResourceList => listOf(mapOf(quota.status).used);

const countedBy = (evaluator: Evaluator, quota: KubeObject): string[] =>
  Object.keys(hardOf(quota)).filter(evaluator.counts).sort();

const matches = (evaluator: Evaluator, quota: KubeObject, object: KubeObject): boolean =>
  countedBy(evaluator, quota).length > 0 && isInScopes(evaluator, quota, object);

/**
 * What quotas say to a write: who would be charged what, or why not. `isFault`: upstream answers 500 with the reason
 * alone.
 */
export type Assessment =
  { refusal: string; isFault?: boolean } | { charges: { quota: KubeObject; used: ResourceList }[] };

/** Something that may be used only where a quota counts it, by parts of its name or by scope. */
export interface Limited {
  apiGroup: string;
  resource: string;
  matchContains: readonly string[];
  matchScopes: readonly ScopeRequirement[];
}

/** Why a quota cannot count an object, if it cannot. */
function fault(evaluator: Evaluator, quota: KubeObject, object: KubeObject): string | undefined {
  const name = quota.metadata.name ?? '';
  const counted = countedBy(evaluator, quota);
  const lacking = evaluator.lacks?.(counted, object);
  if (lacking !== undefined) return `failed quota: ${name}: ${lacking}`;
  const used = usedOf(quota);
  if (counted.every((entry) => Object.hasOwn(used, entry))) return undefined;
  return `status unknown for quota: ${name}, resources: ${counted.join(',')}`;
}

/** What a write counts for more than before, for one quota. */
function more({ evaluator, write: { object, old }, now, gates }: Question, quota: KubeObject): ResourceList {
  const usage = evaluator.usage(object, now, gates);
  if (old === undefined || !matches(evaluator, quota, old)) return withoutZeros(usage);
  return growth(usage, evaluator.usage(old, now, gates));
}

function exceeded(quota: KubeObject, asked: ResourceList, next: ResourceList): string | undefined {
  const hard = hardOf(quota);
  const names = Object.keys(asked).filter((name) => compareQuantities(next[name]!, hard[name]!) > 0);
  if (names.length === 0) return undefined;
  const parts = { requested: asked, used: usedOf(quota), limited: hard };
  const told = Object.entries(parts).map(([word, list]) => `${word}: ${showList(only(list, names))}`);
  return `exceeded quota: ${quota.metadata.name}, ${told.join(', ')}`;
}

const showScope = ({ scopeName, operator, values }: ScopeRequirement): string =>
  `{${scopeName} ${operator} [${values.join(' ')}]}`;

/** Why a write may not use what is limited and counted by none of the quotas, if it does. */
function uncovered(
  question: Question,
  concerned: readonly KubeObject[],
  limited: readonly Limited[],
): Assessment | undefined {
  const { evaluator, quotas, write, now, gates } = question;
  const { object, old, resource } = write;
  const usage = evaluator.usage(object, now, gates);
  const grown =
    concerned.length > 0
      ? concerned.map((quota) => more(question, quota))
      : [old === undefined ? withoutZeros(usage) : growth(usage, evaluator.usage(old, now, gates))];
  if (grown.every((list) => Object.keys(list).length === 0)) return undefined;
  const parts = limited
    .filter((one) => one.apiGroup === resource.group && one.resource === resource.resource)
    .flatMap(({ matchContains }) => matchContains);
  const used = Object.keys(withoutZeros(usage)).filter((name) => parts.some((part) => name.includes(part)));
  const counted = new Set(concerned.flatMap((quota) => countedBy(evaluator, quota)));
  const missing = used.filter((name) => !counted.has(name)).sort();
  if (missing.length > 0) return { refusal: `insufficient quota to consume: ${missing.join(',')}` };
  const inScope = (requirement: ScopeRequirement) => evaluator.inScope(requirement, object);
  const covered = new Set(
    quotas
      .flatMap(scopesOf)
      .filter(inScope)
      .map(({ scopeName }) => scopeName),
  );
  const scopes = limited
    .flatMap(({ matchScopes }) => matchScopes)
    .filter((scope) => inScope(scope) && !covered.has(scope.scopeName));
  if (scopes.length === 0) return undefined;
  return { refusal: `insufficient quota to match these scopes: [${scopes.map(showScope).join(' ')}]`, isFault: true };
}

/** What is decided: a write to the objects of an evaluator, in a namespace with these quotas. */
interface Question {
  evaluator: Evaluator;
  quotas: readonly KubeObject[];
  write: Write & { resource: { group: string; resource: string } };
  now: Date;
  gates: Features | undefined;
}

/** Decides a write by the quotas of its namespace as they are, and by what may be used only with one. */
export function assess(question: Question, limited: readonly Limited[]): Assessment {
  const { evaluator, quotas, write, now, gates } = question;
  const concerned = quotas.filter((quota) => matches(evaluator, quota, write.object));
  for (const quota of concerned) {
    const refusal = fault(evaluator, quota, write.object);
    if (refusal !== undefined) return { refusal };
  }
  const negative = Object.entries(evaluator.usage(write.object, now, gates)).filter(
    ([, v]) => compareQuantities(v, '0') < 0,
  );
  if (concerned.length > 0 && negative.length > 0) {
    return {
      refusal: `quota usage is negative for resource(s): ${negative
        .map(([name]) => name)
        .sort()
        .join(',')}`,
    };
  }
  const lacking = limited.length === 0 ? undefined : uncovered(question, concerned, limited);
  if (lacking !== undefined) return lacking;
  const charges: { quota: KubeObject; used: ResourceList }[] = [];
  for (const quota of concerned) {
    const asked = only(more(question, quota), Object.keys(hardOf(quota)));
    const used = add(usedOf(quota), asked);
    const isLimited = write.subresource !== 'status' || evaluator.limitsStatus;
    const refusal = isLimited ? exceeded(quota, asked, used) : undefined;
    if (refusal !== undefined) return { refusal };
    const isDependent = evaluator.dependentEntries?.some((name) => Object.hasOwn(used, name));
    if (isDependent || !sameList(used, usedOf(quota))) charges.push({ quota, used });
  }
  return { charges };
}
