/** The flags that select a Kubernetes release. */
import { DEFAULT_RELEASE, isRelease, PATCH_VERSIONS, RELEASES, type Release } from '../../machinery/api/releases.ts';
import { versionInfo } from '../../machinery/api/version.ts';
import { UsageError } from '../usage.ts';
import { flagGroup, type ParsedFlags } from './group.ts';
import { list, reject, type ValueType } from './values.ts';

const VERSION = /^v?(\d+\.\d+)(?:\.(?:(\d+)|x))?(?:\+gunwale)?$/i;

const asRelease = (minor: string | undefined): Release =>
  isRelease(minor) ? minor : reject(`the supported Kubernetes versions are ${RELEASES.join(', ')}`);

/** `1.37`, `v1.37`, `1.37.3` or `1.37.x`. */
export const releaseType: ValueType<Release> = {
  placeholder: RELEASES.join('|'),
  read: (text) => asRelease(VERSION.exec(text.trim())?.[1]),
};

/** `1.36` or `kube=1.36`, as `MAJOR.MINOR`. */
function componentVersion(text: string): string {
  const [, component = 'kube', version = ''] = /^(?:([^=]*)=)?(.*)$/s.exec(text)!.map((part) => part?.trim());
  if (component !== 'kube') reject(`component not registered: ${component}`);
  const [, minor, patch = '0'] = /^v?(\d+\.\d+)(?:\.(\d+))?$/.exec(version) ?? reject('must be a version such as 1.36');
  return Number(patch) === 0 ? minor! : reject(`patch version not allowed, got: kube=${version}`);
}

/** Rejects every version but the one below the release. */
export function previousMinorError(versions: readonly string[], release: Release): string | false {
  const { minCompatibilityMajor, minCompatibilityMinor } = versionInfo(release);
  const previous = `${minCompatibilityMajor}.${minCompatibilityMinor}`;
  return versions.some((version) => version !== previous) && `must be ${previous} for Kubernetes ${release}`;
}

export const releaseFlags = flagGroup(
  {
    'kubernetes-version': {
      type: releaseType,
      help: `the Kubernetes release: ${DEFAULT_RELEASE} for a new cluster; an existing one keeps its own, or is upgraded or rolled back to this`,
      notice(release: Release, { given }: ParsedFlags) {
        const patch = VERSION.exec(given['kubernetes-version']!.trim())?.[2];
        const served = PATCH_VERSIONS[release];
        return patch !== undefined && `${release}.${patch}` !== served && `${release} is served as ${served}`;
      },
    },
    'emulated-version': {
      type: list({ placeholder: 'VERSION', read: (text) => asRelease(componentVersion(text)) }),
      help: 'selects the release, as --kubernetes-version does',
    },
    'min-compatibility-version': {
      type: list({ placeholder: 'VERSION', read: componentVersion }),
      help: 'only the version below the release is accepted',
      releaseError(versions: string[], release: Release) {
        const error = previousMinorError(versions, release);
        return error && `${error}, because storage versions and CEL libraries are fixed`;
      },
    },
  },
  (_, parsed) => ({ kubernetesVersion: releasesOf(parsed)[0] }),
);

/** The release that the flags select, if any. Throws UsageError if they disagree. */
export function chosenRelease({ values }: ParsedFlags): Release | undefined {
  const named = [values['kubernetes-version'] ?? [], values['emulated-version'] ?? []].flat() as Release[];
  const distinct = [...new Set(named)];
  if (distinct.length <= 1) return distinct[0];
  throw new UsageError(
    `--kubernetes-version and --emulated-version must name one release, not ${distinct.join(' and ')}.`,
  );
}

/** The releases that the flags may apply to: one, unless only the server knows. */
export function releasesOf(parsed: ParsedFlags): readonly Release[] {
  const release = chosenRelease(parsed) ?? parsed.existing ?? DEFAULT_RELEASE;
  return release === 'unknown' ? RELEASES : [release];
}
