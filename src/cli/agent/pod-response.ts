/** Checks the head of a pod's response. What the tunnel could not carry must not look like a fault of the node. */

import { isUtf8 } from 'node:buffer';
import type { IncomingMessage } from 'node:http';
import { headersOf } from '../../egress/requests.ts';
import { INVALID_RESPONSE, type ResponseHead } from '../../protocol/services/tunnel.ts';

const MAX_HEAD_BYTES = 64 << 10;
const TOO_LARGE = `its headers exceed ${MAX_HEAD_BYTES >> 10} KiB`;
const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/;
const OF_HOP = /^(?:upgrade|trailer|sec-websocket-(?:accept|extensions))$/i;

/** Like nginx, the parser accepts lines that end in LF alone. {@link headOf} rejects what else it lets pass. */
export const PARSER_OPTIONS = { maxHeaderSize: MAX_HEAD_BYTES, insecureHTTPParser: true } as const;

const invalid = (why: string): Error => new Error(INVALID_RESPONSE + why);

/** Names the cause of an error of the parser, and returns other errors as they are. */
export function explained(error: NodeJS.ErrnoException & { reason?: string }): Error {
  if (!error.code?.startsWith('HPE_')) return error;
  if (error.code === 'HPE_HEADER_OVERFLOW') return invalid(TOO_LARGE);
  if (error.code !== 'HPE_INVALID_CONSTANT') return invalid(`it is malformed (${error.reason})`);
  return invalid('it is not HTTP/1. If the pod expects HTTPS, set "backend-protocol" on the Ingress');
}

/** A Worker's headers are UTF-8, so other bytes are read as Latin-1, as a browser would. */
function textOf(value: string): string {
  const bytes = Buffer.from(value, 'latin1');
  return isUtf8(bytes) ? bytes.toString() : value;
}

/** `isUpgraded`: the pod has accepted a WebSocket. Throws if the response cannot be passed on. */
export function headOf(response: IncomingMessage, isUpgraded: boolean): ResponseHead {
  const [status, flat] = [response.statusCode!, headersOf(response)];
  if (status === 101 && !isUpgraded) throw invalid('it switches protocols, which the request did not ask for');
  if (status !== 101 && (status < 200 || status > 599)) throw invalid(`its status ${status} is outside 200 to 599`);
  const isChunked = 'transfer-encoding' in response.headers;
  const headers: ResponseHead['headers'] = [];
  for (let i = 0; i < flat.length; i += 2) {
    const [name, value] = [flat[i]!, flat[i + 1]!];
    if (!TOKEN.test(name) || /[^\t\x20-\x7e\x80-\xff]/.test(value))
      throw invalid('one of its headers has an invalid character');
    if (!OF_HOP.test(name) && !(isChunked && /^content-length$/i.test(name))) headers.push([name, textOf(value)]);
  }
  // The parser does not count the separators, so many short lines could exceed a message of the tunnel.
  if (headers.reduce((sum, [name, value]) => sum + name.length + value.length + 4, 0) > MAX_HEAD_BYTES)
    throw invalid(TOO_LARGE);
  return { status, headers };
}
