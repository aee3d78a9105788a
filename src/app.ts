import { type Context, Hono, type MiddlewareHandler } from 'hono';
import { enabledPlugins } from './admission/plugins.ts';
import { ANONYMOUS, type RequestInfo, type TenantUid, type UserInfo } from './api/identity.ts';
import { builtins } from './api/resource.ts';
import type { AuditRecord } from './audit/index.ts';
import type { Layer } from './audit/latency.ts';
import { constraintOf, impersonate } from './authn/impersonation.ts';
import { authenticate } from './authn/index.ts';
import type { AuthenticationDeps } from './authn/types.ts';
import { authorizerChain } from './authz/chain.ts';
import { AuthorizerError, authorizeRequest, isSuperuser } from './authz/index.ts';
import type { Plugin, RequestContext } from './context/context.ts';
import { isLasting, isLongRunning, tooManyFlows } from './flowcontrol/answer.ts';
import { unauthenticatedBudget } from './keyspace/view.ts';
import { unreachable } from './outbound/index.ts';
import type { Verdict } from './policy/authorizer.ts';
import { isSingleOperation, type UnverifiedCredential } from './policy/credential.ts';
import { RequestPolicy } from './policy/guard.ts';
import { type Keyspace, OutcomeUnknownError, OverloadedError } from './protocol/keyspace.ts';
import { createNamespace } from './registry/create-namespace.ts';
import { deadlineOf, endsWithin, tooLate } from './request/deadline.ts';
import { endsOnce } from './request/ends-once.ts';
import { answerError, plainInternalError } from './request/error-response.ts';
import { requestInfo, UnreadablePathError } from './request/info.ts';
import { decodedPath, requestUrl, writtenPath } from './request/url.ts';
import { warningHeaders } from './request/warnings.ts';
import type { AppDeps } from './routes/deps.ts';
import { confirmedBy, serveResource } from './routes/dispatch.ts';
import { serveNonResource } from './routes/non-resource.ts';
import { ofFilter, StatusError } from './status/status.ts';
import { tenantOf } from './tenants/resolve.ts';

/** What the stages of one request hand to each other. */
interface Variables {
  url: URL;
  auditId: string;
  /** When the request came. */
  received: Date;
  warnings: string[];
  tenant: TenantUid;
  /** Path below the tenant, without escapes. */
  path: string;
  info: RequestInfo;
  keyspace: Keyspace;
  user: UserInfo;
  credential?: UnverifiedCredential;
  audit: AuditRecord | undefined;
  policy: RequestPolicy;
  /** Bytes of the body of the answer; absent where it is a stream or an error. */
  bytes?: number;
}
export type Env = { Variables: Variables };
type Stage = (deps: AppDeps) => MiddlewareHandler<Env>;

const pause = (milliseconds: number) => new Promise<void>((resolve) => setTimeout(resolve, milliseconds));

const auditId: Stage = (deps) => async (c, next) => {
  c.set('received', deps.now());
  c.set('url', requestUrl(c.req.raw.url));
  c.set('warnings', []);
  c.set('auditId', c.req.raw.headers.get('audit-id') || crypto.randomUUID());
  await next();
  c.res.headers.set('Audit-Id', c.get('auditId'));
};

const responseHeaders: Stage = (deps) => async (c, next) => {
  await next();
  const { headers } = c.res;
  if (deps.config.explicitIdentity && !headers.has('Content-Encoding')) headers.set('Content-Encoding', 'identity');
  if (!headers.has('Cache-Control')) headers.set('Cache-Control', 'no-cache, private');
  for (const value of warningHeaders(c.get('warnings'))) headers.append('Warning', value);
};

const tenant: Stage = (deps) => (c, next) => {
  const found = tenantOf(writtenPath(c.req.raw.url), deps.config);
  c.set('tenant', found.tenant);
  c.set('path', decodedPath(found.path));
  c.set('keyspace', deps.keyspace(found.tenant));
  return next();
};

const info: Stage = () => (c, next) => {
  c.set('info', requestInfo(c.req.raw.method, c.get('path'), c.get('url').searchParams));
  return next();
};

/** Answers when the time is over that the client gives; what is under way goes on. Requests that last have no such time. */
const deadline: Stage =
  ({ keep }) =>
  async (c, next) => {
    const given = isLasting(c.get('info')) ? '' : (c.get('url').searchParams.get('timeout') ?? '');
    const milliseconds = deadlineOf(given);
    if (milliseconds === undefined) return next();
    const work = milliseconds < 1 ? undefined : next();
    if (work !== undefined) keep?.(work);
    if (work === undefined || !(await endsWithin(milliseconds, work))) c.res = tooLate();
  };

