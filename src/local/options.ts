import type { PluginChoice } from '../apiserver/config/admission/order.ts';
import { pluginChoiceOf, pluginFlags } from './flags/admission.ts';
import { givenValues, type ParsedFlags } from './flags/group.ts';
import { checkNodeFlags } from './flags/nodes.ts';
import { parseFlags } from './flags/parse.ts';
import { processFlags } from './flags/process.ts';
import { auditPolicyFlags } from './flags/readers/audit.ts';
import { positiveDuration } from './flags/values.ts';
import { UsageError } from './usage.ts';

export { UsageError } from './usage.ts';

/** What `npm start` was asked for; absent values fall back to the data folder's record, then to the defaults. */
export interface Options extends ParsedFlags {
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
  auditPolicyFile: string | undefined;
  /** The data folder is removed afterwards. */
  isTemporary?: boolean;
}

/** Throws UsageError naming the first flag that is wrong. */
export function parseOptions(args: string[]): Options {
  const parsed = parseFlags(args);
  const { port, 'bind-address': bindAddress, data, inspect } = processFlags.values(parsed);
  const { replicas, processes, shards, shard } = givenValues(processFlags.flags, parsed);
  if (shards !== undefined && shard !== undefined) throw new UsageError('Give either --shard or --shards.');
  checkNodeFlags(parsed);
  return {
    ...parsed,
    port,
    bindAddress,
    data,
    replicas,
    processes,
    shards,
    shard: shard && [...new Set(shard)].sort(),
    inspect,
    admissionPlugins: pluginChoiceOf(pluginFlags.values(parsed)),
    auditPolicyFile: auditPolicyFlags.values(parsed)['audit-policy-file'],
  };
}

/** Whole seconds of a duration flag of another command. */
export function duration(name: string, text: string): number {
  try {
    return Math.ceil(positiveDuration.read(text) / 1000);
  } catch {
    throw new UsageError(`--${name} must be a duration above 0 such as 1h30m or 7d.`);
  }
}
