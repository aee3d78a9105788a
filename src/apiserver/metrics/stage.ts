import { ANONYMOUS, type RequestInfo, type UserInfo } from '../../machinery/api/identity.ts';
import type { Release } from '../../machinery/api/releases.ts';
import { type Apis, knownApis } from '../../machinery/api/resource.ts';
import type { Config } from '../config/index.ts';
import { endsOnce } from '../request/ends-once.ts';
import type { Observed, Stage } from '../request/stage.ts';
import { afterBody } from '../request/streamed-response.ts';
import { isWrite } from './activity.ts';
import { LOOPBACK_HOST } from './loop-metrics.ts';
import type { Metrics } from './metrics.ts';
import { OVERVIEW_PATH } from './paths.ts';
import type { Reporters } from './reporters.ts';

/** The part of a request's policy that names the custom resources. */
type Served = { bundle: { resources: Apis } };

/** Anyone can invent a path, so only resources that are served become metric labels. */
function measuredInfo(info: RequestInfo, policy: Served | undefined, release: Release): RequestInfo {
  const groupVersion = info.group === '' ? info.version : `${info.group}/${info.version}`;
  const row = (knownApis(release).get(groupVersion) ?? policy?.bundle.resources.get(groupVersion))?.get(info.resource);
  if (row !== undefined && (info.subresource === '' || row.subresources.has(info.subresource))) return info;
  return { ...info, group: '', version: '', resource: '', subresource: '' };
}

/** The console polls these, and they must not show up in what they report. */
const isOverview = ({ path, resource, subresource }: RequestInfo): boolean =>
  path === OVERVIEW_PATH || (resource === 'clusters' && subresource === 'overview');

export const observation: Stage<
  Reporters & { config: Config; metrics: Metrics; loopback?: UserInfo },
  { policy?: Served }
> = (deps) => async (c, next) => {
  const started = Date.now();
  const { method, signal, headers } = c.req.raw;
  const observed: Observed = { queueMs: 0, mutatingMs: 0, validatingMs: 0, terminated: false, deprecated: false };
  c.set('observed', observed);
  const landed = endsOnce(signal, deps.metrics.inFlight(!['GET', 'HEAD'].includes(method)));
  await next();
  afterBody(c.res, (streamed) => {
    landed();
    const release = deps.config.kubernetesVersion;
    const info = c.res.status < 400 ? c.get('info') : measuredInfo(c.get('info'), c.get('policy'), release);
    const bytes = c.get('bytes') ?? streamed?.bytes;
    const seconds = (Date.now() - started) / 1000;
    const dryRun = c.get('url').searchParams.getAll('dryRun');
    const code = c.res.status;
    const isApply = method === 'PATCH' && headers.get('content-type') === 'application/apply-patch+yaml';
    const outcome = { info, method, code, seconds, dryRun, bytes, isApply, observed, release };
    deps.metrics.observe(outcome);
    if (deps.loopback === undefined) deps.metrics.usage.request();
    deps.usageReporter?.changed();
    if (code === 200 && isOverview(info)) return deps.reporter?.changed(false);
    deps.metrics.usage.active(isWrite(outcome), Date.now());
    deps.metrics.activity.record(outcome, deps.loopback !== undefined, Date.now());
    if (deps.loopback && c.get('url').host === LOOPBACK_HOST) deps.metrics.loops.request(method, code, seconds);
    // The timer of a report would keep the control loops' object billed, so they report as rarely as anonymous traffic.
    deps.reporter?.changed(deps.loopback === undefined && (c.get('user')?.name ?? ANONYMOUS) !== ANONYMOUS);
  });
};