/** Anyone can invent a path, so only resources that are served become metric labels. */
function measuredInfo(info: RequestInfo, policy: RequestPolicy | undefined): RequestInfo {
  const groupVersion = info.group === '' ? info.version : `${info.group}/${info.version}`;
  const row = (builtins.get(groupVersion) ?? policy?.bundle.resources.get(groupVersion))?.get(info.resource);
  if (row !== undefined && (info.subresource === '' || row.subresources.has(info.subresource))) return info;
  return { ...info, group: '', version: '', resource: '', subresource: '' };
}

const observation: Stage = (deps) => async (c, next) => {
  const started = Date.now();
  const { method, signal } = c.req.raw;
  const landed = endsOnce(signal, deps.metrics.inFlight(!['GET', 'HEAD'].includes(method)));
  await next();
  landed();
  const info = c.res.status < 400 ? c.get('info') : measuredInfo(c.get('info'), c.get('policy'));
  const bytes = c.get('bytes');
  const seconds = (Date.now() - started) / 1000;
  const dryRun = c.get('url').searchParams.getAll('dryRun');
  deps.metrics.observe({ info, method, code: c.res.status, seconds, dryRun, ...(bytes !== undefined && { bytes }) });
  // The timer of a report would keep the control loops' object billed, so they report as rarely as anonymous traffic.
  deps.reporter?.changed(deps.loopback === undefined && (c.get('user')?.name ?? ANONYMOUS) !== ANONYMOUS);
};

const authentication: Stage = (deps) => async (c, next) => {
  const { config, now, loopback, outbound = unreachable, sleep = pause } = deps;
  const own = loopback === undefined ? {} : { loopback };
  let invalid = false;
  const asked: AuthenticationDeps = {
    config,
    now,
    tenant: c.get('tenant'),
    keyspace: c.get('keyspace'),
    outbound,
    sleep,
    path: c.get('path'),
    untrusted: true,
    defer: isSingleOperation(c.get('info')) ? (credential) => c.set('credential', credential) : undefined,
    onInvalid: () => {
      invalid = true;
    },
    ...own,
  };
  const known = await authenticate(c.req.raw, asked).catch((error: unknown) => {
    deps.metrics.authenticationFailed(invalid || !(error instanceof StatusError) ? 'error' : 'failure');
    deps.auditor?.refused({ ...c.var, request: c.req.raw }, now());
    throw error;
  });
  const deferred = c.get('credential') !== undefined;
  if (!deferred) deps.metrics.authenticated(known.user.name);
  c.get('warnings').push(...(known.warnings ?? []));
  c.set('user', known.user);
  await next();
  if (!deferred) return;
  if (c.res.status !== 401) return deps.metrics.authenticated(known.user.name);
  deps.metrics.authenticationFailed('error');
  c.set('warnings', []);
};

const policy: Stage = ({ config, settingsRevision, keep, now, outbound = unreachable, sleep = pause }) => {
  const chain = authorizerChain(config.authorization, { outbound, sleep }, now);
  const anonymousBudget = unauthenticatedBudget();
  return async (c, next) => {
    const budget = c.get('user').name === ANONYMOUS ? anonymousBudget : undefined;
    const options = { budget, credential: c.get('credential'), keep };
    c.set('policy', await RequestPolicy.open(c.get('tenant'), c.get('keyspace'), chain, options));
    if (settingsRevision !== undefined) c.get('policy').pinSettings(settingsRevision);
    await next();
  };
};

/** Records the request where the audit policy says so: when it came, when a stream began, when it was answered. */
const audit: Stage = (deps) => async (c, next) => {
  const [received, now] = [c.get('received'), deps.now()];
  const record = deps.auditor?.begin({ ...c.var, request: c.req.raw }, received, now);
  record?.latency.took('authentication', now.getTime() - received.getTime());
  c.set('audit', record);
  await next();
  if (record !== undefined) c.res = record.answer(c.res, c.error, isLasting(c.get('info')), deps.now);
};

/** Notes in the audit record, if there is one, for how long a layer was waited for. */
function timed<T>(record: AuditRecord | undefined, layer: Layer, work: Promise<T>): Promise<T> {
  if (record === undefined) return work;
  const started = Date.now();
  return work.finally(() => record.latency.took(layer, Date.now() - started));
}

const refuse = (error: unknown): never => {
  throw ofFilter(error);
};

const impersonation: Stage = () => async (c, next) => {
  const [user, record] = [c.get('user'), c.get('audit')];
  const work = impersonate(c.req.raw.headers, user, c.get('info'), c.get('policy')).catch(refuse);
  const effective = await timed(record, 'impersonation', work);
  if (effective !== user)
    record?.impersonated(effective, isSuperuser(user) ? constraintOf(c.req.raw.headers, user) : '');
  c.set('user', effective);
  await next();
};

