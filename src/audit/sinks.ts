import { stringifyJson } from '../codec/json.ts';
import type { AuditLogOptions } from '../config/audit/backend.ts';
import type { Config } from '../config/index.ts';
import type { Outbound } from '../outbound/index.ts';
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

function logSink(options: AuditLogOptions, { logService, runtime, counts }: SinkDeps): EventWriter {
  const encode = options.format === 'legacy' ? legacyLine : stringifyJson;
  if (!logService) return consoleSink(counts, encode);
  // The durable queue delivers to the webhook only.
  const unqueued = { ...runtime, enqueue: undefined };
  return sinkOf({ ...logBackend(logService), encode }, { ...LOG_BATCHING, ...options }, unqueued, counts);
}

/** The configured destinations of audit events. */
export function auditSinks(
  { auditLog, auditLogOptions: log, auditWebhook: webhook }: Config,
  deps: SinkDeps,
): EventWriter[] {
  const { outbound, runtime, counts } = deps;
  const sinks = auditLog ? [truncating(logSink(log, deps), log.truncate?.maxEventBytes, counts)] : [];
  if (!webhook) return sinks;
  const sink = sinkOf(webhookBackend(webhook, outbound), webhook, runtime, counts);
  return [...sinks, truncating(sink, webhook.truncate?.maxEventBytes, counts)];
}
