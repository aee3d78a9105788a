/** The settings that a deploy sends to the cluster. */

import { X509Certificate } from 'node:crypto';
import { rootCertificates } from 'node:tls';
import { passedOver } from '../../apiserver/config/audit/policy.ts';
import { parseTokenFile } from '../../apiserver/config/authn/token-file.ts';
import { MAX_SETTINGS_BYTES } from '../../apiserver/tenants/management.ts';
import { readCertificates } from '../../local/files/files.ts';
import type { ParsedFlags } from '../../local/flags/group.ts';
import { releaseFlags } from '../../local/flags/release.ts';
import { readForRelease } from '../../local/flags/release-check.ts';
import { type Settings, sameGroup, settingsOf, validateSettings } from '../../local/settings.ts';
import { UsageError } from '../../local/usage.ts';
import { MAX_QUOTA_BYTES } from '../../protocol/groups/replica-settings.ts';
import type { DeployFlags } from './flags.ts';

const MIN_TOKEN_LENGTH = 16;
/** The CAs of Cloudflare's edge certificates. The full root store would add over 200 KB to every namespace. */
const EDGE_ROOTS = /^CN=(ISRG Root|GTS Root|SSL\.com TLS|USERTrust|Sectigo Public Server)/m;

/** What a cluster on Cloudflare starts with. */
export function edgeDefaults(): Settings {
  const roots = rootCertificates.filter((pem) => EDGE_ROOTS.test(new X509Certificate(pem).subject));
  return { serverCA: `${roots.join('\n')}\n`, securePort: 443 };
}

/** The flags to keep beside the settings. The version is left out, because it also changes in other ways. */
export const recordedFlags = ({ given }: ParsedFlags): Record<string, string> =>
  Object.fromEntries(Object.entries(given).filter(([name]) => !(name in releaseFlags.flags)));

/** The fields that this run's flags set, validated as the Worker will validate them. `previous`: flags of earlier runs. */
export function deploySettings(
  flags: Pick<DeployFlags, 'cluster' | 'clientCertificates' | 'serverCaFile'>,
  previous: Record<string, string>,
): Settings {
  const { cluster, clientCertificates, serverCaFile } = flags;
  const given = recordedFlags(cluster);
  rejectDroppedFlags(Object.keys(given), Object.keys(previous));
  const settings = {
    ...settingsOf(cluster),
    ...(Object.keys(given).length > 0 && { flags: { ...previous, ...given } }),
    ...(clientCertificates !== undefined && { edgeClientCertificates: clientCertificates }),
    ...(serverCaFile !== undefined && { serverCA: readCertificates('server CA file', serverCaFile) }),
  };
  if (Object.keys(settings).length > 0)
    readForRelease(cluster, ({ existing }) => validate({ kubernetesVersion: existing, ...settings }));
  return settings;
}

/** Otherwise adding an OIDC issuer would silently undo an earlier `--anonymous-auth=false`. */
function rejectDroppedFlags(given: string[], previous: string[]): void {
  const dropped = previous.filter((old) => !given.includes(old) && given.some((name) => sameGroup(name, old)));
  if (dropped.length === 0) return;
  throw new UsageError(
    `These flags would undo --${dropped.join(', --')} of an earlier run: repeat that too, or pass --reset-settings with every setting you want to keep.`,
  );
}

function validate(settings: Settings): void {
  const text = JSON.stringify({ ...edgeDefaults(), ...settings });
  if (Buffer.byteLength(text) > MAX_SETTINGS_BYTES)
    throw new UsageError('The settings and the files they name exceed 1 MiB: shorten the largest file.');
  if (Number(settings.storageQuotaBytes) > MAX_QUOTA_BYTES)
    throw new UsageError('--quota-backend-bytes may be at most 8Gi, because a Durable Object holds 10 GB.');
  validateSettings(settings);
}

/** Valid settings that may not do what the user expects. */
export function warningsOf(settings: Settings, hasEgress: boolean): string[] {
  const warnings = passedOver(String(settings.auditPolicy ?? '')).map(
    (fault) => `ignored in the audit policy: ${fault}.`,
  );
  if (
    !hasEgress &&
    /"(authority|certificateAuthority|serverName)":"[^"]|"identity":\{|"insecure":true/.test(JSON.stringify(settings))
  )
    warnings.push('a webhook or issuer with its own TLS settings needs the egress service: see --egress-url.');
  const usesCertificates = settings.clientCA ?? (settings.authentication as { requestHeader?: object })?.requestHeader;
  if (usesCertificates && !settings.edgeClientCertificates)
    warnings.push('a client CA has an effect only on a deployment with --client-certificates.');
  const weak = parseTokenFile(String(settings.staticTokens ?? '')).filter(
    ({ token }) => token.length < MIN_TOKEN_LENGTH,
  );
  if (weak.length > 0)
    warnings.push(
      `the token file has tokens under ${MIN_TOKEN_LENGTH} characters (${weak.length}), which can be guessed. A header row counts as a token.`,
    );
  return warnings;
}
