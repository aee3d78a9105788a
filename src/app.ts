import { Hono, type MiddlewareHandler } from 'hono';
import { audit } from './audit/stage.ts';
import { authentication, impersonation } from './authn/stage.ts';
import { authorization, policy } from './authz/stage.ts';
import { limits } from './flowcontrol/limits/stage.ts';
import { fairness } from './flowcontrol/stage.ts';
import { observation } from './metrics/stage.ts';
import { browserHeaders } from './request/browser-headers.ts';
import { auditId, deadline, info, responseHeaders } from './request/stage.ts';
import type { AppDeps } from './routes/deps.ts';
import { dispatch, type Env, onError } from './routes/stage.ts';
import { tenant } from './tenants/stage.ts';

/** Every stage of a request, in execution order. Errors of any of them are answered by the one handler of the app. */
export const stages = Object.entries<(deps: AppDeps) => MiddlewareHandler>({
  auditId,
  responseHeaders,
  browserHeaders,
  tenant,
  info,
  observation,
  deadline,
  authentication,
  audit,
  limits,
  policy,
  impersonation,
  fairness,
  authorization,
  dispatch,
});

/** The API server of one isolate. */
export function createApp(deps: AppDeps): Hono<Env> {
  const app = new Hono<Env>();
  for (const [, stage] of stages) app.use('*', stage(deps));
  app.onError((error, c) => {
    deps.onError?.(error);
    return onError(error, c);
  });
  return app;
}
