import * as v from 'valibot';
import { AUTHENTICATED } from '../../../machinery/api/identity.ts';
import { lenientObject, normalizeLines, parseJsonText, parseLenientFile } from '../text.ts';

const text = v.optional(v.string(), '');

/** abac.authorization.kubernetes.io/v1beta1 PolicySpec. */
const spec = lenientObject({
  user: text,
  group: text,
  readonly: v.optional(v.boolean(), false),
  apiGroup: text,
  resource: text,
  namespace: text,
  nonResourcePath: text,
});
const versioned = lenientObject({
  apiVersion: v.literal('abac.authorization.kubernetes.io/v1beta1'),
  kind: v.literal('Policy'),
  spec: v.optional(spec, {}),
});
/** The old form, which may leave out its version and kind. */
const unversioned = lenientObject({
  apiVersion: v.optional(v.picklist(['', 'abac.authorization.kubernetes.io/v0'])),
  kind: v.optional(v.picklist(['', 'Policy'])),
  user: text,
  group: text,
  readonly: v.optional(v.boolean(), false),
  resource: text,
  namespace: text,
});

/** One line of an ABAC policy. */
export type AbacPolicy = v.InferOutput<typeof spec>;

/** `*` for a user or a group stands for all who are known. */
const isAnybody = ({ user, group }: Pick<AbacPolicy, 'user' | 'group'>) => user === '*' || group === '*';

const whole = (policy: AbacPolicy): AbacPolicy =>
  isAnybody(policy) ? { ...policy, user: '', group: AUTHENTICATED } : policy;

/** What a line of the old form, without a version, means in the new one: what it leaves out is everything. */
function upgraded(old: v.InferOutput<typeof unversioned>): AbacPolicy {
  return whole({
    user: old.user,
    group: old.user === '' && old.group === '' ? '*' : old.group,
    readonly: old.readonly,
    apiGroup: '*',
    resource: old.resource || '*',
    namespace: old.namespace || '*',
    nonResourcePath: old.namespace === '' && old.resource === '' ? '*' : '',
  });
}

/** Unknown fields are passed over, and of repeated ones the last counts. */
function readLine(line: string): AbacPolicy {
  // Like upstream's decoder: what begins as JSON must be JSON.
  if (/^\s*\{/.test(line)) parseJsonText(line);
  const value = parseLenientFile(line).value ?? {};
  const old = v.safeParse(unversioned, value);
  if (old.success) return upgraded(old.output);
  const result = v.safeParse(versioned, value);
  if (result.success) return whole(result.output.spec);
  const issue = result.issues[0];
  throw new Error(`${v.getDotPath(issue) ?? '(root)'}: ${issue.message}`);
}

/** Reads an ABAC policy file: a JSON object a line, `#` begins a comment. Throws Error with the line and the reason. */
export function parseAbacPolicy(file: string): AbacPolicy[] {
  const policies: AbacPolicy[] = [];
  for (const [i, line] of normalizeLines(file).split('\n').entries()) {
    if (line.trim() === '' || line.trim().startsWith('#')) continue;
    try {
      policies.push(readLine(line));
    } catch (error) {
      throw new Error(`line ${i + 1}: ${(error as Error).message}`);
    }
  }
  return policies;
}
