import { integerFault } from '../../../util/go-numbers.ts';
import { repeatedIndexes } from '../../../util/lists.ts';
import { isOn } from '../../api/features.ts';
import type { JsonObject } from '../../api/object.ts';
import { each, has, integer, oneOf, part, parts, text, texts, textsAt } from '../../meta/checks.ts';
import { labelValueErrors, qualifiedNameErrors } from '../../meta/labels.ts';
import { dnsLabelErrors } from '../../meta/names.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { labelSelectorErrors } from '../shared/label-selector.ts';
import { nodeSelectorErrors, nodeSelectorTermErrors } from '../shared/node-selector.ts';

const REQUIRED = 'requiredDuringSchedulingIgnoredDuringExecution';
const PREFERRED = 'preferredDuringSchedulingIgnoredDuringExecution';
const EFFECTS = ['NoSchedule', 'PreferNoSchedule', 'NoExecute'];

function weightErrors({ weight }: JsonObject, at: string): StatusCause[] {
  const value = integer(weight);
  return value > 0 && value <= 100 ? [] : [causes.invalid(`${at}.weight`, value, 'must be in the range 1-100')];
}

function nodeAffinityErrors(affinity: JsonObject, at: string): StatusCause[] {
  const required = has(affinity, REQUIRED) ? nodeSelectorErrors(part(affinity, REQUIRED), `${at}.${REQUIRED}`) : [];
  const preferred = parts(affinity, PREFERRED).flatMap((term, i) => [
    ...weightErrors(term, `${at}.${PREFERRED}[${i}]`),
    ...nodeSelectorTermErrors(part(term, 'preference'), `${at}.${PREFERRED}[${i}].preference`, false),
  ]);
  return [...required, ...preferred];
}

const BOTH = 'exists in both matchLabelKeys and';

/** Causes in the keys whose values a selector takes from the pod itself. */
function labelKeyErrors(term: JsonObject, at: string): StatusCause[] {
  const selector = has(term, 'labelSelector') ? part(term, 'labelSelector') : undefined;
  const out = ['matchLabelKeys', 'mismatchLabelKeys'].flatMap((list) => {
    const keys = texts(term, list);
    if (keys.length > 0 && selector === undefined) {
      return [causes.forbidden(`${at}.${list}`, 'must not be specified when labelSelector is not set')];
    }
    return keys.flatMap((key, i) => each(`${at}.${list}[${i}]`, key, qualifiedNameErrors(key)));
  });
  const keys = texts(term, 'matchLabelKeys');
  const seen = new Set(Object.keys(part(selector ?? {}, 'matchLabels')));
  const lastIndexes = new Map(keys.map((key, i) => [key, i]));
  for (const expression of parts(selector ?? {}, 'matchExpressions')) {
    const key = text(expression.key);
    const index = lastIndexes.get(key) ?? -1;
    if (index >= 0 && seen.has(key)) out.push(causes.invalid(`${at}[${index}]`, key, `${BOTH} labelSelector`));
    seen.add(key);
  }
  const others = new Set(texts(term, 'mismatchLabelKeys'));
  for (const [i, key] of keys.entries()) {
    if (!others.has(key)) continue;
    out.push(causes.invalid(`${at}.matchLabelKeys[${i}]`, key, `${BOTH} mismatchLabelKeys`));
  }
  return out;
}

function podTermErrors(term: JsonObject, at: string): StatusCause[] {
  const key = text(term.topologyKey);
  return [
    ...labelSelectorErrors(term.labelSelector, `${at}.labelSelector`),
    ...labelSelectorErrors(term.namespaceSelector, `${at}.namespaceSelector`),
    ...texts(term, 'namespaces').flatMap((name) => each(`${at}.namespace`, name, dnsLabelErrors(name))),
    ...labelKeyErrors(term, at),
    ...(key === '' ? [causes.required(`${at}.topologyKey`, 'can not be empty')] : []),
    ...each(`${at}.topologyKey`, key, qualifiedNameErrors(key)),
  ];
}

