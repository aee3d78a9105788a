import type { LoopName } from '../../protocol/services/control-loops.ts';
import { parseBool } from '../../util/go-strings.ts';
import { pluginFlags } from '../flags/admission.ts';
import type { ParsedFlags } from '../flags/group.ts';
import { chosenRelease, releaseType } from '../flags/release.ts';
import { UsageError } from '../usage.ts';

/** kube-apiserver's defaults, where Gunwale's differ. The bind address stays on loopback. */
const UPSTREAM_DEFAULTS: Readonly<Record<string, string>> = {
  'allow-privileged': 'false',
  'enable-bootstrap-token-auth': 'false',
  'enable-aggregator-routing': 'false',
  'request-timeout': '1m',
  'audit-log-mode': 'blocking',
  'audit-log-maxbackup': '100',
  'audit-log-maxage': '366',
  'audit-webhook-batch-max-wait': '30s',
  'audit-webhook-initial-backoff': '10s',
};

/** Admission adds the protection finalizers, which would block a deletion. */
const DELETION_LOOPS: readonly LoopName[] = [
  'garbage-collector',
  'namespace',
  'pvc-protection',
  'pv-protection',
  'volumeattributesclass-protection',
];

/** The flag for `GUNWALE_ENVTEST_VERSION`, unless the suite selects a release itself. */
export function envtestVersion(parsed: ParsedFlags, { GUNWALE_ENVTEST_VERSION: text }: NodeJS.ProcessEnv): string[] {
  if (!text || chosenRelease(parsed) !== undefined) return [];
  try {
    return [`--kubernetes-version=${releaseType.read(text)}`];
  } catch (error) {
    throw new UsageError(`GUNWALE_ENVTEST_VERSION is ${JSON.stringify(text)}, but ${(error as Error).message}.`);
  }
}

/** The flags to add to a suite's own, so that the server behaves like a bare kube-apiserver. */
export function envtestDefaults(parsed: ParsedFlags, env: NodeJS.ProcessEnv): string[] {
  const collects = parseBool(env.GUNWALE_ENVTEST_GC || 'false');
  if (collects === undefined) throw new UsageError('GUNWALE_ENVTEST_GC must be true or false.');
  const defaults = {
    ...UPSTREAM_DEFAULTS,
    'control-loops': collects ? DELETION_LOOPS.join() : 'none',
    ...(!parsed.given['authorization-config'] && { 'authorization-mode': 'AlwaysAllow' }),
  };
  const flags = Object.entries(defaults)
    .filter(([name]) => !(name in parsed.given))
    .map(([name, value]) => `--${name}=${value}`);
  const { 'enable-admission-plugins': enabled = [], 'admission-control': only } = pluginFlags.values(parsed);
  return only || enabled.includes('NodeRestriction')
    ? flags
    : [...flags, '--disable-admission-plugins=NodeRestriction'];
}
