import { repeatedIndexes } from '../../../util/lists.ts';
import { deepEqual, isObject, type JsonObject, type KubeObject } from '../../api/object.ts';
import { ExpressionCompiler } from '../../cel/expressions.ts';
import { JsonSyntaxError } from '../../codec/json/json.ts';
import { compilePath, PathError } from '../../codec/json/jsonpath.ts';
import { each, has, joined, part, parts, requiredOneOf, requiredText, text, texts } from '../../meta/checks.ts';
import { qualifiedNameErrors } from '../../meta/labels.ts';
import { dns1035LabelErrors, dnsSubdomainErrors, pathSegment } from '../../meta/names.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { conditionErrors } from '../shared/conditions.ts';
import { labelSelectorErrors } from '../shared/label-selector.ts';
import type { Validator } from '../shared/validator.ts';
import { expressionErrors, failurePolicyErrors, matchConditionErrors, matchResourcesErrors } from './rules.ts';

/** Admission policies and their bindings (pkg/apis/admissionregistration/validation). */

const REASONS = ['Forbidden', 'Invalid', 'RequestEntityTooLarge'];
const MUTATED = ['*', 'CONNECT', 'CREATE', 'UPDATE'];
const MAX_ANNOTATIONS = 20;
const MAX_ANNOTATION_EXPRESSION = 5 * 1024;
const RESERVED: ReadonlySet<string> = new Set(
  (
    'true false null in as break const continue else for function if import let loop package namespace return var ' +
    'void while'
  ).split(' '),
);

const isIdentifier = (name: string) => /^[_a-zA-Z][_a-zA-Z0-9]*$/.test(name) && !RESERVED.has(name);

function versionErrors(apiVersion: string, at: string): StatusCause[] {
  if (apiVersion === '') return [causes.required(at)];
  const segments = apiVersion.split('/');
  if (segments.length > 2) {
    return [causes.invalid(at, apiVersion, `unexpected GroupVersion string: ${apiVersion}`)];
  }
  const [version = '', group = ''] = segments.reverse();
  const out = group === '' ? [] : joined(at, group, dnsSubdomainErrors(group));
  if (version === '') return [...out, causes.invalid(at, apiVersion, 'version must be specified')];
  return [...out, ...joined(at, version, dns1035LabelErrors(version))];
}

function paramKindErrors(paramKind: JsonObject, at: string): StatusCause[] {
  const kind = text(paramKind.kind);
  const errors = dns1035LabelErrors(kind.toLowerCase());
  const why = `may have mixed case, but should otherwise match: ${errors.join(',')}`;
  const ofKind = errors.length === 0 ? [] : [causes.invalid(`${at}.kind`, kind, why)];
  return [
    ...versionErrors(text(paramKind.apiVersion), `${at}.apiVersion`),
    ...(kind === '' ? [causes.required(`${at}.kind`)] : ofKind),
  ];
}

function constraintErrors(spec: JsonObject, at: string): StatusCause[] {
  if (!has(spec, 'matchConstraints')) return [causes.required(at)];
  const constraints = part(spec, 'matchConstraints');
  const rules = parts(constraints, 'resourceRules');
  return [
    ...matchResourcesErrors(constraints, at),
    ...(rules.length === 0 ? [causes.required(`${at}.resourceRules`)] : []),
  ];
}

function mutatedOperationErrors(match: JsonObject, at: string): StatusCause[] {
  return parts(match, 'resourceRules').flatMap((rule) =>
    texts(rule, 'operations')
      .filter((operation) => !MUTATED.includes(operation))
      .map((operation) => causes.notSupported(`${at}.resourceRules.operations`, operation, MUTATED)),
  );
}

