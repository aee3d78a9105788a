/** Token and access reviews, which admission must not be able to block. */
import { objectsAt, texts } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';

const REVIEWS: ReadonlyMap<string, readonly string[]> = new Map([
  ['authentication.k8s.io', ['selfsubjectreviews', 'tokenreviews']],
  [
    'authorization.k8s.io',
    ['localsubjectaccessreviews', 'selfsubjectaccessreviews', 'selfsubjectrulesreviews', 'subjectaccessreviews'],
  ],
]);

export const isReview = (group: string, resource: string): boolean => REVIEWS.get(group)?.includes(resource) ?? false;

/** The reviews that a rule names, as `resource.group`. A rule with a wildcard names none. */
function namedReviews(groups: readonly string[], resources: readonly string[]): string[] {
  if (groups.includes('*') || resources.includes('*')) return [];
  return [...new Set(groups)]
    .filter((group) => REVIEWS.has(group))
    .flatMap((group) =>
      [...new Set(resources)].filter((name) => isReview(group, name)).map((name) => `${name}.${group}`),
    );
}

/** Warnings about the rules of a webhook configuration that name reviews. */
export const reviewRuleWarnings = (configuration: KubeObject): string[] =>
  objectsAt(configuration, 'webhooks').flatMap((webhook, i) =>
    objectsAt(webhook, 'rules').flatMap(({ apiGroups, resources }, j) =>
      namedReviews(texts(apiGroups), texts(resources)).map(
        (name) =>
          `webhooks[${i}].rules[${j}]: ${name} is excluded from admission webhooks; this rule will have no effect`,
      ),
    ),
  );
