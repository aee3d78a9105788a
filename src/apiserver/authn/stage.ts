import { isEnabled } from '../../machinery/api/features.ts';
import { StatusError, unauthorized } from '../../machinery/status/status.ts';
import { sleep as realSleep } from '../../util/delay.ts';
import { type Filter, timed } from '../audit/filter.ts';
import type { Metrics } from '../metrics/metrics.ts';
import { isMonitoringPath } from '../metrics/paths.ts';
import { unreachable } from '../outbound/index.ts';
import { isSingleOperation } from '../policy/credential.ts';
import { refuse } from '../request/stage.ts';
import { identityHeaderFilter } from './identity-headers.ts';
import { impersonate } from './impersonation.ts';
import { ModeMemory, newModeCache } from './impersonation-memory.ts';
import { authenticate } from './index.ts';
import { isForOtherCluster, OTHER_CLUSTER } from './other-cluster.ts';
import type { AuthenticationDeps } from './types.ts';

export const authentication: Filter<{ metrics: Metrics }> = (deps) => {
  const withoutIdentity = identityHeaderFilter(deps.config.authentication.requestHeader);
  return async (c, next) => {
    const { config, now, outbound = unreachable, sleep = realSleep } = deps;
    let invalid = false;
    const asked: AuthenticationDeps = {
      config,
      now,
      tenant: c.get('tenant'),
      keyspace: c.get('keyspace'),
      outbound,
      sleep,
      path: c.get('info').path,
      untrusted: true,
      passive: isMonitoringPath(c.get('info').route),
      loopbackFetch: deps.loopbackFetch,
      keep: deps.keep,
      warn: (text) => c.get('warnings').push(text),
      annotate: (key, value) => c.set('annotations', { ...c.get('annotations'), [key]: value }),
      defer: isSingleOperation(c.get('info')) ? (credential) => c.set('credential', credential) : undefined,
      onIssued: (credential) => c.set('issued', credential),
      onObtainedWith: (credential) => c.set('obtainedWith', credential),
      onInvalid: () => {
        invalid = true;
      },
      onCertificate: (expires) => deps.metrics.clientCertificate(expires - now().getTime()),
    };
    const known = await authenticate(c.req.raw, asked).catch(async (error: unknown) => {
      deps.metrics.authenticationFailed(invalid || !(error instanceof StatusError) ? 'error' : 'failure');
      deps.auditor?.refused({ ...c.var, request: c.req.raw }, now());
      if (!invalid || !(await isForOtherCluster(c.req.raw, c.get('info').prefix, config))) throw error;
      // kubectl drops the message of a failed discovery request.
      c.get('warnings').push(OTHER_CLUSTER);
      throw unauthorized(OTHER_CLUSTER);
    });
    c.set('unfilteredHeaders', c.req.raw.headers);
    c.req.raw = withoutIdentity(c.req.raw) as Request;
    const deferred = (c.get('credential') ?? c.get('issued')) !== undefined;
    if (!deferred) deps.metrics.authenticated(known.user.name);
    c.get('warnings').push(...(known.warnings ?? []));
    c.set('user', known.user);
    await next();
    if (!deferred) return;
    if (c.res.status !== 401) return deps.metrics.authenticated(known.user.name);
    deps.metrics.authenticationFailed('error');
    c.set('warnings', []);
  };
};

export const impersonation: Filter<{ metrics: Metrics }> = ({ config, now, metrics }) => {
  const modes = isEnabled(config, 'ConstrainedImpersonation') ? newModeCache() : undefined;
  return async (c, next) => {
    const record = c.get('audit');
    const memory = modes && new ModeMemory(modes, c.get('keyspace').records, now());
    const counts = modes && metrics.impersonation;
    const work = impersonate(c.req.raw.headers, c.get('user'), c.get('info'), c.get('policy'), memory, counts);
    const outcome = await timed(record, 'impersonation', work.catch(refuse));
    if (outcome !== undefined) {
      record?.impersonated(outcome.user, outcome.constraint);
      c.set('authenticated', c.get('user'));
      c.set('user', outcome.user);
    }
    await next();
  };
};
