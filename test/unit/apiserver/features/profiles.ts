import { disabled } from './disabled.ts';
import { enabled } from './enabled.ts';
import { betaVersions, withoutBundles, withoutRequests } from './new-apis.ts';
import { restricted } from './restricted.ts';
import type { Profile } from './steps.ts';

/** By the name of their recording. */
export const profiles: Readonly<Record<string, Profile>> = {
  enabled,
  disabled,
  restricted,
  'beta-versions': betaVersions,
  'without-bundles': withoutBundles,
  'without-requests': withoutRequests,
};
