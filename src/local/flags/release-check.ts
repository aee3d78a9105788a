/** Checks the flags whose valid values depend on the Kubernetes release. */
import { RELEASES, type Release } from '../../machinery/api/releases.ts';
import { UsageError } from '../usage.ts';
import type { ParsedFlags } from './group.ts';
import { chosenRelease, releasesOf } from './release.ts';
import { flagTable } from './table.ts';

function firstError({ values }: ParsedFlags, release: Release): string | undefined {
  for (const [name, value] of Object.entries(values)) {
    const error = value !== undefined && flagTable.get(name)?.releaseError?.(value, release);
    if (error) return `--${name}: ${error}.`;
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
