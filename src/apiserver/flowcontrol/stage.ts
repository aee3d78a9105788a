import { type Filter, timed } from '../audit/filter.ts';
import { endsOnce } from '../request/ends-once.ts';
import { isLasting, isLongRunning } from '../request/info.ts';
import { afterBody, StreamedResponse } from '../request/streamed-response.ts';
import { tooManyFlows } from './answer.ts';
import type { FlowControl, Pass } from './index.ts';

/** A streamed body keeps its seats while it is produced, but a client that stops reading must not hold them. */
function releaseAfter(response: Response, { done }: Pass): void {
  afterBody(response, done);
  if (response instanceof StreamedResponse) response.transfer.onStall(done);
}

/** Priority and fairness: every request that ends soon, and every watch until it is open, takes seats. */
const queueing: Filter<{ flowControl: FlowControl }> = (deps) => async (c, next) => {
  const [info, user] = [c.get('info'), c.get('user')];
  const { flows } = c.get('policy').bundle;
  const classification = isLongRunning(info) ? undefined : flows.classify(user, info);
  if (classification === undefined) return next();
  const asked = { user, info, query: c.get('url').searchParams };
  const queued = Date.now();
  const turn = deps.flowControl.enter(c.get('tenant'), flows, classification, asked, c.req.raw.signal);
  const pass = await timed(c.get('audit'), 'apf-queue-wait', turn);
  c.get('observed').queueMs = Date.now() - queued;
  c.get('observed').terminated ||= typeof pass === 'number';
  if (typeof pass === 'number') c.res = tooManyFlows(pass);
  else await next().finally(() => releaseAfter(c.res, pass));
  c.res.headers.set('X-Kubernetes-Pf-Flowschema-Uid', classification.schema.uid);
  c.res.headers.set('X-Kubernetes-Pf-Prioritylevel-Uid', classification.level.uid);
};

/** Without priority and fairness: one limit for reads and one for writes, per isolate. 0 is no limit. */
const maxInflight: Filter = ({ config }) => {
  const reads = { free: config.maxRequestsInflight || Infinity };
  const writes = { free: config.maxMutatingRequestsInflight || Infinity };
  return async (c, next) => {
    const info = c.get('info');
    if (isLasting(info)) return next();
    const seats = info.verb === 'get' || info.verb === 'list' ? reads : writes;
    if (seats.free === 0) {
      if (c.get('user').groups.includes('system:masters')) return next();
      c.get('observed').terminated = true;
      return tooManyFlows(1);
    }
    seats.free--;
    const done = endsOnce(c.req.raw.signal, () => seats.free++);
    return next().finally(() => releaseAfter(c.res, { done }));
  };
};

export const fairness: typeof queueing = (deps) => (deps.config.priorityAndFairness ? queueing : maxInflight)(deps);
