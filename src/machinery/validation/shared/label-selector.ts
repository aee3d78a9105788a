import { list, text } from '../../api/fields.ts';
import { isObject, type JsonValue } from '../../api/object.ts';
import { labelValueErrors, qualifiedNameErrors } from '../../meta/labels.ts';
import { causes, type StatusCause } from '../../status/status.ts';

const OPERATORS: readonly string[] = ['In', 'NotIn', 'Exists', 'DoesNotExist'];

/** A cause where values do not suit their operator; none for an unknown operator. */
export function valuesErrors(operator: string, values: readonly JsonValue[], path: string): StatusCause[] {
  if ((operator === 'In' || operator === 'NotIn') && values.length === 0) {
    return [causes.required(`${path}.values`, "must be specified when `operator` is 'In' or 'NotIn'")];
  }
  if ((operator === 'Exists' || operator === 'DoesNotExist') && values.length > 0) {
    return [causes.forbidden(`${path}.values`, "may not be specified when `operator` is 'Exists' or 'DoesNotExist'")];
  }
  return [];
}

export function operatorErrors(operator: string, values: readonly JsonValue[], path: string): StatusCause[] {
  if (OPERATORS.includes(operator)) return valuesErrors(operator, values, path);
  return [causes.invalid(`${path}.operator`, operator, 'not a valid selector operator')];
}

function expressionErrors(expression: JsonValue, path: string): StatusCause[] {
  const { key, operator, values } = isObject(expression) ? expression : {};
  const errors = operatorErrors(text(operator), list(values), path);
  for (const error of qualifiedNameErrors(text(key))) errors.push(causes.invalid(`${path}.key`, text(key), error));
  for (const [i, value] of list(values).entries()) {
    for (const error of labelValueErrors(text(value)))
      errors.push(causes.invalid(`${path}.values[${i}]`, value, error));
  }
  return errors;
}

/** Causes in a metav1.LabelSelector at `path`. */
export function labelSelectorErrors(selector: JsonValue | undefined, path: string): StatusCause[] {
  if (!isObject(selector)) return [];
  const errors: StatusCause[] = [];
  const labels = isObject(selector.matchLabels) ? selector.matchLabels : {};
  for (const [key, value] of Object.entries(labels)) {
    const at = `${path}.matchLabels`;
    for (const error of qualifiedNameErrors(key)) errors.push(causes.invalid(at, key, error));
    for (const error of labelValueErrors(text(value))) errors.push(causes.invalid(at, value, error));
  }
  for (const [i, expression] of list(selector.matchExpressions).entries()) {
    errors.push(...expressionErrors(expression, `${path}.matchExpressions[${i}]`));
  }
  return errors;
}
