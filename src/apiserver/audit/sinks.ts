import { stringifyJson } from '../../machinery/codec/json/json.ts';
import type { AuditLogOptions } from '../config/audit/backend.ts';
import type { Config } from '../config/index.ts';
import type { Outbound } from '../outbound/index.ts';
import { Allowance, limitedLog, limitedQueue } from './allowance.ts';
import { blockingSink } from './blocking-sink.ts';
import { legacyLine } from './legacy-format.ts';
import { consoleSink, logBackend } from './log.ts';
import {
  type AuditBackend,
  AuditSink,
  type Batching,
  type EventWriter,
  LOG_BATCHING,
  type SinkCounts,
  type SinkRuntime,
} from './sink.ts';
import { truncating } from './truncate.ts';
import { webhookBackend } from './webhook.ts';

type Encode = NonNullable<AuditBackend['encode']>;

interface SinkDeps {
  /** Absent: the log is the console. */
  logService: Pick<Fetcher, 'fetch'> | undefined;
  outbound: Outbound;
  runtime: SinkRuntime;
  counts: SinkCounts;
}

function sinkOf(
  backend: AuditBackend,
  options: Batching & Pick<AuditLogOptions, 'mode'>,
  runtime: SinkRuntime,
  counts: SinkCounts,
): EventWriter {
  return (options.mode ?? 'batch') === 'batch'
    ? new AuditSink(backend, options, runtime, counts)
    : blockingSink(backend, options, runtime, counts);
}

function logSink(options: AuditLogOptions, encode: Encode, { logService, runtime, counts }: SinkDeps): EventWriter {
  if (!logService) return consoleSink(counts, encode);
  // The durable queue delivers to the webhook only.
  const unqueued = { ...runtime, enqueue: undefined };
  return sinkOf({ ...logBackend(logService), encode }, { ...LOG_BATCHING, ...options }, unqueued, counts);
}

/** The configured destinations of audit events. */
export function auditSinks(config: Config, deps: SinkDeps): EventWriter[] {
  const { auditLog, auditLogOptions: log, auditWebhook: webhook, tenant } = config;
  const { outbound, counts } = deps;
  const limit = config.limits?.auditBytesPerHour ?? Infinity;
  const allowanceOf = (name: string): Allowance => new Allowance(`${tenant.uid}/${name}`, limit, deps.runtime.now);
  const runtime: SinkRuntime =
    limit === Infinity
      ? deps.runtime
      : { ...deps.runtime, sharesMemory: true, enqueue: limitedQueue(deps.runtime.enqueue, allowanceOf('queue')) };
  const sinks: EventWriter[] = [];
  if (auditLog) {
    const encode = log.format === 'legacy' ? legacyLine : stringifyJson;
    const sink = logSink(log, encode, { ...deps, runtime });
    const isStrict = log.mode === 'blocking-strict';
    const options = { cluster: tenant.name, allowance: allowanceOf('log'), encode, isStrict, counts };
    sinks.push(truncating(limit === Infinity ? sink : limitedLog(sink, options), log.truncate?.maxEventBytes, counts));
  }
  if (!webhook) return sinks;
  const sink = sinkOf(webhookBackend(webhook, outbound), webhook, runtime, counts);
  return [...sinks, truncating(sink, webhook.truncate?.maxEventBytes, counts)];
}