function podAffinityErrors(affinity: JsonObject, at: string): StatusCause[] {
  const required = parts(affinity, REQUIRED).flatMap((term, i) => podTermErrors(term, `${at}.${REQUIRED}[${i}]`));
  const preferred = parts(affinity, PREFERRED).flatMap((term, i) => [
    ...weightErrors(term, `${at}.${PREFERRED}[${i}]`),
    ...podTermErrors(part(term, 'podAffinityTerm'), `${at}.${PREFERRED}[${i}].podAffinityTerm`),
  ]);
  return [...required, ...preferred];
}

/** Causes in the affinities of a pod, whose spec is at a path. */
export function affinityErrors(spec: JsonObject, path: string): StatusCause[] {
  const affinity = part(spec, 'affinity');
  const at = `${path}.affinity`;
  return [
    ...nodeAffinityErrors(part(affinity, 'nodeAffinity'), `${at}.nodeAffinity`),
    ...podAffinityErrors(part(affinity, 'podAffinity'), `${at}.podAffinity`),
    ...podAffinityErrors(part(affinity, 'podAntiAffinity'), `${at}.podAntiAffinity`),
  ];
}

export const isComparison = ({ operator }: JsonObject): boolean => operator === 'Lt' || operator === 'Gt';

/** Empty for a value that `Gt` and `Lt` can compare. */
export function comparedValueErrors(value: string): string[] {
  const form = value === '' ? 'must be non-empty' : 'must be a valid decimal integer in canonical form';
  const parseError = integerFault(value, 64);
  return [...(/^(0|-?[1-9]\d*)$/.test(value) ? [] : [form]), ...(parseError === undefined ? [] : [parseError])];
}

function tolerationError(toleration: JsonObject, at: string, mayCompare: boolean): StatusCause[] {
  const [operator, value] = [text(toleration.operator), text(toleration.value)];
  const here = `${at}.operator`;
  if (operator === '' || operator === 'Equal') {
    const errors = labelValueErrors(value);
    return errors.length === 0 ? [] : [causes.invalid(here, value, errors.join(';'))];
  }
  if (operator === 'Exists') {
    return value === '' ? [] : [causes.invalid(here, value, "value must be empty when `operator` is 'Exists'")];
  }
  const numeric = isComparison(toleration);
  if (numeric && mayCompare) return each(`${at}.value`, value, comparedValueErrors(value));
  return [causes.notSupported(here, operator, numeric ? ['Equal', 'Exists', 'Lt', 'Gt'] : ['Equal', 'Exists'])];
}

/** Causes in tolerations, whose list is at a path. Only those of pods may ever compare numbers. */
export function tolerationErrors(
  tolerations: readonly JsonObject[],
  path: string,
  mayCompare = isOn('TaintTolerationComparisonOperators'),
): StatusCause[] {
  return tolerations.flatMap((toleration, i) => {
    const at = `${path}[${i}]`;
    const [key, operator, effect] = [text(toleration.key), text(toleration.operator), text(toleration.effect)];
    const out = key === '' ? [] : each(`${at}.key`, key, qualifiedNameErrors(key));
    if (key === '' && operator !== 'Exists') {
      const why = 'operator must be Exists when `key` is empty, which means "match all values and all keys"';
      out.push(causes.invalid(`${at}.operator`, operator, why));
    }
    if (has(toleration, 'tolerationSeconds') && effect !== 'NoExecute') {
      const why = "effect must be 'NoExecute' when `tolerationSeconds` is set";
      out.push(causes.invalid(`${at}.effect`, effect, why));
    }
    out.push(...tolerationError(toleration, at, mayCompare));
    return effect === '' ? out : [...out, ...oneOf(effect, `${at}.effect`, EFFECTS, false)];
  });
}

const positive = (value: number, at: string) =>
  value > 0 ? [] : [causes.invalid(at, value, 'must be greater than zero')];

