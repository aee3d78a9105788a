import { int, text } from '../../machinery/api/fields.ts';
import type { JsonObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { isSimulated } from '../../machinery/meta/simulation.ts';
import {
  badRequest,
  causes,
  internalError,
  invalid,
  plainError,
  type StatusCause,
  serverResponse,
} from '../../machinery/status/status.ts';
import { offeredProtocols } from '../authn/websocket-protocol.ts';
import type { RequestContext } from '../context/context.ts';
import { BASE64_LOG_PROTOCOL } from '../outbound/egress-protocol.ts';
import { OutboundError, type OutboundRequest } from '../outbound/index.ts';
import { textStart } from '../outbound/response-text.ts';
import { isWebSocket } from '../request/client-request.ts';
import { padded } from '../request/padding.ts';
import { nodeNameOf } from '../resources/controlled.ts';
import { openBridge, switchingProtocols } from './bridge.ts';
import { kubeletOn, nodeOf } from './kubelet.ts';
import { containerOf, podOf } from './pod.ts';
import { type Fields, readQuery } from './query.ts';
import { revocableOutbound } from './revocable.ts';
import { serveSimulatedLog } from './simulated-log.ts';

const FIELDS: Fields = {
  container: 'text',
  follow: 'flag',
  previous: 'flag',
  timestamps: 'flag',
  insecureSkipTLSVerifyBackend: 'flag',
  sinceSeconds: 'integer',
  sinceTime: 'text',
  tailLines: 'integer',
  limitBytes: 'integer',
  stream: 'text',
};

function faultsOf(options: JsonObject): StatusCause[] {
  const { tailLines, limitBytes, sinceSeconds, sinceTime } = options;
  const out: StatusCause[] = [];
  if (tailLines !== undefined && int(tailLines) < 0)
    out.push(causes.invalid('tailLines', tailLines, 'must be greater than or equal to 0'));
  if (limitBytes !== undefined && int(limitBytes) < 1)
    out.push(causes.invalid('limitBytes', limitBytes, 'must be greater than 0'));
  if (sinceSeconds !== undefined && sinceTime !== undefined)
    out.push(causes.forbidden('[]', 'at most one of `sinceTime` or `sinceSeconds` may be specified'));
  else if (sinceSeconds !== undefined && int(sinceSeconds) < 1)
    out.push(causes.invalid('sinceSeconds', sinceSeconds, 'must be greater than 0'));
  // Upstream's feature PodLogsQuerySplitStreams is off.
  if (options.stream !== undefined) out.push(causes.forbidden('stream', 'may not be specified'));
  return out;
}

const FLAGS = ['follow', 'previous', 'timestamps'];
const VALUES = ['sinceSeconds', 'sinceTime', 'tailLines', 'limitBytes'];

/** The query that a kubelet gets, with its question mark. */
function kubeletQuery(options: JsonObject): string {
  const query = new URLSearchParams();
  for (const name of FLAGS) if (options[name] === true) query.set(name, 'true');
  for (const name of VALUES) if (options[name] !== undefined) query.set(name, String(options[name]));
  query.sort();
  return query.size === 0 ? '' : `?${query}`;
}

/** GET of a pod's log: what the kubelet of its node streams; 204 while it has no node. */
export async function serveLog(ctx: RequestContext, resource: Resource): Promise<Response> {
  const options = readQuery(ctx.url.searchParams, FIELDS);
  const response = await logOf(ctx, resource, options);
  return options.follow === true ? padded(ctx, response) : response;
}

async function logOf(ctx: RequestContext, resource: Resource, options: JsonObject): Promise<Response> {
  const { name, namespace } = ctx.info;
  const faults = faultsOf(options);
  if (faults.length > 0) throw invalid({ group: '', name: 'PodLogOptions' }, name, faults);
  const pod = await podOf(ctx, name);
  const container = containerOf(pod, text(options.container));
  if (nodeNameOf(pod) === '') return new Response(null, { status: 204 });
  const node = await nodeOf(ctx, nodeNameOf(pod));
  const kubelet = isSimulated(node) ? 'simulated' : await kubeletOn(ctx, node);
  const subprotocol = isWebSocket(ctx.request) ? subprotocolOf(ctx) : undefined;
  if (isWebSocket(ctx.request) && subprotocol === undefined) return new Response(null, { status: 403 });
  if (kubelet === 'simulated') return serveSimulatedLog(ctx, pod, container, options, subprotocol);
  const landed = ctx.longRunning(resource);
  const { insecureSkipTLSVerifyBackend } = options;
  const answer = await openLog(ctx, {
    ...kubelet.peer,
    ...(insecureSkipTLSVerifyBackend === true && { authority: '', insecure: true }),
    url: `${kubelet.origin}/containerLogs/${namespace}/${name}/${container}${kubeletQuery(options)}`,
    signal: ctx.request.signal,
  })
    .catch((error: unknown) => {
      throw error instanceof OutboundError ? plainError(error.message) : error;
    })
    .finally(landed);
  if (answer.webSocket) return switchingProtocols(answer);
  if (answer.status < 200 || answer.status > 206) throw await refusal(answer, name);
  return new Response(answer.body, { headers: { 'Content-Type': 'text/plain' } });
}

/** Empty if the client offers none; undefined if it offers only others. */
function subprotocolOf({ request }: RequestContext): string | undefined {
  const offered = offeredProtocols(request.headers);
  return offered.length === 0 ? '' : offered.find((one) => one === 'binary.k8s.io' || one === BASE64_LOG_PROTOCOL);
}

/** The egress service frames a log for a WebSocket: a Worker would buffer all that a slow client has not read. */
async function openLog(ctx: RequestContext, request: Omit<OutboundRequest, 'method'>): Promise<Response> {
  const outbound = revocableOutbound(ctx);
  const subprotocol = isWebSocket(ctx.request) ? subprotocolOf(ctx) : undefined;
  const framed =
    subprotocol === undefined ? undefined : await openBridge(outbound, request, { type: 'log', subprotocol });
  return framed ?? outbound({ ...request, method: 'GET' });
}

const MAX_REFUSAL = 2048;

/** What a kubelet's refusal is to the client. */
async function refusal(answer: Response, name: string) {
  const body = await textStart(answer, MAX_REFUSAL);
  if (answer.status === 500) return internalError(body);
  if (answer.status === 400) return badRequest(body);
  return serverResponse(answer.status, { group: '', name: 'pods/log' }, name, body);
}
