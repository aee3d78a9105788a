/** Translates exec and attach from `v5.channel.k8s.io` over WebSocket to SPDY, which every container runtime speaks. */

import { STREAM_SETUP_MS } from '../../apiserver/outbound/egress-protocol.ts';
import { objectAt, objectsAt, text } from '../../machinery/api/fields.ts';
import { isObject, type JsonObject } from '../../machinery/api/object.ts';
import { internalError } from '../../machinery/status/status.ts';
import { EMPTY, frameReader, type Piece } from './frames.ts';
import { answeringPings } from './pings.ts';
import { MAX_REPLY_BACKLOG, type Translator } from './relay.ts';
import { CLIENT_PING, dataFrame, SPDY, serverFrameOf, synStream } from './spdy.ts';
import { WebSocketEnd } from './websocket.ts';

/** Both report how the command ended as a Status. */
export const SPDY_COMMAND_PROTOCOLS: readonly string[] = ['v5.channel.k8s.io', 'v4.channel.k8s.io'];

/** The first byte of a WebSocket message. */
const CHANNEL = { stdin: 0, stdout: 1, stderr: 2, error: 3, resize: 4 } as const;
/** A message on this channel names another that the client has closed. */
const CLOSE_CHANNEL = 255;
const MAX_STATUS_BYTES = 64 << 10;

type StreamType = keyof typeof CHANNEL;

/** The streams that a kubelet expects for this query. */
function streamTypesOf(query: URLSearchParams): StreamType[] {
  const isTty = query.has('tty');
  const wanted = {
    error: true,
    stdin: query.has('input'),
    stdout: query.has('output'),
    stderr: query.has('error') && !isTty,
    resize: isTty,
  };
  return (Object.keys(wanted) as StreamType[]).filter((type) => wanted[type]);
}

/** `accept` completes the client's handshake. That waits until the kubelet has every stream: it drops earlier input. */
export const remoteCommand =
  (query: URLSearchParams, accept: () => void): Translator =>
  ({ client, peer }) => {
    const types = streamTypesOf(query);
    const idOf = (type: StreamType): number => 2 * types.indexOf(type) + 1;
    const unanswered = new Set(types);
    const outputs = new Set<StreamType>(types.filter((type) => type !== 'stdin' && type !== 'resize'));
    const inputs = new Map<number, number>(
      types.filter((type) => !outputs.has(type)).map((type) => [CHANNEL[type], idOf(type)]),
    );
    let status = EMPTY;
    let channel = -1;
    let state: 'opening' | 'open' | 'ended' = 'opening';

    function open(): void {
      if (state !== 'opening') return;
      state = 'open';
      accept();
      const first = types.find((type) => type === 'stdout' || type === 'stderr') ?? 'error';
      socket.send(Buffer.of(CHANNEL[first]));
    }

    function finish(): void {
      if (state === 'ended') return;
      const isEarly = state === 'opening';
      open();
      state = 'ended';
      if (isEarly) setTimeout(sendStatus, STREAM_SETUP_MS);
      else sendStatus();
    }

    function sendStatus(): void {
      socket.send(Buffer.of(CHANNEL.error), Buffer.from(JSON.stringify(outcomeOf(status.toString()))));
      socket.close();
      peer.end();
    }

    function fromClient(bytes: Buffer, offset: number): void {
      if (offset === 0) channel = bytes[0] ?? -1;
      const payload = offset === 0 ? bytes.subarray(1) : bytes;
      const isClose = channel === CLOSE_CHANNEL;
      const stream = inputs.get(isClose ? (payload[0] ?? -1) : channel);
      if (stream === undefined || payload.length === 0) return;
      if (isClose) inputs.delete(payload[0]!);
      kubelet.client.write(dataFrame(stream, isClose ? EMPTY : payload, isClose));
    }

    function fromKubelet({ header, payload, isLast }: Piece): void {
      const frame = serverFrameOf(header);
      if (frame?.type === 'ping' && peer.backlog() < MAX_REPLY_BACKLOG) kubelet.client.write(header);
      if (frame === undefined || frame.type === 'ping') return;
      const type = types[(frame.stream - 1) / 2];
      if (type === undefined) return;
      unanswered.delete(type);
      if (unanswered.size === 0) open();
      if (frame.type === 'data' && payload.length > 0 && outputs.has(type)) {
        open();
        if (type !== 'error') socket.send(Buffer.of(CHANNEL[type]), payload);
        else if (status.length < MAX_STATUS_BYTES) status = Buffer.concat([status, payload]);
      }
      if (frame.endsStream && isLast && outputs.delete(type) && outputs.size === 0) finish();
    }

    const kubelet = answeringPings(SPDY)({
      client: { write: frameReader(SPDY.measure, fromKubelet), end: finish, backlog: () => client.backlog() },
      peer,
    });
    const socket = new WebSocketEnd('server', client, {
      data: fromClient,
      ping: () => kubelet.client.write(CLIENT_PING),
      closed: () => peer.end(),
    });
    for (const type of types) kubelet.client.write(synStream(idOf(type), 'streamtype', type));
    return { client: socket, peer: kubelet.peer };
  };

function failure(message: string): object {
  const { kind: _, apiVersion: __, ...status } = internalError(message).status;
  return status;
}

function parsed(reported: string): JsonObject | undefined {
  try {
    const value = JSON.parse(reported);
    return isObject(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/** The Status that kube-apiserver sends for the one that a kubelet reported. */
function outcomeOf(reported: string): object {
  // Upstream takes this for a success, which hides truncated output.
  if (reported === '') return failure('the connection to the kubelet closed before the command ended');
  const status = parsed(reported);
  if (status === undefined) return failure(`error stream protocol error: no Status in ${JSON.stringify(reported)}`);
  if (status.status === 'Success') return { metadata: {}, status: 'Success' };
  const cause = objectsAt(objectAt(status, 'details'), 'causes').find(({ reason }) => reason === 'ExitCode');
  if (status.reason !== 'NonZeroExitCode' || cause === undefined) return failure(text(status.message));
  const message = `command terminated with non-zero exit code: command terminated with exit code ${text(cause.message)}`;
  return { metadata: {}, status: 'Failure', message, reason: status.reason, details: { causes: [cause] } };
}