function variableErrors(variables: readonly JsonObject[], at: string, compiler: ExpressionCompiler): StatusCause[] {
  return variables.flatMap(({ name, expression }, i) => {
    const [own, source] = [text(name), text(expression)];
    const out: StatusCause[] = [];
    if (own.trim() === '') out.push(causes.required(`${at}[${i}].name`, 'name is not specified'));
    else if (!isIdentifier(own)) out.push(causes.invalid(`${at}[${i}].name`, own, 'must be a valid CEL identifier'));
    const where = `${at}[${i}].expression`;
    if (source.trim() === '') return [...out, causes.required(where, 'expression is not specified')];
    return [...out, ...expressionErrors(source, where, (s) => compiler.addVariable(own, s, true))];
  });
}

function messageErrors(message: string, at: string): StatusCause[] {
  const trimmed = message.trim();
  if (message !== '' && trimmed === '') return [causes.invalid(at, message, 'must be non-empty if specified')];
  return /[\n\r]/.test(trimmed) ? [causes.invalid(at, message, 'must not contain line breaks')] : [];
}

function validationErrors(validation: JsonObject, at: string, compiler: ExpressionCompiler): StatusCause[] {
  const [source, message] = [text(validation.expression), text(validation.messageExpression)];
  const out =
    source.trim() === ''
      ? [causes.required(`${at}.expression`, 'expression is not specified')]
      : expressionErrors(source, `${at}.expression`, (s) => compiler.compile(s, ['bool'], true));
  const where = `${at}.messageExpression`;
  if (message.trim() !== '') {
    out.push(...expressionErrors(message, where, (s) => compiler.compile(s, ['string'], false)));
  } else if (message !== '') out.push(causes.invalid(where, message, 'must be non-empty if specified'));
  out.push(...messageErrors(text(validation.message), `${at}.message`));
  const { reason } = validation;
  if (reason === undefined || REASONS.includes(text(reason))) return out;
  return [...out, causes.notSupported(`${at}.reason`, reason, REASONS)];
}

function annotationErrors(
  policy: string,
  annotation: JsonObject,
  at: string,
  compiler: ExpressionCompiler,
): StatusCause[] {
  const key = text(annotation.key);
  const qualified = `${policy}/${key}`;
  const out =
    policy === ''
      ? [causes.invalid(`${at}.key`, key, 'requires metadata.name be non-empty')]
      : each(`${at}.key`, qualified, qualifiedNameErrors(qualified));
  const given = text(annotation.valueExpression);
  const source = given.trim();
  const where = `${at}.valueExpression`;
  if (source === '') return [...out, causes.required(where, 'valueExpression is not specified')];
  if (new TextEncoder().encode(source).length > MAX_ANNOTATION_EXPRESSION) {
    return [...out, causes.required(where, `must not exceed ${MAX_ANNOTATION_EXPRESSION} bytes in length`)];
  }
  const compile = () => compiler.compile(source, ['string', 'null_type'], true);
  return [...out, ...expressionErrors(given, where, compile)];
}

function annotationsErrors(object: KubeObject, annotations: readonly JsonObject[], compiler: ExpressionCompiler) {
  const at = 'spec.auditAnnotations';
  const out =
    annotations.length > MAX_ANNOTATIONS
      ? [causes.invalid(at, annotations, `must not have more than ${MAX_ANNOTATIONS} auditAnnotations`)]
      : [];
  const keys = annotations.map(({ key }) => text(key));
  const again = repeatedIndexes(keys);
  for (const [i, annotation] of annotations.entries()) {
    out.push(...annotationErrors(object.metadata.name ?? '', annotation, `${at}[${i}]`, compiler));
    if (again.has(i)) out.push(causes.duplicate(`${at}[${i}].key`, keys[i]));
  }
  return out;
}

/** What both kinds of policies have. */
function commonErrors(spec: JsonObject, more: StatusCause[], old: JsonObject | undefined): StatusCause[] {
  const params = has(spec, 'paramKind');
  const isSame = (key: string) => deepEqual(spec[key] ?? null, old?.[key] ?? null);
  const lenient = old !== undefined && isSame('paramKind') && isSame('matchConditions');
  const plain = new ExpressionCompiler({ params, composed: false });
  return [
    ...failurePolicyErrors(spec, 'spec', true),
    ...(params ? paramKindErrors(part(spec, 'paramKind'), 'spec.paramKind') : []),
    ...constraintErrors(spec, 'spec.matchConstraints'),
    ...more,
    ...(lenient ? [] : matchConditionErrors(parts(spec, 'matchConditions'), 'spec.matchConditions', plain)),
  ];
}

