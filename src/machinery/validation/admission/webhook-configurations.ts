import { repeatedIndexes } from '../../../util/lists.ts';
import { deepEqual, type JsonObject, type KubeObject } from '../../api/object.ts';
import { ExpressionCompiler } from '../../cel/expressions.ts';
import { has, integer, oneOf, part, parts, text, texts } from '../../meta/checks.ts';
import { dnsSubdomainErrors } from '../../meta/names.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { labelSelectorErrors } from '../shared/label-selector.ts';
import type { Validator } from '../shared/validator.ts';
import { hasKnownReview, reviewVersionErrors, webhookClientErrors } from '../shared/webhook-client.ts';
import { choiceErrors, failurePolicyErrors, matchConditionErrors, matchPolicyErrors, ruleErrors } from './rules.ts';

/** Configurations of admission webhooks (pkg/apis/admissionregistration/validation). */

const QUIET = ['None', 'NoneOnDryRun'];
const SIDE_EFFECTS = [...QUIET, 'Some', 'Unknown'];

/** What is not held against a configuration that was stored already. */
interface Leniency {
  conditions: boolean;
  sideEffects: boolean;
  reviews: boolean;
  names: boolean;
  selectors: boolean;
}

const strict: Leniency = { conditions: false, sideEffects: false, reviews: false, names: false, selectors: false };

const selectorErrors = (hook: JsonObject, at: string): StatusCause[] =>
  ['namespaceSelector', 'objectSelector'].flatMap((key) => labelSelectorErrors(hook[key], `${at}.${key}`));

const namesOf = (hooks: readonly JsonObject[]) => hooks.map(({ name }) => text(name));

function leniencyFor(old: readonly JsonObject[], hooks: readonly JsonObject[]): Leniency {
  const conditions = (all: readonly JsonObject[]) => all.map(({ matchConditions }) => matchConditions ?? null);
  const names = namesOf(old);
  return {
    conditions: deepEqual(conditions(old), conditions(hooks)),
    sideEffects: old.some(({ sideEffects }) => !QUIET.includes(text(sideEffects))),
    reviews: old.some((hook) => {
      const versions = texts(hook, 'admissionReviewVersions');
      return versions.length > 0 && !hasKnownReview(versions);
    }),
    names: new Set(names).size < names.length,
    selectors: old.some((hook) => selectorErrors(hook, '').length > 0),
  };
}

/** A cause where a name is no domain of three segments. */
function domainErrors(name: string, at: string): StatusCause[] {
  if (name === '') return [causes.required(at)];
  const errors = dnsSubdomainErrors(name);
  if (errors.length > 0) return [causes.invalid(at, name, errors.join(','))];
  if (name.split('.').length >= 3) return [];
  return [causes.invalid(at, name, 'should be a domain with at least three segments separated by dots')];
}

function sideEffectErrors({ sideEffects }: JsonObject, at: string, known: readonly string[]): StatusCause[] {
  if (sideEffects === undefined || sideEffects === null)
    return [causes.required(at, `must specify one of ${known.join(', ')}`)];
  return oneOf(sideEffects, at, known);
}

function timeoutErrors(hook: JsonObject, at: string): StatusCause[] {
  const seconds = integer(hook.timeoutSeconds);
  if (!has(hook, 'timeoutSeconds') || (seconds >= 1 && seconds <= 30)) return [];
  return [causes.invalid(at, seconds, 'the timeout value must be between 1 and 30 seconds')];
}

/** Whether a selector's error is about a label's value. */
const isValueError = ({ field = '' }: StatusCause) => /\.values\[\d+\]$|\.matchLabels$/.test(field);

function hookErrors(hook: JsonObject, at: string, lenient: Leniency, isMutating: boolean): StatusCause[] {
  const selectors = selectorErrors(hook, at);
  const compiler = new ExpressionCompiler({ params: false, composed: false });
  return [
    ...domainErrors(text(hook.name), `${at}.name`),
    ...parts(hook, 'rules').flatMap((rule, i) => ruleErrors(rule, `${at}.rules[${i}]`)),
    ...failurePolicyErrors(hook, at, false),
    ...matchPolicyErrors(hook, at, false),
    ...sideEffectErrors(hook, `${at}.sideEffects`, lenient.sideEffects ? SIDE_EFFECTS : QUIET),
    ...timeoutErrors(hook, `${at}.timeoutSeconds`),
    ...(lenient.selectors ? selectors.filter((error) => !isValueError(error)) : selectors),
    ...(isMutating ? choiceErrors(hook, 'reinvocationPolicy', at, ['IfNeeded', 'Never'], false) : []),
    ...webhookClientErrors(part(hook, 'clientConfig'), `${at}.clientConfig`),
    ...(lenient.conditions
      ? []
      : matchConditionErrors(parts(hook, 'matchConditions'), `${at}.matchConditions`, compiler)),
  ];
}

function configurationErrors(object: KubeObject, lenient: Leniency, isMutating: boolean): StatusCause[] {
  const hooks = parts(object, 'webhooks');
  const again = repeatedIndexes(namesOf(hooks));
  return hooks.flatMap((hook, i) => {
    const at = `webhooks[${i}]`;
    const name = text(hook.name);
    const isRepeated = !lenient.names && name !== '' && again.has(i);
    return [
      ...hookErrors(hook, at, lenient, isMutating),
      ...reviewVersionErrors(
        texts(hook, 'admissionReviewVersions'),
        `${at}.admissionReviewVersions`,
        'must specify one of v1, v1beta1',
        !lenient.reviews,
      ),
      ...(isRepeated ? [causes.duplicate(`${at}.name`, name)] : []),
    ];
  });
}

const validator = (isMutating: boolean): Validator => ({
  create: (object) => configurationErrors(object, strict, isMutating),
  update: (object, old) =>
    configurationErrors(object, leniencyFor(parts(old, 'webhooks'), parts(object, 'webhooks')), isMutating),
});

export const webhookConfigurationValidators: readonly [string, Validator][] = [
  ['admissionregistration.k8s.io/validatingwebhookconfigurations', validator(false)],
  ['admissionregistration.k8s.io/mutatingwebhookconfigurations', validator(true)],
];
