import { mapOf as fieldsOf, objects } from '../../../machinery/api/fields.ts';
import type { JsonObject } from '../../../machinery/api/object.ts';
import { strings, structOf } from '../../../machinery/cel/admission-types.ts';
import { spendOnMessage } from '../../../machinery/cel/expressions.ts';
import { dynValue } from '../../../machinery/cel/json-values.ts';
import { environmentWith } from '../../../machinery/cel/kubernetes.ts';
import { listOf, mapOf, STRING } from '../../../machinery/cel/types.ts';
import { bounded, temporary } from '../../../util/work-meter.ts';
import { compileSetting, type SettingExpression } from '../expression-program.ts';

/** Cost at which an expression ends (k8s.io/apiserver, pkg/apis/cel, PerCallLimit). */
const CALL_LIMIT = 1_000_000;

const requirement = structOf('SelectorRequirement', { ...strings('key', 'operator'), values: listOf(STRING) });
const selector = (name: string) => structOf(name, { rawSelector: STRING, requirements: listOf(requirement) });

/** The variable of match conditions: the spec of the SubjectAccessReview (k8s.io/apiserver, pkg/authorization/cel). */
const environment = environmentWith(
  {
    request: structOf('SubjectAccessReviewSpec', {
      ...strings('user', 'uid'),
      groups: listOf(STRING),
      extra: mapOf(STRING, listOf(STRING)),
      resourceAttributes: structOf('ResourceAttributes', {
        ...strings('namespace', 'verb', 'group', 'version', 'resource', 'subresource', 'name'),
        fieldSelector: selector('FieldSelectorAttributes'),
        labelSelector: selector('LabelSelectorAttributes'),
      }),
      nonResourceAttributes: structOf('NonResourceAttributes', strings('path', 'verb')),
    }),
  },
  true,
);

export type MatchCondition = SettingExpression;

/** Compiles a condition of a webhook authorizer. Throws TypeError with the reason, also where it makes no bool. */
export const compileMatchCondition = (source: string): MatchCondition =>
  compileSetting(environment, source, ({ kind, name }) =>
    kind === 'bool' ? undefined : `must evaluate to bool but got ${name}`,
  );

/** The spec with every empty field. A missing one would fail the condition, which can skip a webhook that denies. */
function whole(spec: JsonObject): JsonObject {
  const { resourceAttributes: resource, nonResourceAttributes: other, ...rest } = spec;
  const labels = objects(fieldsOf(fieldsOf(resource).labelSelector).requirements);
  const selectors = labels.length > 0 && {
    labelSelector: { requirements: labels.map((one) => ({ values: [], ...one })) },
  };
  const texts = { namespace: '', verb: '', group: '', version: '', resource: '', subresource: '', name: '' };
  return {
    user: '',
    uid: '',
    groups: [],
    extra: {},
    ...rest,
    ...(resource === undefined ? {} : { resourceAttributes: { ...texts, ...fieldsOf(resource), ...selectors } }),
    ...(other === undefined ? {} : { nonResourceAttributes: { path: '', verb: '', ...fieldsOf(other) } }),
  };
}

/** Whether a review is for the webhook: one condition that is false decides, else the errors of others. */
export const matchesReview = (conditions: readonly MatchCondition[], spec: JsonObject): Match =>
  bounded(
    () => evaluateAll(conditions, spec),
    ({ message }) => ({ error: `cel evaluation error: ${message}` }),
  );

type Match = { matches: boolean } | { error: string };

function evaluateAll(conditions: readonly MatchCondition[], spec: JsonObject): Match {
  const request = dynValue(whole(spec));
  const errors: string[] = [];
  for (const { source, program } of conditions) {
    const outcome = temporary(() => program.evaluate({ request }, CALL_LIMIT));
    if (!outcome.ok) spendOnMessage(outcome.fault.message);
    if (!outcome.ok)
      errors.push(`cel evaluation error: expression '${source}' resulted in error: ${outcome.fault.message}`);
    else if (outcome.value === false) return { matches: false };
    else if (outcome.value !== true)
      errors.push(`cel evaluation error: expression '${source}' eval result type should be bool`);
  }
  if (errors.length === 0) return { matches: true };
  return { error: errors.length === 1 ? errors[0]! : `[${[...new Set(errors)].join(', ')}]` };
}
