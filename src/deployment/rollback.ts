/** The operator's route that checks a rollback to an earlier release of Gunwale. */

import { respondJson } from '../apiserver/context/json-body.ts';
import type { ClientRequest } from '../apiserver/request/client-request.ts';
import { requestUrl } from '../apiserver/request/url.ts';
import { checkRollback } from '../management/rollback/check.ts';
import type { IsolateDeployment } from './deployment.ts';

export async function serveRollback(request: ClientRequest, deployment: IsolateDeployment): Promise<Response> {
  const query = new URL(requestUrl(request.url)).searchParams;
  const { source, ingressDomain } = deployment.environment;
  const own = { ingressDomain: source.defaultTenant.local ? undefined : ingressDomain };
  return respondJson(await checkRollback(deployment, own, query.get('to') ?? '', query.get('continue') ?? undefined));
}
