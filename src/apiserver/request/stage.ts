import type { MiddlewareHandler } from 'hono';
import type { KeyspaceView } from '../../keyspace/shared/view.ts';
import type { RequestInfo, TenantUid, UserInfo } from '../../machinery/api/identity.ts';
import { ofFilter } from '../../machinery/status/status.ts';
import { deadlineOf, endsWithin, timeLeft, tooLate } from './deadline.ts';
import { isLasting, requestInfo } from './info.ts';
import { StreamedResponse } from './streamed-response.ts';
import { requestUrl, writtenPath } from './url.ts';
import { warningHeaders } from './warnings.ts';
import { unwrapped } from './wrapped-upgrade.ts';

/** What later stages record for a request's metrics. */
export interface Observed {
  queueMs: number;
  /** Mutating webhooks run in turn, so this is their sum; of the validating ones it is the longest. */
  mutatingMs: number;
  validatingMs: number;
  /** The request timed out, or was rejected to limit load. */
  terminated: boolean;
  deprecated: boolean;
}

/** What the stages of a request hand to each other. Stages of higher layers declare the further variables that they use. */
export interface RequestVariables {
  url: URL;
  auditId: string;
  /** When the request came. */
  received: Date;
  /** When its time is over, in milliseconds since 1970. */
  deadline?: number;
  warnings: string[];
  tenant: TenantUid;
  info: RequestInfo;
  observed: Observed;
  keyspace: KeyspaceView;
  user: UserInfo;
  /** Bytes of the body of the answer; absent where it is a stream or an error. */
  bytes?: number;
}

/** Builds one middleware of the pipeline in `app.ts`. */
export type Stage<Deps = object, Variables = object> = (
  deps: Deps,
) => MiddlewareHandler<{ Variables: RequestVariables & Variables }>;

export const auditId: Stage<{ now: () => Date }> = (deps) => async (c, next) => {
  c.set('received', deps.now());
  c.set('url', requestUrl(c.req.raw.url));
  c.set('warnings', []);
  c.set('auditId', c.req.raw.headers.get('audit-id') || crypto.randomUUID());
  await next();
  c.res.headers.set('Audit-Id', c.get('auditId'));
};

export const responseHeaders: Stage<{ config: { explicitIdentity: boolean } }> = (deps) => async (c, next) => {
  await next();
  const { headers } = c.res;
  if (deps.config.explicitIdentity && !headers.has('Content-Encoding')) headers.set('Content-Encoding', 'identity');
  if (!headers.has('Cache-Control')) headers.set('Cache-Control', 'no-cache, private');
  const isStream =
    c.res.ok && c.get('info') !== undefined && isLasting(c.get('info')) && !headers.has('Content-Length');
  // A proxy that compresses a stream holds its small writes back.
  if (isStream && !/no-transform/i.test(headers.get('Cache-Control')!))
    headers.set('Cache-Control', `${headers.get('Cache-Control')}, no-transform`);
  for (const value of warningHeaders(c.get('warnings'))) headers.append('Warning', value);
};

export const info: Stage = () => (c, next) => {
  c.req.raw = unwrapped(c.req.raw) as Request;
  c.set('info', requestInfo(c.req.raw.method, writtenPath(c.req.raw.url), c.get('url').searchParams));
  return next();
};

interface DeadlineDeps {
  config: { requestTimeoutMilliseconds: number };
  /** The server's own requests are exempt from its timeout. */
  loopback?: UserInfo;
  keep?: (work: Promise<unknown>) => void;
}

/** Responds with 504 at the deadline. A write that has been sent may still commit. Long-running requests have no deadline. */
export const deadline: Stage<DeadlineDeps> =
  ({ config, loopback, keep }) =>
  async (c, next) => {
    if (isLasting(c.get('info'))) return next();
    const given = c.get('url').searchParams.get('timeout') ?? '';
    const timeoutMs = deadlineOf(given, loopback ? 0 : config.requestTimeoutMilliseconds);
    if (timeoutMs === undefined) return next();
    const milliseconds = timeLeft(c.req.raw, timeoutMs);
    const end = Date.now() + milliseconds;
    c.set('deadline', c.get('received').getTime() + milliseconds);
    const work = milliseconds < 1 ? undefined : next();
    if (work !== undefined) keep?.(work);
    if (work === undefined || !(await endsWithin(milliseconds, work))) {
      c.get('observed').terminated = true;
      c.res = tooLate();
    } else if (c.res instanceof StreamedResponse) c.res.transfer.abortAfter(end - Date.now());
  };

export const refuse = (error: unknown): never => {
  throw ofFilter(error);
};