/** Whether the selector of a spread constraint names a label. */
export function selectedKeys(constraint: JsonObject): Set<string> {
  const selector = part(constraint, 'labelSelector');
  return new Set([
    ...Object.keys(part(selector, 'matchLabels')),
    ...textsAt(parts(selector, 'matchExpressions'), 'key'),
  ]);
}

/** Where `matchLabelKeys` are not merged into the selector, it must not name them at all. */
function unmergedKeyErrors(constraint: JsonObject, path: string): StatusCause[] {
  const [keys, at] = [texts(constraint, 'matchLabelKeys'), `${path}.matchLabelKeys`];
  const selected = selectedKeys(constraint);
  const lacksSelector = keys.length > 0 && !has(constraint, 'labelSelector');
  return [
    ...(lacksSelector ? [causes.forbidden(at, 'must not be specified when labelSelector is not set')] : []),
    ...keys.flatMap((key, i) =>
      each(`${at}[${i}]`, key, [...qualifiedNameErrors(key), ...(selected.has(key) ? [`${BOTH} labelSelector`] : [])]),
    ),
  ];
}

/** Causes in the spread constraints of a pod, whose spec is at a path. */
export function spreadErrors(spec: JsonObject, path: string): StatusCause[] {
  const constraints = parts(spec, 'topologySpreadConstraints');
  const pairs = constraints.map((one) => JSON.stringify([one.topologyKey, one.whenUnsatisfiable]));
  const lastIndexes = new Map(pairs.map((pair, i) => [pair, i]));
  return constraints.flatMap((constraint, i) => {
    const at = `${path}.topologySpreadConstraints[${i}]`;
    const { topologyKey, whenUnsatisfiable: action, minDomains } = constraint;
    const out = positive(integer(constraint.maxSkew), `${at}.maxSkew`);
    if (text(topologyKey) === '') out.push(causes.required(`${at}.topologyKey`, 'can not be empty'));
    out.push(...oneOf(action, `${at}.whenUnsatisfiable`, ['DoNotSchedule', 'ScheduleAnyway']));
    if (lastIndexes.get(pairs[i]!) !== i) {
      out.push(causes.duplicate(`${at}.{topologyKey, whenUnsatisfiable}`, `{${text(topologyKey)}, ${text(action)}}`));
    }
    if (typeof minDomains === 'number') {
      out.push(...positive(minDomains, `${at}.minDomains`));
      if (action !== 'DoNotSchedule') {
        const why = `can only use minDomains if whenUnsatisfiable=DoNotSchedule, not ${text(action)}`;
        out.push(causes.invalid(`${at}.minDomains`, minDomains, why));
      }
    }
    for (const key of ['nodeAffinityPolicy', 'nodeTaintsPolicy']) {
      if (has(constraint, key)) out.push(...oneOf(constraint[key], `${at}.${key}`, ['Honor', 'Ignore']));
    }
    return [
      ...out,
      ...(isOn('MatchLabelKeysInPodTopologySpreadSelectorMerge') ? labelKeyErrors : unmergedKeyErrors)(constraint, at),
      ...labelSelectorErrors(constraint.labelSelector, `${at}.labelSelector`),
    ];
  });
}

/** Causes in the gates of a pod, whose spec is at a path: names that are no names, and those that come twice. */
export function gateErrors(spec: JsonObject, path: string): StatusCause[] {
  const readiness = parts(spec, 'readinessGates').map(({ conditionType }) => text(conditionType));
  const scheduling = parts(spec, 'schedulingGates').map(({ name }) => text(name));
  const again = repeatedIndexes(scheduling);
  const at = (i: number) => `${path}.schedulingGates[${i}]`;
  return [
    ...readiness.flatMap((type, i) =>
      each(`${path}.readinessGates[${i}].conditionType`, type, qualifiedNameErrors(type)),
    ),
    ...scheduling.flatMap((name, i) => [
      ...each(at(i), name, qualifiedNameErrors(name)),
      ...(again.has(i) ? [causes.duplicate(at(i), name)] : []),
    ]),
  ];
}
