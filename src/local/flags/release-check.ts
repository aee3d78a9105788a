/** Checks the flags whose valid values depend on the Kubernetes release. */

import { withGates } from '../../machinery/api/features.ts';
import { RELEASES, type Release } from '../../machinery/api/releases.ts';
import { sentence } from '../suggest.ts';
import { UsageError } from '../usage.ts';
import type { ParsedFlags } from './group.ts';
import { chosenRelease, releasesOf } from './release.ts';
import { flagTable } from './table.ts';

function firstError({ values }: ParsedFlags, release: Release): string | undefined {
  for (const [name, value] of Object.entries(values)) {
    const error = value !== undefined && flagTable.get(name)?.releaseError?.(value, release);
    if (error) return sentence(`--${name}: ${error}`);
  }
  return undefined;
}

export const dependsOnRelease = (parsed: ParsedFlags): boolean =>
  chosenRelease(parsed) !== undefined || Object.keys(parsed.given).some((name) => flagTable.get(name)?.releaseError);

/** The first of {@link releasesOf} that accepts the flags. Throws UsageError if none does. */
export function acceptingRelease(parsed: ParsedFlags): Release {
  const accepts = (release: Release): boolean => firstError(parsed, release) === undefined;
  const candidates = releasesOf(parsed);
  const accepting = candidates.find(accepts);
  if (accepting !== undefined) return accepting;
  const errors = candidates.map((release) => firstError(parsed, release));
  if (new Set(errors).size > 1)
    throw new UsageError(candidates.map((release, i) => `Kubernetes ${release}: ${errors[i]}`).join('\n'));
  const other = RELEASES.find(accepts);
  const hint =
    other && ` These flags are valid for Kubernetes ${other}, not ${candidates[0]}: see --kubernetes-version.`;
  throw new UsageError(`${errors[0]}${hint ?? ''}`);
}

/** Reads the flags for the first release that accepts both them and their files, whose CEL libraries differ by release. */
export function readForRelease<T>(parsed: ParsedFlags, read: (parsed: ParsedFlags & { existing: Release }) => T): T {
  const readFor = (existing: Release): T =>
    withGates({ kubernetesVersion: existing }, () => read({ ...parsed, existing }));
  const first = acceptingRelease(parsed);
  try {
    return readFor(first);
  } catch (error) {
    for (const release of releasesOf(parsed)) {
      if (release === first || firstError(parsed, release) !== undefined) continue;
      try {
        return readFor(release);
      } catch {
        // The first error is the one to report.
      }
    }
    throw error;
  }
}
