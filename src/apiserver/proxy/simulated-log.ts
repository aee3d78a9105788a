/** The log of a simulated container: one line, written when the container started. */

import { Buffer } from 'node:buffer';
import { at, int, text } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { badRequest } from '../../machinery/status/status.ts';
import type { Keyspace } from '../../protocol/storage/keyspace.ts';
import { builtinRow } from '../admission/lookup.ts';
import type { RequestContext } from '../context/context.ts';
import { BASE64_LOG_PROTOCOL } from '../outbound/egress-protocol.ts';
import { keyOf } from '../resources/keys.ts';
import { containerStatusesOf } from '../resources/pod-warnings.ts';
import { lifetimeOf } from './revocable.ts';

const LINE = 'This pod is simulated (--simulated-nodes): no container runs.\n';

interface Log {
  text: string;
  /** Resolves when a followed log ends, or when the signal is aborted. Never rejects. */
  follow: ((signal: AbortSignal) => Promise<void>) | undefined;
}

const statusOf = (pod: KubeObject, container: string): JsonObject | undefined =>
  containerStatusesOf(pod).find(({ name }) => name === container);

/** Identifies one run of a container while it lasts. */
function runningId(pod: KubeObject, container: string): string | undefined {
  const status = statusOf(pod, container);
  return at(status, 'state', 'running') === undefined ? undefined : text(status?.containerID);
}

/** Throws a kubelet's 400 if the container has no such run. */
function startOf(pod: KubeObject, container: string, previous: boolean): number {
  const status = statusOf(pod, container);
  const current = at(status, 'state', 'running') ?? at(status, 'state', 'terminated');
  const run = (previous ? undefined : current) ?? at(status, 'lastState', 'terminated');
  if (run !== undefined) return Date.parse(text(at(run, 'startedAt'))) || 0;
  const subject = `container "${container}" in pod "${pod.metadata.name}"`;
  if (previous) throw badRequest(`previous terminated ${subject} not found`);
  const reason = text(at(status, 'state', 'waiting', 'reason')) || 'ContainerCreating';
  throw badRequest(`${subject} is waiting to start: ${reason}`);
}

async function untilExit(keyspace: Keyspace, pod: KubeObject, container: string, signal: AbortSignal): Promise<void> {
  const id = runningId(pod, container);
  const prefix = keyOf(builtinRow('v1', 'pods'), pod.metadata.namespace!, pod.metadata.name!);
  const stream = await keyspace.watch({ prefix, start: { type: 'initial', consistency: { type: 'leader' } } }, signal);
  let exists = false;
  try {
    for (let events = await stream.next(); events !== undefined; events = await stream.next())
      for (const event of events) {
        exists ||= event.type === 'added';
        if (event.type === 'compacted') return untilExit(keyspace, pod, container, signal);
        if (event.type === 'deleted' || (event.type === 'synced' && !exists)) return;
        if ('record' in event && runningId(decodeStored(event.record), container) !== id) return;
      }
  } finally {
    stream.close();
  }
}

function logOf(ctx: RequestContext, pod: KubeObject, container: string, options: JsonObject): Log {
  const { sinceSeconds, sinceTime, tailLines, limitBytes, previous, timestamps } = options;
  let since = sinceSeconds === undefined ? 0 : ctx.now().getTime() - int(sinceSeconds) * 1000;
  if (text(sinceTime) !== '') since = Date.parse(text(sinceTime));
  if (Number.isNaN(since)) throw badRequest('sinceTime must be a time in RFC 3339 format');
  const startedAt = startOf(pod, container, previous === true);
  const time = timestamps === true ? new Date(startedAt).toISOString().replace('Z', '000000Z ') : '';
  const whole = startedAt < since || (tailLines !== undefined && int(tailLines) === 0) ? '' : time + LINE;
  const limit = limitBytes === undefined ? Infinity : int(limitBytes);
  const goesOn = previous !== true && whole.length < limit && runningId(pod, container) !== undefined;
  const follow = async (closed: AbortSignal): Promise<void> => {
    const { policy, request } = ctx;
    const lifetime = policy.endsWith
      ? lifetimeOf(policy.endsWith, policy.bare.records, ctx.now())
      : new AbortController();
    const signal = AbortSignal.any([closed, request.signal, lifetime.signal]);
    await untilExit(policy.bare.records, pod, container, signal).catch(() => undefined);
    lifetime.abort();
  };
  return { text: whole.slice(0, limit), follow: options.follow === true && goesOn ? follow : undefined };
}

function overHttp({ text, follow }: Log): Response {
  if (follow === undefined) return new Response(text, { headers: { 'Content-Type': 'text/plain' } });
  const closed = new AbortController();
  const body = new ReadableStream<Uint8Array>({
    async start(controller) {
      if (text !== '') controller.enqueue(new TextEncoder().encode(text));
      await follow(closed.signal);
      if (!closed.signal.aborted) controller.close();
    },
    cancel: () => closed.abort(),
  });
  const headers = { 'Content-Type': 'text/plain' };
  return new Response(body, { headers });
}

function overWebSocket({ text, follow }: Log, subprotocol: string): Response {
  const { 0: client, 1: server } = new WebSocketPair();
  const closed = new AbortController();
  server.accept();
  server.addEventListener('close', () => closed.abort());
  server.addEventListener('error', () => closed.abort());
  // As upstream, an empty message comes first.
  for (const message of new Set(['', text]))
    server.send(subprotocol === BASE64_LOG_PROTOCOL ? btoa(message) : Buffer.from(message));
  // Closing throws if the connection is lost.
  Promise.resolve(follow?.(closed.signal))
    .then(() => server.close(1000))
    .catch(() => undefined);
  const headers = { ...(subprotocol !== '' && { 'Sec-WebSocket-Protocol': subprotocol }) };
  return new Response(null, { status: 101, webSocket: client, headers });
}

/** `subprotocol` is undefined unless the client asks for a WebSocket. */
export function serveSimulatedLog(
  ctx: RequestContext,
  pod: KubeObject,
  container: string,
  options: JsonObject,
  subprotocol: string | undefined,
): Response {
  const log = logOf(ctx, pod, container, options);
  return subprotocol === undefined ? overHttp(log) : overWebSocket(log, subprotocol);
}
