/** The Kubernetes release that a suite tests, and where build.sh puts its programs. KUBERNETES_VERSION selects it. */
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { DEFAULT_RELEASE, PATCH_VERSIONS, RELEASES, type Release } from '../../src/machinery/api/releases.ts';
import type { Suite } from '../runner/suite.ts';

function chosenRelease(version = PATCH_VERSIONS[DEFAULT_RELEASE] as string): Release {
  const release = RELEASES.find((one) => PATCH_VERSIONS[one] === version.replace(/^v/, ''));
  if (release !== undefined) return release;
  throw new Error(`KUBERNETES_VERSION must be ${Object.values(PATCH_VERSIONS).join(' or ')}, not "${version}".`);
}

export const RELEASE: Release = chosenRelease(process.env.KUBERNETES_VERSION || undefined);

export const PROGRAM_CACHE: string = resolve(
  process.env.SUITES_BIN || join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'gunwale-suites'),
);

/** go.mod pins the default release. build.sh derives a module for any other. */
const isPinned = (release: Release): boolean => release === DEFAULT_RELEASE;

export const LATER_RELEASES: readonly Release[] = RELEASES.filter((release) => !isPinned(release));

const programsOf = (release: Release): string =>
  isPinned(release) ? PROGRAM_CACHE : join(PROGRAM_CACHE, `v${PATCH_VERSIONS[release]}`);

export const BINARIES: string = programsOf(RELEASE);

export const REFERENCE_MODULE: string = isPinned(RELEASE) ? import.meta.dirname : join(BINARIES, 'module');

/** The suites for each release. Those of the default one keep their names. */
export const forEachRelease = (suites: readonly Suite[]): Suite[] =>
  RELEASES.flatMap((release) =>
    suites.map(({ name, description, env, ...suite }) => ({
      ...suite,
      name: isPinned(release) ? name : `${name}-${release}`,
      description: `${description} (${release})`,
      env: { ...env, KUBERNETES_VERSION: PATCH_VERSIONS[release] },
    })),
  );