/** Priority and fairness: every request that ends soon, and every watch until it is open, takes seats. */
const fairness: Stage = (deps) => async (c, next) => {
  const [info, user] = [c.get('info'), c.get('user')];
  const { flows } = c.get('policy').bundle;
  const classification = isLongRunning(info) ? undefined : flows.classify(user, info);
  if (classification === undefined) return next();
  const asked = { user, info, query: c.get('url').searchParams };
  const turn = deps.flowControl.enter(c.get('tenant'), flows, classification, asked, c.req.raw.signal);
  const pass = await timed(c.get('audit'), 'apf-queue-wait', turn);
  if (typeof pass === 'number') c.res = tooManyFlows(pass);
  else await next().finally(() => pass.done());
  c.res.headers.set('X-Kubernetes-Pf-Flowschema-Uid', classification.schema.uid);
  c.res.headers.set('X-Kubernetes-Pf-Prioritylevel-Uid', classification.level.uid);
};

const authorization: Stage = () => async (c, next) => {
  const record = c.get('audit');
  const query = c.get('url').searchParams;
  const told = (verdict: Verdict) => record?.authorized(verdict);
  const work = authorizeRequest(c.get('user'), c.get('info'), query, c.get('policy'), told).catch(refuse);
  await timed(record, 'authorization', work);
  await next();
};

const dispatch: Stage = (deps) => {
  const plugins = enabledPlugins(deps.config);
  return async (c) => {
    const ctx = contextOf(c, deps, plugins);
    if (!ctx.info.isResourceRequest) return serveNonResource(ctx, deps);
    return confirmedBy(() => c.get('policy').confirmResponse(), serveResource(ctx, deps.config));
  };
};

/** Every stage of a request, in execution order. Errors of any of them are answered by the one handler of the app. */
export const stages = Object.entries({
  auditId,
  responseHeaders,
  tenant,
  info,
  observation,
  deadline,
  authentication,
  audit,
  policy,
  impersonation,
  fairness,
  authorization,
  dispatch,
});

const timedKeyspace = (keyspace: Keyspace, record: AuditRecord): Keyspace => ({
  ...keyspace,
  get: (keys, consistency) => timed(record, 'etcd', keyspace.get(keys, consistency)),
  list: (request) => timed(record, 'etcd', keyspace.list(request)),
  propose: (batch, policyRevision) => timed(record, 'etcd', keyspace.propose(batch, policyRevision)),
});

function contextOf(c: Context<Env>, deps: AppDeps, plugins: readonly Plugin[]): RequestContext {
  const [tenant, info, policy, record] = [c.get('tenant'), c.get('info'), c.get('policy'), c.get('audit')];
  const request = c.req.raw;
  const { now, metrics, config, outbound = unreachable, sleep = pause } = deps;
  const longRunning = () => {
    const [ended, stopHeartbeat] = [metrics.longRunning(info, request.method), deps.reporter?.heartbeat()];
    return () => {
      ended();
      stopHeartbeat?.();
      deps.reporter?.changed();
    };
  };
  const watchEvents = (count: number) => {
    metrics.watchEvents(info.group, info.version, info.resource, count);
    deps.reporter?.changed();
  };
  const listed: RequestContext['listed'] = (page, more) => deps.flowControl.listed(tenant, info, page, more);
  const keyspace = record === undefined ? policy.keyspace : timedKeyspace(policy.keyspace, record);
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
    keyspace,
    policy,
    config,
    plugins,
    createNamespace,
    warnings: c.get('warnings'),
    now,
    outbound,
    admissionMetrics: metrics.admission,
    sleep,
    longRunning,
    watchEvents,
    listed,
    answered,
    ...(deps.fanOut && { fanOut: deps.fanOut }),
    ...(record && { audit: record, annotate: (key: string, value: string) => record.annotate(key, value) }),
  };
}

/** The API server of one isolate. */
export function createApp(deps: AppDeps): Hono<Env> {
  const app = new Hono<Env>();
  for (const [, stage] of stages) app.use('*', stage(deps));
  app.onError((error, c) => {
    if (error instanceof UnreadablePathError)
      return plainInternalError(c.get('path'), `failed to create RequestInfo: ${error.message}`);
    const { url } = c.var;
    if (error instanceof AuthorizerError) return plainInternalError(`${c.get('path')}${url.search}`, error.message);
    // Clients repeat a request that gets Retry-After, which is wrong once part of it has committed.
    const reported =
      error instanceof OverloadedError && c.get('policy')?.committed ? new OutcomeUnknownError(error.message) : error;
    return answerError(reported, c.req.raw, url.searchParams);
  });
  return app;
}