function validatingErrors(object: KubeObject, old: KubeObject | undefined): StatusCause[] {
  const spec = part(object, 'spec');
  const [variables, validations] = [parts(spec, 'variables'), parts(spec, 'validations')];
  const annotations = parts(spec, 'auditAnnotations');
  const compiler = new ExpressionCompiler({ params: has(spec, 'paramKind'), composed: variables.length > 0 });
  const out = [
    ...commonErrors(spec, [], old && part(old, 'spec')),
    ...variableErrors(variables, 'spec.variables', compiler),
  ];
  if (validations.length === 0 && annotations.length === 0) {
    const why = 'validations or auditAnnotations must contain at least one item';
    return [...out, causes.required('spec.validations', why), causes.required('spec.auditAnnotations', why)];
  }
  return [
    ...out,
    ...validations.flatMap((v, i) => validationErrors(v, `spec.validations[${i}]`, compiler)),
    ...annotationsErrors(object, annotations, compiler),
  ];
}

/** What each type of patch is made by, and of which type that is. */
const PATCHES = { ApplyConfiguration: 'applyConfiguration', JSONPatch: 'jsonPatch' } as const;
const MADE = { ApplyConfiguration: 'Object', JSONPatch: 'list(JSONPatch)' } as const;

function mutationErrors(mutation: JsonObject, at: string, compiler: ExpressionCompiler): StatusCause[] {
  const type = text(mutation.patchType);
  if (type === '') return [causes.required(`${at}.patchType`)];
  if (type !== 'ApplyConfiguration' && type !== 'JSONPatch') {
    return [causes.notSupported(`${at}.patchType`, type, ['ApplyConfiguration', 'JSONPatch'])];
  }
  const key = PATCHES[type];
  const other = type === 'JSONPatch' ? 'applyConfiguration' : 'jsonPatch';
  const out: StatusCause[] = [];
  const where = `${at}.${key}.expression`;
  const source = text(part(mutation, key).expression).trim();
  if (!has(mutation, key)) out.push(causes.required(`${at}.${key}`, `must be specified when patchType is ${type}`));
  else if (source === '') out.push(causes.required(where));
  else out.push(...expressionErrors(source, where, (s) => compiler.compileMutation(s, [MADE[type]])));
  if (!has(mutation, other)) return out;
  return [...out, causes.invalid(`${at}.${other}`, `{${other}}`, `must not be specified when patchType is ${type}`)];
}

function mutatingErrors(object: KubeObject, old: KubeObject | undefined): StatusCause[] {
  const spec = part(object, 'spec');
  const compiler = new ExpressionCompiler({ params: has(spec, 'paramKind'), composed: true });
  const mutations = parts(spec, 'mutations');
  const operations = mutatedOperationErrors(part(spec, 'matchConstraints'), 'spec.matchConstraints');
  const out = [
    ...commonErrors(spec, operations, old && part(old, 'spec')),
    ...variableErrors(parts(spec, 'variables'), 'spec.variables', compiler),
    ...(mutations.length === 0 ? [causes.required('spec.mutations', 'mutations must contain at least one item')] : []),
    ...mutations.flatMap((m, i) => mutationErrors(m, `spec.mutations[${i}]`, compiler)),
  ];
  return [...out, ...requiredOneOf(spec.reinvocationPolicy, 'spec.reinvocationPolicy', ['IfNeeded', 'Never'])];
}

