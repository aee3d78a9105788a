import { mapOf } from '../../api/fields.ts';
import { matchesLabelSelector } from '../../api/label-selector.ts';
import { isObject, type JsonObject, type JsonValue, membersInOrder } from '../../api/object.ts';
import { part } from '../../meta/checks.ts';
import { validateAnnotations, validateLabels } from '../../meta/metadata.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { labelSelectorErrors } from '../shared/label-selector.ts';
import { podAnnotationErrors, profileMismatches } from './annotations.ts';
import { validatePodSpec } from './spec.ts';

/** Causes in the labels and annotations of a pod template; they are named without `metadata`, as upstream does. */
export function templateMapErrors(template: JsonObject, at: string): StatusCause[] {
  const metadata = part(template, 'metadata');
  return [
    ...validateLabels(metadata.labels, `${at}.labels`),
    ...validateAnnotations(metadata.annotations, `${at}.annotations`),
    ...podAnnotationErrors(metadata, part(template, 'spec'), `${at}.annotations`),
  ];
}

/** Causes in a pod template at a path. */
export function validatePodTemplate(template: JsonObject, at: string): StatusCause[] {
  const metadata = part(template, 'metadata');
  const spec = part(template, 'spec');
  const out = [
    ...templateMapErrors(template, at),
    ...validatePodSpec(spec, `${at}.spec`),
    ...profileMismatches(metadata, spec, `${at}.spec`),
  ];
  if (Array.isArray(spec.ephemeralContainers) && spec.ephemeralContainers.length > 0) {
    out.push(causes.forbidden(`${at}.spec.ephemeralContainers`, 'ephemeral containers not allowed in pod template'));
  }
  return out;
}

/** A cause where a selector does not select the pods of a template; none where the selector itself is invalid. */
export function validateSelection(selector: JsonValue | undefined, template: JsonObject, at: string): StatusCause[] {
  if (isObject(selector) && labelSelectorErrors(selector, '').length > 0) return [];
  const { labels } = part(template, 'metadata');
  if (isObject(selector) && matchesLabelSelector(selector, mapOf(labels) as Record<string, string>)) return [];
  return [causes.invalid(`${at}.metadata.labels`, shownLabels(labels), '`selector` does not match template `labels`')];
}

/** Labels as messages show them. */
export const shownLabels = (labels: JsonValue | undefined): JsonObject | null =>
  isObject(labels) ? membersInOrder(labels) : null;
