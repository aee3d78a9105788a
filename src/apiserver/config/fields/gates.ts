import * as v from 'valibot';
import type { Features } from '../../../machinery/api/features.ts';
import { DEFAULT_RELEASE, RELEASES, releaseOf } from '../../../machinery/api/releases.ts';
import { featureGatesError } from '../feature-gates.ts';
import { canonicalKeys, type RuntimeConfig, runtimeConfigError } from '../runtime-config.ts';

const switches = v.record(v.string(), v.boolean());

export const gateFields = {
  kubernetesVersion: v.optional(
    v.picklist(RELEASES, `must be ${RELEASES.map((one) => `"${one}"`).join(' or ')}`),
    DEFAULT_RELEASE,
  ),
  runtimeConfig: v.optional(v.pipe(switches, v.transform(canonicalKeys)), {}),
  featureGates: v.optional(v.pipe(switches, v.readonly()), {}),
} satisfies v.ObjectEntries;

/** Why the release cannot have these APIs and gates, after the name of the setting. */
export function gateFieldsError(settings: Features & { runtimeConfig: RuntimeConfig }): string | undefined {
  const apis = runtimeConfigError(settings.runtimeConfig, releaseOf(settings));
  if (apis !== undefined) return `runtimeConfig: ${apis}`;
  const gates = featureGatesError(settings);
  return gates === undefined ? undefined : `featureGates: ${gates}`;
}
