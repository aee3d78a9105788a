import type { PluginChoice } from '../apiserver/config/admission/order.ts';
import { pluginChoiceOf, pluginFlags } from './flags/admission.ts';
import { givenValues, type ParsedFlags } from './flags/group.ts';
import { parseFlags } from './flags/parse.ts';
import { processFlags } from './flags/process.ts';
import { auditDestinationFlags, auditFileFlags, auditPolicyFlags } from './flags/readers/audit.ts';
import { type AuthenticationFlags, authenticationFlags } from './flags/readers/authentication.ts';
import { type AuthorizationFlags, authorizationFlags } from './flags/readers/authorization.ts';
import { positiveDuration } from './flags/values.ts';
import { UsageError } from './usage.ts';

export { UsageError } from './usage.ts';

/** What `npm start` was asked for; absent values fall back to the data folder's record, then to the defaults. */
export interface Options extends ParsedFlags {
  identity: Record<string, string>;
  advertiseAddress: string;
  serviceClusterIPRange: string;
  port: number;
  bindAddress: string;
  data: string;
  replicas: number | undefined;
  processes: number | undefined;
  shards: number | undefined;
  shard?: string[] | undefined;
  /** Port of the API process's debugger. */
  inspect: number | undefined;
  admissionPlugins: PluginChoice;
  admissionConfigFile: string | undefined;
  authentication: AuthenticationFlags;
  authorization: AuthorizationFlags;
  auditPolicyFile: string | undefined;
  /** `-`: standard output. */
  auditLogPath: string | undefined;
  /** MiB. */
  auditLogMaxSize: number;
  auditLogMaxBackup: number;
  /** Days. */
  auditLogMaxAge?: number;
  auditLogCompress?: boolean;
}

/** Throws UsageError naming the first flag that is wrong. */
export function parseOptions(args: string[]): Options {
  const parsed = parseFlags(args);
  const { port, 'bind-address': bindAddress, data, inspect } = processFlags.values(parsed);
  const { replicas, processes, shards, shard } = givenValues(processFlags.flags, parsed);
  if (shards !== undefined && shard !== undefined) throw new UsageError('Give either --shard or --shards.');
  const [plugins, auditFile] = [pluginFlags.values(parsed), auditFileFlags.values(parsed)];
  return {
    ...parsed,
    identity: parsed.given,
    advertiseAddress: parsed.given['advertise-address'] ?? '127.0.0.1',
    serviceClusterIPRange: parsed.given['service-cluster-ip-range'] ?? '10.0.0.0/24',
    port,
    bindAddress,
    data,
    replicas,
    processes,
    shards,
    shard: shard && [...new Set(shard)].sort(),
    inspect,
    admissionPlugins: pluginChoiceOf(plugins),
    admissionConfigFile: plugins['admission-control-config-file'],
    authentication: givenValues(authenticationFlags, parsed),
    authorization: givenValues(authorizationFlags, parsed),
    auditPolicyFile: auditPolicyFlags.values(parsed)['audit-policy-file'],
    auditLogPath: auditDestinationFlags.values(parsed)['audit-log-path'],
    auditLogMaxSize: auditFile['audit-log-maxsize'],
    auditLogMaxBackup: auditFile['audit-log-maxbackup'],
    auditLogMaxAge: auditFile['audit-log-maxage'],
    auditLogCompress: auditFile['audit-log-compress'],
  };
}

/** Whole seconds of a duration flag of another command. */
export function duration(name: string, text: string): number {
  try {
    return Math.ceil(positiveDuration.read(text) / 1000);
  } catch {
    throw new UsageError(`--${name} must be a duration above 0 such as 1h30m.`);
  }
}
