import type { JsonObject } from './object.ts';
import { PATCH_VERSIONS, perRelease, type Release } from './releases.ts';

/** The response of `/version` (apimachinery version.Info). */
export const versionInfo: (release: Release) => JsonObject = perRelease((release) => {
  const [major, minor] = release.split('.') as [string, string];
  return {
    major,
    minor,
    emulationMajor: major,
    emulationMinor: minor,
    minCompatibilityMajor: major,
    minCompatibilityMinor: String(Number(minor) - 1),
    gitVersion: `v${PATCH_VERSIONS[release]}+gunwale`,
    gitCommit: 'unknown',
    gitTreeState: 'clean',
    buildDate: '1970-01-01T00:00:00Z',
    goVersion: 'none',
    compiler: 'esbuild',
    platform: 'cloudflare/workers',
  };
});

const kubeVersion = /^v(\d+)(?:(alpha|beta)(\d+))?$/;
const stability: Record<string, number> = { alpha: 0, beta: 1 };

/**
 * Orders version names as discovery lists them, the preferred one first: GA before beta before alpha, each by falling
 * number, then every other name alphabetically.
 */
export function compareVersions(a: string, b: string): number {
  const [ma, mb] = [kubeVersion.exec(a), kubeVersion.exec(b)];
  if (ma === null || mb === null) {
    if (ma !== null) return -1;
    if (mb !== null) return 1;
    return a < b ? -1 : a > b ? 1 : 0;
  }
  const rank = (m: RegExpExecArray) => [stability[m[2] ?? ''] ?? 2, Number(m[1]), Number(m[3] ?? 0)];
  const [ra, rb] = [rank(ma), rank(mb)];
  return rb[0]! - ra[0]! || rb[1]! - ra[1]! || rb[2]! - ra[2]!;
}
