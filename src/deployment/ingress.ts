/** Routes a request for a host below the ingress domain. No API route is served there. */
import { clusterIdIn, DEFAULT_CLUSTER_ID, tenantOfLabel } from '../apiserver/config/ingress-names.ts';
import { errorPage } from '../apiserver/ingress/error-page.ts';
import { confineToHost } from '../apiserver/ingress/headers.ts';
import { Page, unknownHost } from '../apiserver/ingress/page.ts';
import type { ClientRequest } from '../apiserver/request/client-request.ts';
import { ReplayableRequest } from '../apiserver/request/replayable.ts';
import type { TenantUid } from '../machinery/api/identity.ts';
import { PROBE_LABEL, probePage } from '../protocol/edge.ts';
import type { IsolateDeployment } from './deployment.ts';
import type { TenantRuntime } from './runtime.ts';

async function runtimeFor(deployment: IsolateDeployment, label: string): Promise<TenantRuntime> {
  if (clusterIdIn(label) === DEFAULT_CLUSTER_ID) return deployment.defaultRuntime;
  const uid = deployment.environment.rootKey && tenantOfLabel(label);
  const ref = uid && (await deployment.directory.lookUpByUid(uid as TenantUid));
  if (!ref) throw unknownHost();
  return deployment.runtimeOf(ref);
}

/** The scheme alone does not tell, because the local proxy passes on its TLS connections as `http:`. */
const isClearText = ({ url, cf }: ClientRequest): boolean => url.startsWith('http:') && cf?.tlsVersion === '';

export async function serveIngress(
  deployment: IsolateDeployment,
  original: ClientRequest,
  label: string,
): Promise<Response> {
  try {
    if (isClearText(original)) return Response.redirect(original.url.replace('http:', 'https:'), 308);
    const status = label.startsWith(PROBE_LABEL) ? label.slice(PROBE_LABEL.length) : '';
    const page = probePage(status);
    if (page !== undefined) throw new Page(Number(status), page);
    const runtime = await runtimeFor(deployment, label);
    const { doubts } = runtime;
    try {
      const response = await deployment.serve(runtime, { access: 'ingress', request: new ReplayableRequest(original) });
      confineToHost(response.headers);
      return response;
    } finally {
      // The names of a deleted cluster return if it is restored.
      if ((runtime.deleted || runtime.doubts !== doubts) && deployment.reserved(runtime.ref.uid) === undefined)
        deployment.keep(deployment.directory.lookUp(runtime.ref.name, false).catch(() => undefined));
    }
  } catch (error) {
    return errorPage(error, original);
  }
}
