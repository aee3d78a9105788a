/** The agent's end of the tunnel: one WebSocket, dialled again whenever it ends. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { WebSocket } from 'ws';
import {
  APPLICATIONS_PARAMETER,
  type CallHead,
  PING,
  PING_INTERVAL_MS,
  type ResponseHead,
  SILENCE_MS,
} from '../../protocol/services/tunnel.ts';
import { Multiplexer, ProtocolError, type Stream } from '../../protocol/wire/multiplexer.ts';
import { say } from '../shared/output.ts';
import { backoffMs } from './backoff.ts';
import { SocketReports } from './socket-reports.ts';

/** A connection that lasted this long resets the backoff. */
const STABLE_MS = 10_000;

export interface TunnelOptions {
  /** `query`: of the application tunnel. */
  dial(query?: string): WebSocket;
  /** `reports`: of the call's connection. */
  serve(stream: Stream, head: CallHead, reports: SocketReports): void;
  onConnect(): void;
  /** The server does not accept the credential. */
  onUnauthorized(): void;
  /** The server stopped responding, so other connections to it are dead too. */
  onSilence(): void;
}

/** Runs until the signal is aborted. */
export async function keepTunnel(options: TunnelOptions, signal: AbortSignal): Promise<void> {
  const serveOpening = applicationTunnel(options, signal);
  const serve: TunnelOptions['serve'] = (stream, head, reports) =>
    head.opensApplications ? void serveOpening(stream, head.opensApplications) : options.serve(stream, head, reports);
  for (let failures = 0; !signal.aborted; failures++) {
    const { reason, openMs } = await connect({ ...options, serve }, signal);
    if (signal.aborted) return;
    if (openMs > STABLE_MS) failures = 0;
    const delay = backoffMs(failures);
    say(`The tunnel is down (${reason}); connecting again in ${delay} ms.`);
    await sleep(delay, undefined, { signal }).catch(() => undefined);
  }
}

/** Returns the handler of the server's call to connect it. It is not dialled again unasked, so it costs nothing unused. */
function applicationTunnel(options: TunnelOptions, signal: AbortSignal): (stream: Stream, id: string) => Promise<void> {
  const connections = new Map<string, Promise<boolean>>();
  const dial = (): WebSocket => options.dial(`?${APPLICATIONS_PARAMETER}`);
  const open = (id: string): Promise<boolean> =>
    new Promise((resolve) => {
      const onConnect = (): void => resolve(true);
      void connect({ ...options, dial, onConnect, onSilence: () => undefined }, signal).then(() => {
        connections.delete(id);
        resolve(false);
      });
    });
  return async (stream, id) => {
    stream.acknowledge();
    if (!connections.has(id)) connections.set(id, open(id));
    stream.sendHead({ status: (await connections.get(id)) ? 204 : 503, headers: [] } satisfies ResponseHead);
    await stream.sendBody(null);
  };
}

function connect(options: TunnelOptions, signal: AbortSignal): Promise<{ reason: string; openMs: number }> {
  const socket = options.dial();
  const reports = new SocketReports((text) => socket.send(text));
  const multiplexer = new Multiplexer(
    (frame) => socket.send(frame),
    (stream, head) => options.serve(stream, head as CallHead, reports),
  );
  let reason: string | undefined;
  let openedAt: number | undefined;
  let heartbeat: NodeJS.Timeout | undefined;
  let silence: NodeJS.Timeout | undefined;
  const end = (why: string): void => {
    reason ??= why;
    socket.terminate();
  };
  const stop = (): void => end('stopped');
  signal.addEventListener('abort', stop);
  socket.on('open', () => {
    openedAt = performance.now();
    heartbeat = setInterval(() => socket.send(PING), PING_INTERVAL_MS);
    silence = setTimeout(() => {
      end('the server does not respond');
      options.onSilence();
    }, SILENCE_MS);
    options.onConnect();
  });
  socket.on('message', (data: Buffer, isBinary) => {
    silence?.refresh();
    try {
      if (isBinary) multiplexer.receive(data);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      end(error.message);
    }
  });
  socket.on('unexpected-response', (_, { statusCode }) => {
    end(`the server responded with ${statusCode}`);
    if (statusCode === 401) options.onUnauthorized();
  });
  socket.on('error', (error: NodeJS.ErrnoException) => end(error.message || String(error.code)));
  return new Promise((resolve) => {
    socket.on('close', (_, text) => {
      clearInterval(heartbeat);
      clearTimeout(silence);
      signal.removeEventListener('abort', stop);
      multiplexer.close('the tunnel closed');
      const openMs = openedAt === undefined ? 0 : performance.now() - openedAt;
      resolve({ reason: reason ?? (String(text) || 'the connection closed'), openMs });
    });
  });
}
