/** Every flag of `start`. Drives parsing, `--help`, `/flagz` and docs/flags.md. */

import { admissionFlags } from './admission.ts';
import { contextFlags } from './context.ts';
import { gateFlags } from './gates.ts';
import type { Flag, FlagGroup } from './group.ts';
import { keyFlags, serviceAccountFlags } from './keys.ts';
import { lifecycleFlags } from './lifecycle.ts';
import { metricFlags } from './metrics.ts';
import { networkFlags } from './network.ts';
import { nodeFlags } from './nodes.ts';
import { processFlags } from './process.ts';
import { auditFlags } from './readers/audit.ts';
import { authenticationGroups } from './readers/authentication.ts';
import { authorizationGroup } from './readers/authorization.ts';
import { requestFlags } from './requests.ts';
import { storageFlags } from './storage.ts';
import { tlsFlags } from './tls.ts';
import { unsupportedFlags } from './unsupported.ts';
import { workloadFlags } from './workloads.ts';

export const sections: Readonly<Record<string, readonly FlagGroup[]>> = {
  'Local server': [processFlags, contextFlags],
  'Connections and shutdown': lifecycleFlags,
  Requests: requestFlags,
  'Serving certificates': tlsFlags,
  'Kubelets, aggregation and signing': keyFlags,
  Authentication: authenticationGroups,
  'Service account tokens': serviceAccountFlags,
  Authorization: [authorizationGroup],
  Admission: admissionFlags,
  Auditing: auditFlags,
  'APIs and features': gateFlags,
  Services: networkFlags,
  'Storage and control loops': storageFlags,
  'Container nodes': [nodeFlags],
  Workloads: workloadFlags,
  Metrics: metricFlags,
};

export const groups: readonly FlagGroup[] = [unsupportedFlags, ...Object.values(sections).flat()];

export const flagTable: ReadonlyMap<string, Flag> = new Map(groups.flatMap(({ flags }) => Object.entries(flags)));

export const canonicalName = (name: string): string => flagTable.get(name)?.aliasOf ?? name;

export const groupOf = (name: string): FlagGroup | undefined => groups.find(({ flags }) => Object.hasOwn(flags, name));

/** Whether a flag configures the cluster, and not the local processes. */
export const isSetting = (name: string): boolean =>
  groupOf(name)?.settings !== undefined && flagTable.get(name)?.status === undefined;