function paramRefErrors(ref: JsonObject, at: string): StatusCause[] {
  const name = text(ref.name);
  const hasSelector = has(ref, 'selector');
  const why = 'name and selector are mutually exclusive';
  const exclusive = (key: string) => (name !== '' && hasSelector ? [causes.forbidden(`${at}.${key}`, why)] : []);
  const action = text(ref.parameterNotFoundAction);
  const out = [
    ...(name === '' ? [] : each(`${at}.name`, name, pathSegment(name, false))),
    ...exclusive('name'),
    ...labelSelectorErrors(ref.selector, `${at}.selector`),
    ...exclusive('selector'),
    ...(name === '' && !hasSelector ? [causes.required(at, 'one of name or selector must be specified')] : []),
  ];
  return [...out, ...requiredOneOf(action, `${at}.parameterNotFoundAction`, ['Deny', 'Allow'], false)];
}

const ACTIONS = ['Audit', 'Deny', 'Warn'];

function actionErrors(actions: readonly string[], at: string): StatusCause[] {
  if (actions.length === 0) return [causes.required(at, 'at least one validation action is required')];
  const again = repeatedIndexes(actions);
  const out = actions.flatMap((action, i) => [
    ...(ACTIONS.includes(action) ? [] : [causes.notSupported(`${at}[${i}]`, action, ACTIONS)]),
    ...(again.has(i) ? [causes.duplicate(`${at}[${i}]`, action)] : []),
  ]);
  if (!actions.includes('Deny') || !actions.includes('Warn')) return out;
  const why =
    'must not contain both Deny and Warn (repeating the same validation failure information in the API response and headers serves no purpose)';
  return [...out, causes.invalid(at, actions, why)];
}

function bindingErrors(object: KubeObject, isMutating: boolean): StatusCause[] {
  const spec = part(object, 'spec');
  const match = part(spec, 'matchResources');
  return [
    ...requiredText(spec.policyName, 'spec.policyName', dnsSubdomainErrors),
    ...(isObject(spec.paramRef) ? paramRefErrors(spec.paramRef, 'spec.paramRef') : []),
    ...(has(spec, 'matchResources') ? matchResourcesErrors(match, 'spec.matchResources') : []),
    ...(isMutating
      ? mutatedOperationErrors(match, 'spec.matchResources')
      : actionErrors(texts(spec, 'validationActions'), 'spec.validationActions')),
  ];
}

function fieldRefErrors(fieldRef: string, at: string): StatusCause[] {
  if (fieldRef === '') return [causes.required(at)];
  try {
    compilePath(/^[\p{L}_]/u.test(fieldRef) ? `.${fieldRef}` : fieldRef);
    return [];
  } catch (error) {
    if (!(error instanceof PathError || error instanceof JsonSyntaxError)) throw error;
    return [causes.invalid(at, fieldRef, `invalid JSONPath: ${error.message}`)];
  }
}

function statusErrors(object: KubeObject): StatusCause[] {
  const status = part(object, 'status');
  const at = 'status.typeChecking.expressionWarnings';
  return [
    ...parts(part(status, 'typeChecking'), 'expressionWarnings').flatMap(({ warning, fieldRef }, i) => [
      ...(text(warning) === '' ? [causes.required(`${at}[${i}].warning`)] : []),
      ...fieldRefErrors(text(fieldRef).trim(), `${at}[${i}].fieldRef`),
    ]),
    ...conditionErrors(status, 'status'),
  ];
}

const GROUP = 'admissionregistration.k8s.io';

export const admissionPolicyValidators: readonly [string, Validator][] = [
  [
    `${GROUP}/validatingadmissionpolicies`,
    { create: (object) => validatingErrors(object, undefined), update: validatingErrors },
  ],
  [`${GROUP}/validatingadmissionpolicies/status`, { update: statusErrors }],
  [`${GROUP}/validatingadmissionpolicybindings`, { create: (object) => bindingErrors(object, false) }],
  [
    `${GROUP}/mutatingadmissionpolicies`,
    { create: (object) => mutatingErrors(object, undefined), update: mutatingErrors },
  ],
  [`${GROUP}/mutatingadmissionpolicybindings`, { create: (object) => bindingErrors(object, true) }],
];
