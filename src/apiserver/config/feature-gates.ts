import { changedGates, type Features, type Gate, gateSpecs, isEnabled } from '../../machinery/api/features.ts';
import { releaseOf } from '../../machinery/api/releases.ts';

const STAGE_GATES: ReadonlySet<string> = new Set(['AllAlpha', 'AllBeta']);

/** Why the gates cannot be set like this: first as kube-apiserver would say, then what is not implemented. */
export function featureGatesError(gates: Features): string | undefined {
  const specs = gateSpecs(releaseOf(gates));
  for (const [name, value] of Object.entries(gates.featureGates ?? {})) {
    const spec = specs.get(name as Gate);
    if (spec === undefined && !STAGE_GATES.has(name)) return `unrecognized feature gate: ${name}`;
    if (spec?.locked && spec.default !== value)
      return `cannot set feature gate ${name} to ${value}, feature is locked to ${spec.default}`;
  }
  for (const [gate, { requires = [] }] of specs) {
    const missing = isEnabled(gates, gate) ? requires.filter((other) => !isEnabled(gates, other)) : [];
    if (missing.length > 0)
      return `${gate} is enabled, but depends on features that are disabled: [${missing.join(' ')}]`;
  }
  const refused = changedGates(gates)
    .filter(([, { effect, ignored }]) => effect === undefined && ignored === undefined)
    .map(([gate, spec]) => `${gate}=${!spec.default}`);
  return refused.length > 0 ? `not supported: ${refused.join(', ')}; only the default is implemented` : undefined;
}
