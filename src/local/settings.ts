/** Turns flags into fields of the Worker's configuration (src/config/index.ts). */

import { parseAuditPolicy } from '../config/audit/policy.ts';
import { parseTokenFile } from '../config/authn/token-file.ts';
import { SERVICE_ACCOUNT_ISSUER } from '../config/index.ts';
import { admissionOf } from './admission-flags.ts';
import { auditWebhookOf } from './audit-flags.ts';
import { authenticationOf } from './authentication-flags.ts';
import { authorizationOf } from './authorization-flags.ts';
import { readCertificates, readChecked } from './files.ts';
import { groups as declared, flagTable } from './flags/table.ts';
import { clusterSigningOf, proxyClientOf } from './identity-flags.ts';
import type { Options } from './options.ts';
import { UsageError } from './usage.ts';

export type Settings = Record<string, unknown>;

/** Flags that are stored together, so that giving one replaces them all. */
type Group = readonly [flags: RegExp, read: (options: Options) => Settings];

const ownGroups: readonly Group[] = [
  [
    /^(authentication-|anonymous-auth$|oidc-|requestheader-)/,
    (o) => ({ authentication: authenticationOf(o.authentication, SERVICE_ACCOUNT_ISSUER) }),
  ],
  [/^token-auth-file$/, (o) => ({ staticTokens: readChecked('token file', o.staticTokenFile, parseTokenFile) })],
  [/^client-ca-file$/, (o) => ({ clientCA: o.clientCAFile && readCertificates('client CA file', o.clientCAFile) })],
  [/^authorization-/, (o) => ({ authorization: authorizationOf(o.authorization) })],
  [
    /admission-/,
    (o) => ({
      admissionPlugins: o.admissionPlugins,
      admission: admissionOf(o.admissionConfigFile, o.admissionPlugins.enable),
    }),
  ],
  [/^audit-policy-file$/, (o) => ({ auditPolicy: readChecked('audit policy', o.auditPolicyFile, parseAuditPolicy) })],
  [/^audit-(webhook-|log-path$)/, (o) => ({ auditLog: wantsAuditLog(o), ...auditWebhookOf(o.auditWebhook) })],
  [/^cluster-signing-/, (o) => clusterSigningOf(o.identity)],
  [/^proxy-client-/, (o) => proxyClientOf(o.identity)],
  [/^service-cluster-ip-range$/, serviceRange],
  [/^advertise-address$/, ({ advertiseAddress }) => ({ advertiseAddress })],
  [/^control-loops$/, ({ controlLoops }) => ({ controlLoops })],
  [/^max-requests-inflight$/, ({ maxRequestsInflight }) => ({ maxRequestsInflight })],
  [/^max-mutating-requests-inflight$/, ({ maxMutatingRequestsInflight }) => ({ maxMutatingRequestsInflight })],
  [/^event-ttl$/, ({ eventTTLSeconds }) => ({ eventTTLSeconds })],
  [/^etcd-compaction-interval$/, ({ compactionIntervalSeconds }) => ({ compactionIntervalSeconds })],
  [/^quota-backend-bytes$/, ({ storageQuotaBytes }) => ({ storageQuotaBytes })],
];

const groups: readonly Group[] = [
  ...ownGroups.filter(([flags]) => ![...flagTable.keys()].some((name) => flags.test(name))),
  ...declared.flatMap(({ flags, settings }): Group[] =>
    settings ? [[new RegExp(`^(${Object.keys(flags).join('|')})$`), settings]] : [],
  ),
];

const groupOf = (flag: string): Group | undefined => groups.find(([flags]) => flags.test(flag));

/** Whether a flag of `start` configures the cluster, and not the local processes. */
export const isSetting = (flag: string): boolean => groupOf(flag) !== undefined;

export const sameGroup = (a: string, b: string): boolean => groupOf(a) === groupOf(b);

/** The fields that the given flags set, with the files they name read and validated. Throws UsageError. */
export function settingsOf(options: Options): Settings {
  const given = new Set(Object.keys(options.given).map(groupOf));
  return Object.assign({}, ...groups.filter((group) => given.has(group)).map(([, read]) => read(options)));
}

/** As {@link settingsOf}, with defaults for the flags that were not given. */
export function settingsWithDefaults(options: Options): Settings {
  return Object.assign({}, ...groups.map(([, read]) => read(options)));
}

/** Audit events are logged unless only a webhook is configured. */
export function wantsAuditLog({ auditLogPath, auditWebhook }: Options): boolean {
  return auditLogPath !== undefined || auditWebhook['audit-webhook-config-file'] === undefined;
}

function serviceRange({ serviceClusterIPRange }: Options): Settings {
  firstAddress(serviceClusterIPRange);
  return { serviceClusterIPRange };
}

/** The first usable address of an IPv4 range, which the `kubernetes` Service gets. */
export function firstAddress(range: string): string {
  const parts = /^(\d+)\.(\d+)\.(\d+)\.(\d+)\/\d+$/.exec(range)?.slice(1).map(Number);
  if (!parts || parts.some((part) => part > 255))
    throw new UsageError(`--service-cluster-ip-range ${range} is not an IPv4 range such as 10.0.0.0/24.`);
  return [...parts.slice(0, 3), parts[3]! + 1].join('.');
}
