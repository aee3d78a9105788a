import type { Context } from 'hono';
import { wrap } from '../../keyspace/shared/view.ts';
import { type Keyspace, OutcomeUnknownError, OverloadedError } from '../../protocol/storage/keyspace.ts';
import { sleep as realSleep } from '../../util/delay.ts';
import { isolateMemory, MemoryExhaustedError } from '../../util/memory-budget.ts';
import { enabledPlugins } from '../admission/plugins.ts';
import { type Filter, type FilterVariables, timed } from '../audit/filter.ts';
import type { AuditRecord } from '../audit/index.ts';
import { AuthorizerError } from '../authz/index.ts';
import type { Plugin, RequestContext } from '../context/context.ts';
import { unreachable } from '../outbound/index.ts';
import { createNamespace } from '../registry/create-namespace.ts';
import { handlerDeadline, writeDeadline } from '../request/deadline.ts';
import { answerError, plainInternalError } from '../request/error-response.ts';
import { UnreadablePathError } from '../request/info.ts';
import { releaseMemory, reservingReads } from '../request/memory.ts';
import type { RequestVariables } from '../request/stage.ts';
import type { AppDeps } from './deps.ts';
import { confirmedBy, serveResource } from './dispatch.ts';
import { serveNonResource } from './non-resource.ts';

export type Env = { Variables: RequestVariables & FilterVariables };

const OBJECT_VERBS: ReadonlySet<string> = new Set(['get', 'create', 'update', 'patch', 'delete']);
/** A request may queue for memory during this share of its time. Clients retry the 429 that follows, but not a 504. */
const QUEUE_SHARE = 3 / 4;

export const dispatch: Filter<AppDeps> = (deps) => {
  const { deployment, management } = deps;
  const fence = deps.stored?.fence;
  const enabled = enabledPlugins(deps.config);
  const plugins = fence === undefined ? enabled : [...enabled, management.versionFence(deps.config, fence)];
  const serveOrdinary = (ctx: RequestContext): Promise<Response> => serveResource(ctx, deps.config);
  const serve: typeof serveOrdinary =
    deployment === undefined ? serveOrdinary : (ctx) => management.serveSystem(ctx, deployment, serveOrdinary);
  return async (c) => {
    const ctx = contextOf(c, deps, plugins);
    const liftLimit = limitQueueing(ctx);
    try {
      if (!ctx.info.isResourceRequest) return await serveNonResource(ctx, c.get('policy'), deps);
      return await confirmedBy(() => c.get('policy').confirmResponse(), serve(ctx));
    } finally {
      liftLimit?.();
      releaseMemory(ctx.request);
    }
  };
};

const limitQueueing = ({ request, deadline, now }: RequestContext): (() => void) | undefined =>
  deadline === undefined
    ? undefined
    : isolateMemory.limitWaits(request.signal, QUEUE_SHARE * (deadline - now().getTime()));

const timedKeyspace = (keyspace: Keyspace, record: AuditRecord): Keyspace =>
  wrap(keyspace, {
    get: (keys, consistency) => timed(record, 'etcd', keyspace.get(keys, consistency)),
    list: (request) => timed(record, 'etcd', keyspace.list(request)),
    propose: (batch, policyRevision) => timed(record, 'etcd', keyspace.propose(batch, policyRevision)),
  });

/** Apart from `contextOf`: a watch keeps these closures, and with them everything in their scope. */
function streamMetrics(
  { metrics, reporter }: AppDeps,
  info: RequestContext['info'],
  method: string,
): Pick<RequestContext, 'longRunning' | 'watchEvents'> {
  const longRunning = () => {
    const [ended, stopHeartbeat] = [metrics.longRunning(info, method), reporter?.heartbeat()];
    return () => {
      ended();
      stopHeartbeat?.();
      reporter?.changed();
    };
  };
  const watchEvents = (count: number) => {
    metrics.watchEvents(info.group, info.version, info.resource, count);
    reporter?.changed();
  };
  return { longRunning, watchEvents };
}

function contextOf(c: Context<Env>, deps: AppDeps, plugins: readonly Plugin[]): RequestContext {
  const [tenant, info, policy, record] = [c.get('tenant'), c.get('info'), c.get('policy'), c.get('audit')];
  const request = c.req.raw;
  const { now, metrics, config, outbound = unreachable, sleep = realSleep } = deps;
  const { longRunning, watchEvents } = streamMetrics(deps, info, request.method);
  const listed: RequestContext['listed'] = (page, more) => deps.flowControl.listed(tenant, info, page, more);
  const keyspace = record === undefined ? policy.keyspace : timedKeyspace(policy.keyspace, record);
  const deadline = handlerDeadline(c.get('deadline'), info.verb, now);
  if (deadline !== undefined) policy.pinDeadline(writeDeadline(deadline, now, c.get('observed')));
  const answered = (body: Uint8Array, contentType: string) => {
    c.set('bytes', body.byteLength);
    record?.answered(body, contentType);
  };
  return {
    request,
    url: c.get('url'),
    tenant,
    auditId: c.get('auditId'),
    info,
    user: c.get('user'),
    authenticated: c.get('authenticated'),
    keyspace: OBJECT_VERBS.has(info.verb) && info.isResourceRequest ? reservingReads(request, keyspace) : keyspace,
    policy,
    config,
    plugins,
    createNamespace,
    loopbackFetch: deps.loopbackFetch,
    warnings: c.get('warnings'),
    now,
    deadline,
    outbound,
    admissionMetrics: metrics.admission,
    certificateMetrics: metrics.certificateRequests,
    observed: c.get('observed'),
    sleep,
    longRunning,
    watchEvents,
    listed,
    answered,
    ...(record && { audit: record, annotate: (key: string, value: string) => record.annotate(key, value) }),
  };
}

/** Turns an error of any stage into its response. */
export function onError(error: Error, c: Context<Env>): Response {
  if (error instanceof UnreadablePathError)
    return plainInternalError(error.path, `failed to create RequestInfo: ${error.message}`);
  const { url } = c.var;
  if (error instanceof AuthorizerError) return plainInternalError(`${c.get('info').path}${url.search}`, error.message);
  // Clients repeat a request that gets Retry-After, which is wrong once part of it has committed.
  const retryable = error instanceof OverloadedError || error instanceof MemoryExhaustedError;
  if (retryable && c.get('observed')) c.get('observed').terminated = true;
  const reported = retryable && c.get('policy')?.committed ? new OutcomeUnknownError(error.message) : error;
  return answerError(reported, c.req.raw, url.searchParams);
}
