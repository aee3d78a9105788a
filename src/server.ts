import { waitUntil } from 'cloudflare:workers';
import { documentCache } from './aggregation/documents.ts';
import type { TenantUid, UserInfo } from './api/identity.ts';
import { createApp } from './app.ts';
import { Auditor } from './audit/index.ts';
import { consoleSink, logBackend } from './audit/log.ts';
import { AuditSink, LOG_BATCHING } from './audit/sink.ts';
import { webhookBackend } from './audit/webhook.ts';
import { parseAuditPolicy } from './config/audit/policy.ts';
import type { Config } from './config/index.ts';
import { FlowControl } from './flowcontrol/index.ts';
import { membersClient, seatClaimer } from './keyspace/client.ts';
import { Metrics } from './metrics/metrics.ts';
import { MetricsReporter } from './metrics/reporter.ts';
import { type Outbound, outboundOf } from './outbound/index.ts';
import type { Bindings } from './protocol/bindings.ts';
import { telemetryClient } from './protocol/telemetry.ts';
import type { ClientRequest } from './request/client-request.ts';
import type { AppDeps } from './routes/deps.ts';

/** Who the server is to itself. */
const SERVER: UserInfo = { name: 'system:apiserver', groups: ['system:masters', 'system:authenticated'], extra: {} };

const runtime = {
  now: () => Date.now(),
  sleep: (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms)),
  keep: waitUntil,
};

type Fetch = (request: ClientRequest) => Promise<Response>;

/** A cluster's API server in one isolate, for one version of its settings. */
export interface Server {
  config: Config;
  /** Serves clients. */
  fetch: Fetch;
  /** Serves calls of the process itself, past authentication. */
  loopback: Fetch;
}

export type ServerOptions = Pick<AppDeps, 'config' | 'keyspace' | 'settingsRevision' | 'fanOut'>;

export function createServer(env: Bindings, { config, keyspace, settingsRevision, fanOut }: ServerOptions): Server {
  const metrics = new Metrics(new Date());
  const telemetry = telemetryClient(env, config.tenant.uid);
  const seats = config.maxRequestsInflight + config.maxMutatingRequestsInflight;
  const flowControl = new FlowControl(seats, {
    now: () => Date.now(),
    metrics: metrics.flows,
    claim: seatClaimer(env, config.tenant),
    keep: waitUntil,
  });
  const members = (_: TenantUid, shard: string) => membersClient(env, config.tenant, shard);
  const outbound = outboundOf(env);
  const auditor = auditorOf(env, config, metrics, outbound);
  const now = () => new Date();
  const documents = documentCache();
  const deps = {
    config,
    keyspace,
    members,
    metrics,
    reporter: telemetry && new MetricsReporter(metrics, telemetry, runtime),
    flowControl,
    now,
    outbound,
    documents,
    keep: waitUntil,
    ...(auditor && { auditor }),
  };
  const clients = createApp({ ...deps, settingsRevision, fanOut });
  const own = createApp({ ...deps, loopback: SERVER });
  return {
    config,
    fetch: async (request) => clients.fetch(request as Request),
    loopback: async (request) => own.fetch(request as Request),
  };
}

/** Auditing as the configuration says. Throws where its policy is wrong. */
function auditorOf(env: Bindings, config: Config, metrics: Metrics, outbound: Outbound): Auditor | undefined {
  const { auditPolicy, auditLog, auditWebhook } = config;
  if (auditPolicy === '') return undefined;
  const sinks: Pick<AuditSink, 'write'>[] = [];
  if (auditLog)
    sinks.push(
      env.AUDIT_LOG ? new AuditSink(logBackend(env.AUDIT_LOG), LOG_BATCHING, runtime, metrics) : consoleSink(metrics),
    );
  if (auditWebhook) {
    const enqueue = telemetryClient(env, config.tenant.uid)?.enqueueAudit;
    sinks.push(new AuditSink(webhookBackend(auditWebhook, outbound), auditWebhook, { ...runtime, enqueue }, metrics));
  }
  return new Auditor(parseAuditPolicy(auditPolicy), sinks, metrics);
}
