/** Sends one request to one pod, through the application tunnel of its node. */
import { logPlatformError } from '../../protocol/platform-errors.ts';
import {
  type CallOptions,
  INVALID_RESPONSE,
  NOT_CONNECTED,
  TOO_MANY_CALLS,
  TOO_MANY_SOCKETS,
  type Upload,
} from '../../protocol/services/tunnel.ts';
import { ExpiringCache } from '../../util/cache.ts';
import { TunnelError, throughAgent } from '../nodes/outbound.ts';
import { AGENT_TOO_OLD, applicationTunnelOf, type Tunnels } from '../nodes/tunnel.ts';
import { OutboundError, type OutboundRequest } from '../outbound/types.ts';
import type { NodeAgent } from '../policy/node-agents.ts';
import { Page } from './page.ts';

const OPENED_MS = 3_600_000;
const UNREACHABLE_MS = 5_000;
/** Covers an agent's first three attempts to reconnect. */
const RECONNECT_MS = 7_000;
/** Failures less far apart belong to one outage. */
const OUTAGE_MS = 60_000;

interface Outage {
  first: number;
  last: number;
}

/** By tunnel. Asking the agent first also makes it the first caller of the object, which is then created near it. */
const states = new ExpiringCache<'open' | Outage>(2_000, OPENED_MS, 128);

function outageOf({ tunnel }: NodeAgent): Outage | undefined {
  const state = states.get(tunnel, Date.now());
  return state === 'open' ? undefined : state;
}

function markUnreachable(agent: NodeAgent, reason: string): void {
  const now = Date.now();
  // An agent that is too old has never served, so no visitor waits for it to return.
  const first = reason === AGENT_TOO_OLD ? 0 : (outageOf(agent)?.first ?? now);
  states.set(agent.tunnel, { first, last: now }, now, OUTAGE_MS);
}

export const wasUnreachable = (agent: NodeAgent): boolean => Date.now() - (outageOf(agent)?.last ?? 0) < UNREACHABLE_MS;

/** Whether the agent was lost so recently that it is worth waiting for. */
export const mayReconnect = (agent: NodeAgent): boolean => Date.now() - (outageOf(agent)?.first ?? 0) < RECONNECT_MS;

export class DeliveryError extends Page {
  /** If not, the pod has not seen the request, and its body is unread. */
  readonly mayHaveArrived: boolean;

  constructor(status: number, message: string, mayHaveArrived = false) {
    super(status, message);
    this.mayHaveArrived = mayHaveArrived;
  }
}

export const nodeUnreachable = (node: string, why: string): string =>
  `The node "${node}", which runs this application, cannot be reached: ${why}.`;

const disconnected = (node: string, why: string, mayHaveArrived = false): DeliveryError =>
  new DeliveryError(503, nodeUnreachable(node, why), mayHaveArrived);

function deliveryError(error: unknown, node: string, hasBegun: boolean): unknown {
  if (!(error instanceof OutboundError)) return error;
  const { reason } = error;
  if (reason === TOO_MANY_CALLS || reason === TOO_MANY_SOCKETS) {
    const what = reason === TOO_MANY_CALLS ? 'requests in progress' : 'open WebSockets';
    return new DeliveryError(503, `This Ingress has too many ${what} on the node "${node}".`, hasBegun);
  }
  if (error instanceof TunnelError) return disconnected(node, reason, hasBegun || reason !== NOT_CONNECTED);
  // Another attempt would get the same response.
  if (reason.startsWith(INVALID_RESPONSE))
    return new Page(
      502,
      `The response of the application's pod cannot be passed on: ${reason.slice(INVALID_RESPONSE.length)}.`,
    );
  // Only the end of the reason is without the pod's address.
  const message = `The application's pod did not respond: ${reason.split(': ').at(-1)}.`;
  return new DeliveryError(502, message, hasBegun || !reason.startsWith('dial tcp'));
}

async function open(tunnels: Tunnels, agent: NodeAgent, signal: AbortSignal | undefined): Promise<void> {
  const failure = await tunnels.openForApplications(agent, signal).catch((error: unknown) => {
    signal?.throwIfAborted();
    logPlatformError('opening an application tunnel', error);
    return 'its tunnel was interrupted';
  });
  if (failure === undefined) return states.set(agent.tunnel, 'open', Date.now());
  markUnreachable(agent, failure);
  throw disconnected(agent.name, failure);
}

/**
 * A stream can be read once. So the head goes first, and the body only when a pod has taken it: until then another pod can
 * be tried. `length`: of a streamed body, if known. Throws DeliveryError.
 */
export async function deliver(
  tunnels: Tunnels,
  agent: NodeAgent,
  request: OutboundRequest,
  { deadline, ...options }: Pick<CallOptions, 'ingress' | 'isRepeat'> & { deadline: number },
  length: number | undefined,
): Promise<Response> {
  const timing = (): CallOptions => (deadline < Infinity ? { endsInMs: deadline - Date.now() } : {});
  const send = (sent: OutboundRequest, upload?: Upload): Promise<Response> =>
    throughAgent(tunnels, applicationTunnelOf(agent), sent, {
      ...options,
      ...timing(),
      application: true,
      upload,
    }).catch((error: unknown) => {
      const isLost = error instanceof TunnelError && error.reason !== TOO_MANY_CALLS;
      // A timeout or a visitor who has left says nothing of the node.
      if (isLost && !request.signal?.aborted) markUnreachable(agent, error.reason);
      throw deliveryError(error, agent.name, upload?.part === 'body');
    });
  const begin = async (sent: OutboundRequest, upload?: Upload): Promise<Response> => {
    const isOpen = (): boolean => states.get(agent.tunnel, Date.now()) === 'open';
    if (isOpen())
      try {
        return await send(sent, upload);
      } catch (error) {
        // The tunnel may have closed since, and the agent opens it only on request.
        if (isOpen() || !(error instanceof DeliveryError) || error.mayHaveArrived) throw error;
      }
    await open(tunnels, agent, request.signal);
    return send(sent, upload);
  };
  const { body, ...head } = request;
  if (!(body instanceof ReadableStream)) return begin(request);
  const id = crypto.randomUUID();
  await begin(head, { id, part: 'head', length }).catch((error: unknown) => {
    // Without its body, no application has acted on it.
    throw error instanceof DeliveryError ? new DeliveryError(error.status, error.message) : error;
  });
  // The head has given the method.
  return send(request.method === 'GET' ? { ...request, method: 'POST' } : request, { id, part: 'body' });
}
