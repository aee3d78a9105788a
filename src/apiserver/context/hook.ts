import type { ClientConfig } from '../../machinery/api/client-config.ts';
import type { JsonObject } from '../../machinery/api/object.ts';
import { stringifyJson } from '../../machinery/codec/json/json.ts';
import type { Probe } from '../../machinery/meta/probes.ts';
import { isSimulatedAddress } from '../../machinery/meta/simulation.ts';
import { MemoryExhaustedError } from '../../util/memory-budget.ts';
import type { Connection, Credentials } from '../outbound/connection.ts';
import { answerTo, HookError, UNREACHABLE_CODE, withCleanPath } from '../outbound/hook.ts';
import { boundedText } from '../outbound/response-text.ts';
import { resolveService, ServiceError, SimulatedServiceError, viaOf } from '../outbound/service.ts';
import { OFFLINE, OutboundError, type OutboundRequest } from '../outbound/types.ts';
import type { RequestContext } from './context.ts';

/** The hook is served by a simulated pod or the cluster is offline, so it was not called. */
export class SimulatedHookError extends HookError {
  constructor(message: string) {
    super(message, UNREACHABLE_CODE);
  }
}

/** Timers can fire early, and the egress service has its own clock. */
const TIMER_MARGIN_MS = 250;

/**
 * Posts a review to a hook and gives what it answered, decoded but unverified. Throws {@link HookError} in client-go's
 * words. `timeoutSeconds` is told to the hook, too; `credentials` are shown to it. `leftMs` shortens the timeout to what
 * the request has left, and the call then ends only after that time.
 */
export async function callHook(
  ctx: RequestContext,
  client: ClientConfig,
  review: JsonObject,
  timeoutSeconds: number,
  credentials?: Shown,
  leftMs: number = Infinity,
): Promise<JsonObject> {
  const seconds = Math.min(timeoutSeconds, Math.ceil(leftMs / 1000));
  const plain = await requestTo(ctx, client, stringifyJson(review), seconds);
  const request = credentials === undefined ? plain : withCredentials(plain, credentials);
  const timeout = Math.min(timeoutSeconds * 1000, leftMs + TIMER_MARGIN_MS);
  let response: Response;
  let body: string;
  try {
    response = await ctx.outbound({ ...request, timeoutMilliseconds: timeout });
    body = await bodyWithin(request, response, timeout);
  } catch (error) {
    if (!(error instanceof OutboundError)) throw error;
    throw new HookError(error.message, UNREACHABLE_CODE);
  }
  return answerTo(review, response, body);
}

/**
 * Connects as {@link callHook} does, but sends a GET with an expectation that no server knows. The servers of Go and
 * Node.js reject that themselves, which spares a handler that would crash without a review. Undefined if the hook is simulated.
 */
export async function probeHook(
  ctx: RequestContext,
  client: ClientConfig,
  userAgent: string,
  timeoutSeconds: number,
  credentials?: Shown,
): Promise<Omit<Probe, 'service'> | undefined> {
  const url = withCleanPath(baseOf(client));
  try {
    const { body: _none, ...call } = await requestTo(ctx, client, '', timeoutSeconds);
    const plain = {
      ...call,
      url,
      method: 'GET',
      headers: { 'user-agent': userAgent },
      repeated: { expect: [userAgent] },
    };
    const request = credentials === undefined ? plain : withCredentials(plain, credentials);
    const { status, body } = await ctx.outbound({ ...request, timeoutMilliseconds: timeoutSeconds * 1000 });
    body?.cancel().catch(() => undefined);
    return { url, status };
  } catch (error) {
    if (error instanceof SimulatedHookError) return undefined;
    if (error instanceof HookError) return { url, status: 502, message: error.message.replace(/^Post "[^"]*": /, '') };
    if (!(error instanceof OutboundError)) throw error;
    if (error.isTimeout) return { url, status: 504, message: `no response within ${timeoutSeconds} s` };
    return { url, status: 502, message: error.reason };
  }
}

const baseOf = ({ service, url }: ClientConfig): string =>
  service ? `https://${service.name}.${service.namespace}.svc:${service.port}/${service.path}` : url;

/** What a hook is shown, and how else it is known than by its URL. */
type Shown = Credentials & Partial<Pick<Connection, 'insecure' | 'serverName'>>;

const withCredentials = (
  request: OutboundRequest,
  { identity, authorization, insecure, serverName }: Shown,
): OutboundRequest => ({
  ...request,
  ...(insecure && { insecure }),
  ...(serverName && { serverName }),
  headers: { ...request.headers, ...(authorization !== '' && { authorization }) },
  ...(identity && { identity }),
});

async function requestTo(
  ctx: RequestContext,
  client: ClientConfig,
  body: string,
  timeoutSeconds: number,
): Promise<OutboundRequest> {
  if (ctx.config.offline) throw new SimulatedHookError(OFFLINE);
  const { service } = client;
  const base = baseOf(client);
  const request: OutboundRequest = {
    url: `${withCleanPath(base)}?timeout=${timeoutSeconds}s`,
    method: 'POST',
    headers: {
      'content-type': 'application/json',
      accept: 'application/json, */*',
      'user-agent': 'kube-apiserver-admission',
    },
    body,
    authority: client.caBundle,
    signal: ctx.request.signal,
  };
  const { serviceRoutes, aggregatorRouting, simulatedNodes } = ctx.config;
  if (service === undefined) {
    const host = URL.canParse(base) ? new URL(base).hostname : '';
    if (isSimulatedAddress(host, simulatedNodes))
      throw new SimulatedHookError(`${host} is a simulated address, at which no container runs`);
    return request;
  }
  // A guarded read may ask for the request to be decided again, which would repeat a write that has committed.
  const keyspace = ctx.policy.committed ? ctx.policy.bare.records : ctx.keyspace;
  try {
    return {
      ...request,
      ...viaOf(service, serviceRoutes),
      dial: await resolveService(keyspace, service, serviceRoutes, aggregatorRouting, simulatedNodes),
    };
  } catch (error) {
    if (error instanceof SimulatedServiceError) throw new SimulatedHookError(error.message);
    if (!(error instanceof ServiceError)) throw error;
    throw new HookError(new OutboundError(request, error.message).message, UNREACHABLE_CODE);
  }
}

/** Beyond twice the request, whose objects a conversion webhook sends back. */
const MAX_RESPONSE_BYTES = 8 << 20;

/** The body of an answer, which has as long as its head had. */
async function bodyWithin(request: OutboundRequest, response: Response, timeout: number): Promise<string> {
  const late = 'unexpected error when reading response body. Please retry. Original error: context deadline exceeded';
  let timer: ReturnType<typeof setTimeout> | undefined;
  const limit = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new HookError(late, UNREACHABLE_CODE)), timeout);
  });
  try {
    const maxBytes = MAX_RESPONSE_BYTES + 2 * (typeof request.body === 'string' ? request.body.length : 0);
    const text = await Promise.race([boundedText(response, maxBytes, request.signal), limit]);
    if (text === undefined) throw new HookError(`the response is larger than ${maxBytes} bytes`, UNREACHABLE_CODE);
    return text;
  } catch (error) {
    // The client repeats a 429, whereas a webhook with failurePolicy Ignore would be skipped.
    if (error instanceof HookError || error instanceof MemoryExhaustedError) throw error;
    throw new HookError(
      `unexpected error when reading response body. Please retry. Original error: ${new OutboundError(request, 'unexpected EOF').reason}`,
      UNREACHABLE_CODE,
    );
  } finally {
    clearTimeout(timer);
  }
}
