/**
 * Requests of many clients over one connection between the local front and the Worker: a request by itself costs the
 * runtime more than the API does with a small one. A message holds any number of frames.
 */
import { Reader } from './bytes.ts';
import type { FrameSender } from './frames.ts';

/** The part of `request.cf` that the front sets to open such a connection: the header in which each request has its own. */
export interface SharedRequestsOffer {
  cfHeader: string;
}

/**
 * From the front. `head`: request line and headers as in HTTP/1.1, as bytes; `pause` and `resume`: of a response that comes
 * piece by piece; `abort`: the client has gone.
 */
export type RequestFrame =
  | { type: 'request'; id: number; head: Uint8Array; body: Uint8Array }
  | { type: 'pause' | 'resume' | 'abort'; id: number };

/**
 * From the Worker: a response begins with `head`, goes on with `data` and ends with one that is `last`, or with `failed`.
 * `lines`: its headers as in HTTP/1.1.
 */
export type ResponseFrame =
  | { type: 'head'; id: number; status: number; lines: Uint8Array; body: Uint8Array; last: boolean }
  | { type: 'data'; id: number; body: Uint8Array; last: boolean }
  | { type: 'failed'; id: number };

const REQUEST_TYPES = ['request', 'pause', 'resume', 'abort'] as const;
const ANSWER_TYPES = ['head', 'data', 'failed'] as const;

/** What a frame takes beside its head, its lines and its body, at most. */
const FRAME_BYTES = 32;

export function sendRequest(sender: FrameSender, frame: RequestFrame): void {
  const bytes = frame.type === 'request' ? frame.head.length + frame.body.length : 0;
  const writer = sender
    .open(FRAME_BYTES + bytes)
    .u8(REQUEST_TYPES.indexOf(frame.type))
    .varint(frame.id);
  if (frame.type === 'request') writer.bytes(frame.head).bytes(frame.body);
}

/** Byte strings are views of the message. Throws RangeError for one that is no such message. */
export function* readRequests(message: Uint8Array): Iterable<RequestFrame> {
  const reader = new Reader(message);
  while (!reader.done) {
    const type = REQUEST_TYPES[reader.u8()];
    const id = reader.varint();
    if (type === undefined) throw new RangeError('unknown frame');
    if (type === 'request') yield { type, id, head: reader.bytes(), body: reader.bytes() };
    else yield { type, id };
  }
}

export function sendResponse(sender: FrameSender, frame: ResponseFrame): void {
  const bytes = (frame.type === 'head' ? frame.lines.length : 0) + (frame.type === 'failed' ? 0 : frame.body.length);
  const writer = sender
    .open(FRAME_BYTES + bytes)
    .u8(ANSWER_TYPES.indexOf(frame.type))
    .varint(frame.id);
  if (frame.type === 'head') writer.varint(frame.status).bytes(frame.lines);
  if (frame.type !== 'failed') writer.u8(frame.last ? 1 : 0).bytes(frame.body);
}

/** Byte strings are views of the message. Throws RangeError for one that is no such message. */
export function* readResponses(message: Uint8Array): Iterable<ResponseFrame> {
  const reader = new Reader(message);
  while (!reader.done) {
    const type = ANSWER_TYPES[reader.u8()];
    const id = reader.varint();
    if (type === undefined) throw new RangeError('unknown frame');
    if (type === 'failed') yield { type, id };
    else if (type === 'data') yield { type, id, last: reader.u8() === 1, body: reader.bytes() };
    else {
      const [status, lines] = [reader.varint(), reader.bytes()];
      yield { type, id, status, lines, last: reader.u8() === 1, body: reader.bytes() };
    }
  }
}
