import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { program, type Requirement } from '../../runner/requirements.ts';
import { CACHE } from '../rig/bundle.ts';

/** The test that needs simulated nodes. */
export const ROLLOUT = 'test/edge/acceptance/rollout.scenario.ts';
export const HELM_VERSION = '4.2.0';
export const HELM_PREFIX = join(CACHE, `helm-${HELM_VERSION}`);

/** The helm that install-helm.ts installed, or else the one on PATH. */
export function findHelm(): string | undefined {
  const installed = join(HELM_PREFIX, 'bin/helm');
  if (existsSync(installed)) return installed;
  return program('helm').met() ? 'helm' : undefined;
}

export const helmSource: Requirement = {
  name: 'helm, or micromamba or go to install it',
  programs: ['helm', 'micromamba', 'go'],
  met: () => findHelm() !== undefined || program('micromamba').met() || program('go').met(),
};
