import { type Filter, timed } from '../audit/filter.ts';
import { isLongRunning } from '../request/info.ts';
import { afterBody, StreamedResponse } from '../request/streamed-response.ts';
import { tooManyFlows } from './answer.ts';
import type { FlowControl, Pass } from './index.ts';

/** A streamed body keeps its seats while it is produced, but a client that stops reading must not hold them. */
function releaseAfter(response: Response, { done }: Pass): void {
  afterBody(response, done);
  if (response instanceof StreamedResponse) response.transfer.onStall(done);
}

/** Priority and fairness: every request that ends soon, and every watch until it is open, takes seats. */
export const fairness: Filter<{ flowControl: FlowControl }> = (deps) => async (c, next) => {
  const [info, user] = [c.get('info'), c.get('user')];
  const { flows } = c.get('policy').bundle;
  const classification = isLongRunning(info) ? undefined : flows.classify(user, info);
  if (classification === undefined) return next();
  const asked = { user, info, query: c.get('url').searchParams };
  const turn = deps.flowControl.enter(c.get('tenant'), flows, classification, asked, c.req.raw.signal);
  const pass = await timed(c.get('audit'), 'apf-queue-wait', turn);
  if (typeof pass === 'number') c.res = tooManyFlows(pass);
  else await next().finally(() => releaseAfter(c.res, pass));
  c.res.headers.set('X-Kubernetes-Pf-Flowschema-Uid', classification.schema.uid);
  c.res.headers.set('X-Kubernetes-Pf-Prioritylevel-Uid', classification.level.uid);
};
