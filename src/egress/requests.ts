/** Requests of the egress service to a peer. */

import {
  type ClientRequest,
  request as httpRequest,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type RequestOptions,
} from 'node:http';
import { request as httpsRequest } from 'node:https';
import type { Duplex } from 'node:stream';
import { destinationOf } from '../apiserver/outbound/destinations.ts';
import {
  type EgressTarget,
  GUARDED_KEY_HEADER,
  KEY_HEADER,
  TARGET_HEADER,
} from '../apiserver/outbound/egress-protocol.ts';
import { utf8Bytes } from '../util/utf8-bytes.ts';
import type { EgressAgents } from './agents.ts';
import { guardedConnection } from './guard.ts';

const OWN_HEADERS: ReadonlySet<string> = new Set([
  TARGET_HEADER,
  KEY_HEADER,
  GUARDED_KEY_HEADER,
  'host',
  'connection',
  'keep-alive',
  'transfer-encoding',
]);

export interface PeerRequest {
  method?: string | undefined;
  /** The Worker's; those of its hop are left out. */
  headers: IncomingHttpHeaders;
  /** Replaces the path and query of the target's URL. */
  path?: string;
  /** The protocol to upgrade to. */
  upgrade?: string | undefined;
  parser?: Pick<RequestOptions, 'maxHeaderSize' | 'insecureHTTPParser'>;
}

/** Throws for a destination that the target's policy denies. */
export function openPeer(request: PeerRequest, target: EgressTarget, agents: EgressAgents): ClientRequest {
  const url = new URL(target.url);
  const secure = url.protocol === 'https:';
  const named = destinationOf(url);
  const { host, port } = target.dial ?? named;
  const headers: Record<string, string | string[]> = Object.assign(Object.create(null), { host: url.host });
  for (const [name, value] of Object.entries(request.headers))
    if (value !== undefined && !OWN_HEADERS.has(name) && !target.call?.omit.includes(name)) headers[name] = value;
  for (const [name, values] of Object.entries(target.repeated ?? {})) headers[name] = values.map(utf8Bytes);
  if (request.upgrade !== undefined) Object.assign(headers, { connection: 'Upgrade', upgrade: request.upgrade });
  return (secure ? httpsRequest : httpRequest)({
    host,
    port,
    ...(target.policy && guardedConnection(target.policy, { host, port })),
    path: request.path ?? `${url.pathname}${url.search}`,
    method: request.method,
    ...request.parser,
    headers,
    agent: secure ? agents.secure(target, target.serverName ?? named.host) : agents.plain(target),
  });
}

/** The peer's response, and its connection if it was upgraded. */
export interface Reply {
  answer: IncomingMessage;
  peer?: Duplex;
}

export const replyOf = (out: ClientRequest): Promise<Reply> =>
  new Promise((resolve, reject) => {
    out.on('upgrade', (answer, peer, first) => {
      peer.on('error', () => peer.destroy()).unshift(first);
      resolve({ answer, peer });
    });
    out.on('response', (answer) => resolve({ answer }));
    out.on('error', reject);
  });

/** Sends a request for an upgrade. */
export const replyTo = (out: ClientRequest): Promise<Reply> => replyOf(out.end());

/** Whether a request failed because the peer had closed the idle connection that it was sent on. */
export const isStale = (request: ClientRequest, error: NodeJS.ErrnoException): boolean =>
  request.reusedSocket && error.code === 'ECONNRESET';

/** Names and values of the peer's headers, without those of that hop and without any that this service uses. */
export function headersOf(answer: IncomingMessage): string[] {
  const kept: string[] = [];
  for (let i = 0; i + 1 < answer.rawHeaders.length; i += 2) {
    const name = answer.rawHeaders[i]!;
    const lower = name.toLowerCase();
    if (!OWN_HEADERS.has(lower) && !lower.startsWith('x-egress-')) kept.push(name, answer.rawHeaders[i + 1]!);
  }
  return kept;
}

/** {@link headersOf} as pairs, for JSON. Node.js reads header values as Latin-1, the Worker as UTF-8. */
export function decodedHeadersOf(answer: IncomingMessage): [name: string, value: string][] {
  const flat = headersOf(answer);
  const lines: [string, string][] = [];
  for (let i = 0; i < flat.length; i += 2) lines.push([flat[i]!, Buffer.from(flat[i + 1]!, 'latin1').toString()]);
  return lines;
}
