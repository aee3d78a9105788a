/**
 * Certificate policies (RFC 5280, 6.1). Any policy is acceptable to the server, so only the deepest level of the policy
 * tree matters.
 */
import type { Certificate } from './certificate.ts';

const ANY_POLICY = '551d2000';

function validPolicies({ policies = [] }: Certificate, expected: ReadonlySet<string>, allowsAny: boolean): Set<string> {
  const named = policies.filter(
    (policy) => policy !== ANY_POLICY && (expected.has(policy) || expected.has(ANY_POLICY)),
  );
  return new Set(allowsAny && policies.includes(ANY_POLICY) ? [...named, ...expected] : named);
}

/** The policies that the next certificate may assert. */
function mapPolicies(
  { policyMappings = [] }: Certificate,
  valid: ReadonlySet<string>,
  allowsMapping: boolean,
): Set<string> {
  const expected = new Set(valid);
  for (const { issuer } of policyMappings) expected.delete(issuer);
  for (const { issuer, subject } of allowsMapping ? policyMappings : [])
    if (valid.has(issuer) || valid.has(ANY_POLICY)) expected.add(subject);
  return expected;
}

const mapsAnyPolicy = ({ policyMappings = [] }: Certificate): boolean =>
  policyMappings.some(({ issuer, subject }) => issuer === ANY_POLICY || subject === ANY_POLICY);

/** `chain` goes from the leaf to the root, whose own policies do not count. */
export function satisfiesPolicies(chain: readonly Certificate[]): boolean {
  const [leaf, ...intermediates] = chain.slice(0, -1);
  if (leaf === undefined) return true;
  // How many more certificates each rule spares.
  const spared = {
    requireExplicitPolicy: chain.length,
    inhibitPolicyMapping: chain.length,
    inhibitAnyPolicy: chain.length,
  };
  let expected = new Set([ANY_POLICY]);
  let hasTree = true;
  for (const ca of intermediates.reverse()) {
    const isSelfIssued = ca.rawIssuer.equals(ca.rawSubject);
    hasTree &&= (ca.policies ?? []).length > 0;
    if (hasTree && spared.inhibitPolicyMapping > 0 && mapsAnyPolicy(ca)) return false;
    const valid = validPolicies(ca, expected, spared.inhibitAnyPolicy > 0 || isSelfIssued);
    expected = mapPolicies(ca, valid, spared.inhibitPolicyMapping > 0);
    for (const rule of ['requireExplicitPolicy', 'inhibitPolicyMapping', 'inhibitAnyPolicy'] as const)
      spared[rule] = Math.min(spared[rule] - Number(!isSelfIssued), ca[rule] ?? chain.length);
  }
  const isRequired = spared.requireExplicitPolicy <= 1 || leaf.requireExplicitPolicy === 0;
  return !isRequired || validPolicies(leaf, expected, spared.inhibitAnyPolicy > 0).size > 0;
}
