import { mapOf } from '../../../machinery/api/fields.ts';
import { isObject, type KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import type { Attributes } from '../../context/context.ts';
import type { BoundPolicy } from '../../policy/admission-policies.ts';
import { samePolicies } from '../../policy/admission-policies.ts';
import {
  isExemptFromPolicies,
  type Match,
  MissingNamespaceError,
  matchRequest,
  type NamespaceReader,
  readMatch,
} from '../matching/match.ts';
import { ConfigurationError, paramRow, paramsOf } from './params.ts';

/** A binding by which a policy is asked about a request. */
export interface Invocation {
  policy: KubeObject;
  binding: KubeObject;
  /** What the request was matched as. */
  row: Resource;
  params: readonly (KubeObject | undefined)[];
}

/** A policy, or a binding of it, that cannot be applied. */
export interface Misconfigured {
  policy: KubeObject;
  binding: KubeObject | undefined;
  message: string;
}

/** What each policy and binding asks for, by its object: a fact of its revision. */
const matches = new WeakMap<KubeObject, Match | undefined>();

function matchOf(object: KubeObject, key: 'matchConstraints' | 'matchResources'): Match | undefined {
  if (!matches.has(object)) {
    const resources = mapOf(object.spec)[key];
    matches.set(object, isObject(resources) ? readMatch(resources) : undefined);
  }
  return matches.get(object);
}

/**
 * The bound policies of a kind that may be asked about a request, as of the policy that it will be decided by. Costs
 * nothing where there are none.
 */
export function policiesFor(attributes: Attributes, kind: 'validating' | 'mutating'): readonly BoundPolicy[] {
  const { policy } = attributes.ctx;
  if (isExemptFromPolicies(attributes)) return [];
  return policy.follow(`${kind} admission policies`, (bundle) => bundle.admission[kind], samePolicies);
}

/** Rethrows an error to which the failure policy does not apply. */
function misconfigured(policy: KubeObject, binding: KubeObject | undefined, error: unknown): Misconfigured {
  if (!(error instanceof ConfigurationError || error instanceof MissingNamespaceError)) throw error;
  return { policy, binding, message: `failed to configure ${binding ? 'binding' : 'policy'}: ${error.message}` };
}

async function invocationsOf(
  { policy, bindings }: BoundPolicy,
  attributes: Attributes,
  namespace: NamespaceReader,
): Promise<(Invocation | Misconfigured)[]> {
  const match = matchOf(policy, 'matchConstraints');
  const { paramKind } = mapOf(policy.spec);
  let row: Resource | undefined;
  let params: Resource | undefined;
  try {
    row = match && (await matchRequest(match, attributes, namespace));
    if (row === undefined) return [];
    params = isObject(paramKind) ? paramRow(attributes.ctx, paramKind) : undefined;
  } catch (error) {
    return [misconfigured(policy, undefined, error)];
  }
  const out: (Invocation | Misconfigured)[] = [];
  for (const binding of bindings) {
    const own = matchOf(binding, 'matchResources');
    try {
      if (own !== undefined && (await matchRequest(own, attributes, namespace)) === undefined) continue;
      out.push({ policy, binding, row, params: await paramsOf(attributes, params, mapOf(binding.spec).paramRef) });
    } catch (error) {
      out.push(misconfigured(policy, binding, error));
    }
  }
  return out;
}

/** What policies are asked about a request, in order, and what is wrong with some of them. */
export async function invocations(
  policies: readonly BoundPolicy[],
  attributes: Attributes,
  namespace: NamespaceReader,
): Promise<(Invocation | Misconfigured)[]> {
  const out: (Invocation | Misconfigured)[] = [];
  for (const policy of policies) out.push(...(await invocationsOf(policy, attributes, namespace)));
  return out;
}

/** Whether a policy lets requests pass that it cannot be evaluated for. */
export const ignoresFailures = (policy: KubeObject): boolean => mapOf(policy.spec).failurePolicy === 'Ignore';

/** The namespace that expressions see: none for namespaces themselves. */
export const hasNamespaceObject = ({ resource, namespace }: Attributes): boolean =>
  namespace !== '' && !(resource.group === '' && resource.resource === 'namespaces');
