import http2, { type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2';
import { isNodeAtLeast } from '../private-node.mjs';
import { ClientResponse } from './client-response.ts';
import type { Connection } from './connections.ts';
import { Deadline, type Limits } from './deadline.ts';
import {
  type Field,
  fieldsOf,
  MAX_HEADER_BYTES,
  passedHead,
  passedTarget,
  refusal,
  withoutBlanks,
} from './request-head.ts';
import type { UpstreamPool } from './upstream.ts';
import { UpstreamRequest } from './upstream-request.ts';
import type { ResponseHead } from './upstream-types.ts';

const OPTIONS = {
  settings: { initialWindowSize: 256 * 1024, maxHeaderListSize: MAX_HEADER_BYTES },
  maxHeaderListPairs: 10_000,
  maxSendHeaderBlockLength: MAX_HEADER_BYTES,
  // In MB. Unsent responses count, and the default of 10 rejects new streams beside a few large lists.
  maxSessionMemory: 256,
  // Every cancelled watch is a reset.
  streamResetBurst: 2000,
  streamResetRate: 500,
  // An application may repeat any header.
  strictSingleValueFields: false,
  // Strict validation drops such a header silently: `kubectl --as "bob "` would run with the caller's own rights.
  strictFieldWhitespaceValidation: false,
};
/** Older versions of Node.js ignore the last option, so they serve HTTP/1.1 only. */
export const SUPPORTS_HTTP2 = isNodeAtLeast('24.2');

/** As many streams as kube-apiserver allows on a connection. */
const MAX_STREAMS = 250;
const CONNECTION_WINDOW = 16 * 1024 * 1024;
/** Some clients lose a response that arrives together with a reset. */
const UPLOAD_GRACE_MS = 50;

export interface Http2Options {
  /** 0 is the default. */
  maxStreams?: number;
  /** Fraction of requests after which the client is told to reconnect. */
  goAwayChance?: number;
}

export function serveHttp2(
  connection: Connection,
  pool: UpstreamPool,
  limits: Limits,
  { maxStreams, goAwayChance = 0 }: Http2Options = {},
): void {
  const { socket } = connection;
  const settings = { ...OPTIONS.settings, maxConcurrentStreams: maxStreams || MAX_STREAMS };
  const session = http2.performServerHandshake(socket, { ...OPTIONS, settings });
  connection.goAway = () => session.close();
  const deadline = new Deadline(() => session.destroy());
  let streams = 0;
  deadline.set(limits.preface);
  session.setLocalWindowSize(CONNECTION_WINDOW);
  session.once('remoteSettings', () => deadline.set(limits.idle));
  session.on('error', () => socket.destroy());
  session.on('close', () => deadline.clear());
  session.on('stream', (stream, headers, _flags, rawHeaders) => {
    streams++;
    deadline.clear();
    stream.on('close', () => {
      if (--streams === 0 && !session.destroyed) deadline.set(limits.idle);
    });
    forward(stream, headers, fieldsOf(rawHeaders).map(withoutBlanks), pool, connection);
    if (Math.random() < goAwayChance) connection.closeWhenIdle();
  });
}

function forward(
  stream: ServerHttp2Stream,
  headers: IncomingHttpHeaders,
  fields: Field[],
  pool: UpstreamPool,
  connection: Connection,
): void {
  const response = new ClientResponse(stream, (head) => respond(stream, head));
  // RFC 9113, 8.1: tell a client that is still uploading to stop.
  stream.on('finish', () => {
    if (!stream.readableEnded) setTimeout(() => stream.resume().close(), UPLOAD_GRACE_MS);
  });
  const path = passedTarget(headers[':path'] ?? '/');
  if (path === undefined) {
    stream.close(http2.constants.NGHTTP2_PROTOCOL_ERROR);
    return;
  }
  const head = { method: headers[':method'] ?? '', path, host: headers[':authority'] ?? headers.host ?? '', fields };
  const refused = connection.admit(head, stream) ?? refusal(head);
  if (refused) response.fail(refused);
  else response.exchange = new UpstreamRequest(pool, passedHead(head, connection.clientFor(head)), stream, response);
}

function respond(stream: ServerHttp2Stream, { status, fields }: ResponseHead): void {
  const headers: Record<string, string[]> = Object.create(null);
  for (const { name, value } of fields) headers[name] = [...(headers[name] ?? []), value];
  try {
    stream.respond({ ...headers, ':status': status });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ERR_HTTP2_HEADER_SINGLE_VALUE') throw error;
    // This version of Node.js ignores `strictSingleValueFields`.
    for (const [name, values] of Object.entries(headers))
      if (name !== 'set-cookie') headers[name] = [[...new Set(values)].join(', ')];
    stream.respond({ ...headers, ':status': status });
  }
}
