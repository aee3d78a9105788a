/** Which of the permissions that RBAC rules grant are not among those of other rules. */

import { trimRight } from '../../../util/go-strings.ts';
import type { PolicyRule } from '../../policy/rbac-index.ts';

/** A rule grants the product of its lists, so a small one can stand for billions of permissions. */
const MAX_COMPARISONS = 10_000_000;
export const MAX_UNCOVERED = 1_000;

export interface Coverage {
  /** One permission in each rule. */
  uncovered: PolicyRule[];
  /** False if the search stopped at a limit. */
  complete: boolean;
}

type HeldRule = Record<keyof PolicyRule, ReadonlySet<string>> & { urlPrefixes: string[] };
type Test = (rule: HeldRule) => boolean;

class LimitReached extends Error {}

const heldRule = (rule: PolicyRule): HeldRule => ({
  verbs: new Set(rule.verbs),
  apiGroups: new Set(rule.apiGroups),
  resources: new Set(rule.resources),
  resourceNames: new Set(rule.resourceNames),
  nonResourceURLs: new Set(rule.nonResourceURLs),
  urlPrefixes: rule.nonResourceURLs.filter((url) => url.endsWith('*')).map((url) => trimRight(url, '*')),
});

const has = (values: ReadonlySet<string>, value: string): boolean => values.has('*') || values.has(value);

function hasResource(path: string): Test {
  const slash = path.indexOf('/');
  const anyParent = slash < 0 ? path : `*${path.slice(slash)}`;
  return ({ resources }) => has(resources, path) || resources.has(anyParent);
}

/** Narrows the held rules one list at a time, and so never builds the product. */
class Search {
  readonly uncovered: PolicyRule[] = [];
  #comparisons = 0;

  resources(held: HeldRule[], { apiGroups, resources, verbs, resourceNames }: PolicyRule): void {
    for (const group of apiGroups) {
      const ofGroup = this.#filter(held, (rule) => has(rule.apiGroups, group), group);
      for (const resource of resources) {
        const ofResource = this.#filter(ofGroup, hasResource(resource), resource);
        for (const verb of verbs) {
          const ofVerb = this.#filter(ofResource, (rule) => has(rule.verbs, verb), verb);
          if (ofVerb.some((rule) => rule.resourceNames.size === 0)) continue;
          const wanted = { apiGroups: [group], resources: [resource], verbs: [verb] };
          if (resourceNames.length === 0) this.#report(wanted);
          for (const name of resourceNames)
            if (this.#filter(ofVerb, (rule) => rule.resourceNames.has(name), name).length === 0)
              this.#report({ ...wanted, resourceNames: [name] });
        }
      }
    }
  }

  urls(held: HeldRule[], { nonResourceURLs, verbs }: PolicyRule): void {
    for (const url of nonResourceURLs) {
      const hasUrl: Test = (rule) =>
        rule.resourceNames.size === 0 &&
        (rule.nonResourceURLs.has(url) || this.#filter(rule.urlPrefixes, (one) => url.startsWith(one), url).length > 0);
      const ofUrl = this.#filter(held, hasUrl, url);
      for (const verb of verbs)
        if (this.#filter(ofUrl, (rule) => has(rule.verbs, verb), verb).length === 0)
          this.#report({ verbs: [verb], nonResourceURLs: [url] });
    }
  }

  /** A long `value` takes longer to compare. */
  #filter<T>(items: T[], test: (item: T) => boolean, value: string): T[] {
    this.#comparisons += (4 + items.length) * (1 + (value.length >> 6));
    if (this.#comparisons > MAX_COMPARISONS) throw new LimitReached();
    return items.filter(test);
  }

  #report(permission: Partial<PolicyRule>): void {
    if (this.uncovered.length === MAX_UNCOVERED) throw new LimitReached();
    const none = { apiGroups: [], resources: [], verbs: [], resourceNames: [], nonResourceURLs: [] };
    this.uncovered.push({ ...none, ...permission });
  }
}

export function coverage(held: readonly PolicyRule[], wanted: readonly PolicyRule[]): Coverage {
  const rules = held.map(heldRule);
  const search = new Search();
  try {
    for (const rule of wanted) {
      search.resources(rules, rule);
      search.urls(rules, rule);
    }
    return { uncovered: search.uncovered, complete: true };
  } catch (error) {
    if (!(error instanceof LimitReached)) throw error;
    return { uncovered: search.uncovered, complete: false };
  }
}
