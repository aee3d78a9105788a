import { Hono, type MiddlewareHandler } from 'hono';
import type { UserInfo } from '../machinery/api/identity.ts';
import { Denial } from './admission/webhooks/call.ts';
import { audit } from './audit/stage.ts';
import { DENIED_HEADER, loopbackAuthentication } from './authn/loopback.ts';
import { authentication, impersonation } from './authn/stage.ts';
import { authorization, policy } from './authz/stage.ts';
import { limits } from './flowcontrol/limits/stage.ts';
import { fairness } from './flowcontrol/stage.ts';
import { watchPacing } from './flowcontrol/watch-stage.ts';
import { observation } from './metrics/stage.ts';
import { browserHeaders } from './request/browser-headers.ts';
import { auditId, deadline, info, responseHeaders } from './request/stage.ts';
import type { AppDeps } from './routes/deps.ts';
import { dispatch, type Env, onError } from './routes/stage.ts';
import { tenant } from './tenants/stage.ts';

type Stage = (deps: AppDeps) => MiddlewareHandler;

/** Every stage of a request, in execution order. Errors of any of them are answered by the one handler of the app. */
export const stages = Object.entries<Stage>({
  auditId,
  responseHeaders,
  browserHeaders,
  tenant,
  info,
  observation,
  deadline,
  authentication,
  audit,
  watchPacing,
  limits,
  policy,
  impersonation,
  fairness,
  authorization,
  dispatch,
});

/** The API server that clients reach. */
export function createApp(deps: AppDeps): Hono<Env> {
  return appOf(stages, { ...deps, loopback: undefined });
}

/** The API server for calls of the process itself, as `self`. It checks no credential, so no client may reach it. */
export function createLoopbackApp(deps: AppDeps, self: UserInfo): Hono<Env> {
  const trusting = new Map(stages).set('authentication', loopbackAuthentication(self));
  return appOf(trusting, { ...deps, loopback: self });
}

function appOf(pipeline: Iterable<[string, Stage]>, deps: AppDeps): Hono<Env> {
  const app = new Hono<Env>();
  for (const [, stage] of pipeline) app.use('*', stage(deps));
  app.onError((error, c) => {
    deps.onError?.(error);
    const response = onError(error, c);
    if (deps.loopback !== undefined && error instanceof Denial) response.headers.set(DENIED_HEADER, 'true');
    return response;
  });
  return app;
}
