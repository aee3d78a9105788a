/**
 * Declarative validation: the rules that upstream declares on its API types. They run after the handwritten
 * validation, and their errors replace the handwritten ones that say the same. The table has the rules that each
 * release enforces.
 */
import table from '#tables/validations';
import changes from '#tables/validations.changes';
import { currentRelease, type Gate, isOn } from '../../api/features.ts';
import type { KubeObject } from '../../api/object.ts';
import type { Resource } from '../../api/resource.ts';
import { releaseTable } from '../../api/table-changes.ts';
import { arrange } from '../../codec/arrange.ts';
import { distinctCauses } from '../../meta/distinct-causes.ts';
import type { StatusCause } from '../../status/status.ts';
import { CHECKS, isSet } from './checks.ts';
import type { Rule, Subject } from './rule.ts';
import { SELECTORS } from './selectors.ts';

/** By `groupVersion kind`. A string is the key of a kind with the same rules. */
export const rulesByKind = releaseTable<Readonly<Record<string, readonly Rule[] | string>>>(table, changes);

const isEnforced = ({ stage }: Rule): boolean =>
  stage === undefined || (stage === 'beta' && isOn('DeclarativeValidationBeta'));

function apply(rules: readonly Rule[], subject: Subject, found: StatusCause[]): void {
  let isStopped = false;
  for (const rule of rules) {
    const { is, args = [], when, stops = false } = rule;
    if (isStopped && !stops) return;
    if (when !== undefined && isOn(when[0] as Gate) !== when[1]) continue;
    if (rule.rules !== undefined) for (const part of SELECTORS[is]!(subject, args)) apply(rule.rules, part, found);
    else if (is === 'Optional') isStopped ||= !isSet(subject.value, args[0]);
    else {
      const errors = CHECKS[is]!(subject, args);
      if (isEnforced(rule)) found.push(...errors);
      isStopped ||= stops && errors.length > 0;
    }
  }
}

/** Handwritten validation names the fields of `resource.k8s.io/v1beta1` as `v1` does. */
const asInV1 = (path: string): string => path.replace(/\]\.(?:basic|exactly)\./, '].');

/** A field can have invalid values for several reasons, and a rule replaces only the errors about its own. */
const TOPICS = [/: field (?:is immutable|cannot be \w+ once \w+)$/, /greater than or equal to \d+$/];

const identity = ({ reason, field = '', message = '' }: StatusCause): string =>
  `${reason} ${TOPICS.findIndex((topic) => topic.test(message))} ${asInV1(field)}`;

/** Only the metadata of these groups and of custom resources is validated declaratively. */
const EXTENSION_GROUPS = ['apiextensions.k8s.io', 'apiregistration.k8s.io'];

/** The errors of an object, given those of its handwritten validation. `old` is set for an update. */
export function withDeclarativeErrors(
  handwritten: StatusCause[],
  { group, groupVersion, kind, custom }: Resource,
  object: KubeObject,
  old?: KubeObject,
): StatusCause[] {
  if (custom !== undefined || EXTENSION_GROUPS.includes(group)) return handwritten;
  const kinds = rulesByKind(currentRelease());
  const entry = kinds[`${groupVersion} ${kind}`];
  if (entry === undefined) return distinctCauses(handwritten);
  const rules = (typeof entry === 'string' ? kinds[entry] : entry) as readonly Rule[];
  const found: StatusCause[] = [];
  // An error can show a value, whose fields must be in Go's order.
  apply(rules, { path: '', value: arrange(object), old, isUpdate: old !== undefined }, found);
  const replaced = new Set(found.map(identity));
  return [...distinctCauses(handwritten).filter((cause) => !replaced.has(identity(cause))), ...found];
}
